package groupadmin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/retry"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

// PushDestination returns the scheme, host and port to which the queue pushes, or "" if no leader says so.
func (q *Queue) PushDestination() string {
	for _, p := range q.Partitions {
		if p.Status.Push != nil {
			return p.Status.Push.Destination
		}
	}
	return ""
}

// topicsToPush returns the topics that a new URL may be meant for. Any member can have added one.
func (q *Queue) topicsToPush() []string {
	if last := q.Configs[config.PushTopic]; last != "" && !slices.Contains(q.Topics, last) {
		return append([]string{last}, q.Topics...)
	}
	return q.Topics
}

// PushFindings says why the queue's leaders cannot push, once for each reason.
func (q *Queue) PushFindings() (findings []QueueFinding) {
	for _, p := range q.Partitions {
		if f, failing := pushFinding(p.Topic, p.Status.Push); failing && !slices.ContainsFunc(findings, f.equal) {
			findings = append(findings, f)
		}
	}
	return findings
}

func pushFinding(topic string, s *sharestatus.Push) (f QueueFinding, failing bool) {
	switch {
	case s == nil || s.Refused+s.Error == "":
		return f, false
	case s.Refused != "":
		return newFinding(fmt.Sprintf("Topic %s is not pushed to %s: %s.", topic, s.Destination, s.Refused),
			"The records wait and lose no delivery attempt. Push resumes when the cause is removed."), true
	case s.Throttled:
		return newFinding(fmt.Sprintf("Pushes to %s keep failing: %s.", s.Destination, s.Error),
			"Check the endpoint. Until it accepts a record, the broker starts one new one a second, or up to "+
				"20 if the endpoint rejects them."), true
	}
	return newFinding(fmt.Sprintf("The last push to %s failed: %s.", s.Destination, s.Error),
		"A record is tried again after its backoff, up to the queue's delivery limit."), true
}

// PushRefusal asks a queue's leaders why they will not push to the destination that it has just been given.
// It returns "" if none objects.
func PushRefusal(ctx context.Context, cl *kgo.Client, q *CreatedQueue, destination string) (string, error) {
	for try := 1; ; try++ {
		partitions, err := askLeaders(ctx, cl, q.Name, []string{q.Topic}, nil, sharestatus.Query{})
		behind := false // some leader has not seen the change yet
		for _, p := range partitions {
			if s := p.Status.Push; s == nil || s.Destination != destination {
				behind = behind || p.Error == ""
			} else if s.Refused != "" {
				return s.Refused, nil
			}
		}
		if !behind || try == 3 || !retry.Sleep(ctx, retryPause) {
			return "", err
		}
	}
}
