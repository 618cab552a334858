// Package promotion takes topics from promoting to promoted, or back. Finish gives the orders, and Obey carries
// them out at a leader. Neither keeps anything that a crash could lose, and any number of brokers may finish the
// same promotion at once: the controller accepts only the ends that the current leaders have frozen for the
// topic's current version.
package promotion

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

const (
	// timeout is how long Finish holds producers. It is well below their usual request timeouts.
	timeout = 8 * time.Second
	// MaxPartitions is how many partitions can be promoted at once. Their ends must fit into one request.
	MaxPartitions = 25_000

	firstPause, longestPause = 2 * time.Millisecond, 200 * time.Millisecond
)

// Reasons that the checks before a promotion give too.
const (
	NoLeader        = "no leader answers here"
	OpenTransaction = "a transaction is open; stop the transactional producers, and let it end or time out"
	OtherProducers  = "something still writes to the source; stop it, or move it here while the topic is forwarding"
	newPartitions   = "the source has new partitions, which are not mirrored yet"
)

// Ends has the source's high watermarks.
type Ends = map[protocol.TopicPartition]protocol.Offset

// Cluster is what Finish needs.
type Cluster interface {
	Image() *image.Image
	Submit(context.Context, state.Change) error
	// Order has all leaders obey. Those that cannot be reached are missing from the answers.
	Order(context.Context, []Order) []Answer
	SourceEnds(context.Context, []*state.Topic) (Ends, error)
}

// Attempts groups the topics that are promoting by the change that began it.
func Attempts(topics []*state.Topic) (attempts [][]*state.Topic) {
	for _, t := range topics {
		if t.Phase != state.Promoting {
			continue
		}
		if i := slices.IndexFunc(attempts, func(a []*state.Topic) bool { return a[0].Version == t.Version }); i >= 0 {
			attempts[i] = append(attempts[i], t)
		} else {
			attempts = append(attempts, []*state.Topic{t})
		}
	}
	return attempts
}

// Finish promotes topics that began promoting together. If that fails or takes longer than Timeout, it returns
// what was in the way. They then all go back to their earlier phase, unless they are forced. After an error they
// may still be promoting.
func Finish(ctx context.Context, c Cluster, topics []*state.Topic) ([]api.Finding, error) {
	a := &attempt{Cluster: c, topics: topics}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last Obstacles
	backoff := retry.Backoff{First: firstPause, Max: longestPause}
	for a.current() && !a.hopeless && limited.Err() == nil {
		obstacles := a.try(limited)
		if len(obstacles) == 0 {
			return nil, nil
		}
		if limited.Err() == nil || last == nil { // a try that was cut short has learned nothing
			last = obstacles
		}
		backoff.Wait(limited)
	}
	// A submission whose answer was lost may yet be decided, so only the image after this one tells the outcome.
	err := a.revert(ctx)
	switch {
	case a.all(func(_, now *state.Topic) bool { return now.Phase == state.Promoted }):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("the promotion could be neither finished nor undone, and is retried: %w", err)
	case len(last) == 0:
		return []api.Finding{{Text: "Another command has changed the topics during the promotion."}}, nil
	}
	return last.Findings(), nil
}

type attempt struct {
	Cluster
	topics   []*state.Topic
	ends     Ends // nil until no forward is under way
	hopeless bool
}

// all compares each topic with its present state. A deleted topic fails the test.
func (a *attempt) all(test func(then, now *state.Topic) bool) bool {
	img := a.Image()
	for _, t := range a.topics {
		if now := img.MirroredTopic(t.ID); now == nil || !test(t, now) {
			return false
		}
	}
	return true
}

func (a *attempt) current() bool {
	return a.all(func(then, now *state.Topic) bool { return now.Version == then.Version })
}

// try goes as far as it can. Without obstacles, the topics are promoted.
func (a *attempt) try(ctx context.Context) (o Obstacles) {
	if a.topics[0].Forced {
		return a.force(ctx)
	}
	if a.ends == nil {
		if a.order(ctx, &o); len(o) > 0 {
			return o
		}
		if a.ends = a.sourceEnds(ctx, &o); len(o) > 0 {
			return o
		}
	}
	transitions := a.order(ctx, &o)
	if len(o) == 0 {
		a.compareWithSource(ctx, transitions, &o)
	}
	if len(o) == 0 {
		o.AddError(a.Submit(ctx, state.Change{Transitions: transitions}))
	}
	return o
}

// force promotes the topics that are ready, so that one partition without a leader does not hold up a failover.
func (a *attempt) force(ctx context.Context) (o Obstacles) {
	transitions, blocked := a.order(ctx, &o), o.topics()
	var ready []state.Transition
	var rest []*state.Topic
	for i, t := range a.topics {
		if blocked[t.Name] {
			rest = append(rest, t)
		} else {
			ready = append(ready, transitions[i])
		}
	}
	if len(ready) > 0 {
		err := a.Submit(ctx, state.Change{Transitions: ready})
		if o.AddError(err); err == nil {
			a.topics = rest
		}
	}
	return o
}

func (a *attempt) sourceEnds(ctx context.Context, o *Obstacles) Ends {
	ends, err := a.SourceEnds(ctx, a.topics)
	if o.AddError(err); err != nil {
		return nil
	}
	return ends
}

// order asks the leaders, and returns for each topic the transition with their ends.
func (a *attempt) order(ctx context.Context, o *Obstacles) []state.Transition {
	img, orders := a.Image(), make([]Order, len(a.topics))
	for i, t := range a.topics {
		orders[i] = Order{Topic: t.ID, Version: t.Version}
		if a.ends != nil {
			for _, p := range Partitions(img, t) {
				orders[i].Ends = append(orders[i].Ends, a.ends[p])
			}
		}
	}
	answers := map[protocol.TopicPartition]Answer{}
	for _, answer := range a.Order(ctx, orders) {
		answers[answer.Partition] = answer
	}
	transitions := make([]state.Transition, len(a.topics))
	for i, t := range a.topics {
		transitions[i] = state.Transition{Topic: t.ID, Version: t.Version, To: state.Promoted}
		for _, p := range Partitions(img, t) {
			answer, answered := answers[p]
			if !answered {
				answer.Waiting = NoLeader
			}
			o.Add(p, answer.Waiting)
			transitions[i].Ends = append(transitions[i].Ends, answer.End)
		}
	}
	return transitions
}

// compareWithSource checks that the source ends where the leaders have frozen, and has not grown since the
// forwards ended.
func (a *attempt) compareWithSource(ctx context.Context, transitions []state.Transition, o *Obstacles) {
	now := a.sourceEnds(ctx, o)
	if len(*o) > 0 {
		return
	}
	for i, t := range a.topics {
		p := protocol.TopicPartition{Topic: t.Name}
		for _, frozen := range transitions[i].Ends {
			switch end, known := now[p]; {
			case end > a.ends[p]:
				a.hopeless = true
				o.Add(p, OtherProducers)
			case !known || end != frozen.Offset:
				o.Add(p, "the source's log is shorter than the copy")
			}
			p.Partition++
		}
		if _, exists := now[p]; exists {
			a.hopeless = true
			o.Add(p, newPartitions)
		}
	}
}

func (a *attempt) revert(ctx context.Context) error {
	var back []state.Transition
	img := a.Image()
	for _, t := range a.topics {
		if now := img.MirroredTopic(t.ID); now != nil && now.Version == t.Version && !t.Forced {
			back = append(back, state.Transition{Topic: t.ID, Version: t.Version, To: t.Previous})
		}
	}
	if len(back) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return a.Submit(ctx, state.Change{Transitions: back})
}

// Partitions lists the partitions that a topic has here. A deleted topic has none.
func Partitions(img *image.Image, t *state.Topic) (partitions []protocol.TopicPartition) {
	if local := img.TopicByID(t.ID); local != nil {
		for i := range local.Partitions {
			partitions = append(partitions, protocol.TopicPartition{Topic: t.Name, Partition: int32(i)})
		}
	}
	return partitions
}
