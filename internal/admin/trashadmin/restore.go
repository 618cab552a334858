package trashadmin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/async"
	"ottla/internal/base/nullable"
	"ottla/internal/base/phrase"
	"ottla/internal/base/retry"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol"
)

// ParseRetention reads a value for trash.Request.RetentionMs. An empty text keeps the topic's own retention.
func ParseRetention(text string) (*int64, error) {
	switch text {
	case "":
		return nil, nil
	case "-1", admin.NoLimit:
		return new(int64(-1)), nil
	}
	d, err := admin.ParseDuration(text)
	if err != nil || d < time.Millisecond {
		return nil, fmt.Errorf("invalid retention %q: use a duration such as 7d, or -1 for no limit", text)
	}
	return new(d.Milliseconds()), nil
}

// Restore brings a topic back under the name req.As. If the answer Swaps, the brokers have only begun; see AwaitSwap.
func Restore(ctx context.Context, cl *kgo.Client, e trash.Entry, req trash.Request) (trash.Answer, error) {
	req.Action, req.ID = trash.Restore, e.ID
	answer, err := change(ctx, cl, req)
	if err == nil && !answer.Swaps {
		awaitBrokers(ctx, cl, e.ID)
	}
	err = admin.ToAlter.Topic(e.Name).Cannot("restore topic", err, "")
	return answer, admin.Needs(err, "read,create", "topic", slices.Compact([]string{e.Name, req.As})...)
}

// RunningSwap returns the topic that is about to take a name, or zero.
func RunningSwap(ctx context.Context, cl *kgo.Client, name string) (protocol.TopicID, error) {
	answer, err := call.Send(ctx, cl, trash.Request{Action: trash.Status, As: name})
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed): // the restore itself says which right is missing
		return protocol.TopicID{}, nil
	case err != nil || !answer.Swaps:
		return protocol.TopicID{}, err
	}
	return answer.Topics[0].ID, nil
}

// AwaitSwap returns when a topic has taken a name, or that was cancelled. It outlasts outages, and passes them to show
// like the reasons for which the brokers wait.
func AwaitSwap(
	ctx context.Context, cl *kgo.Client, id protocol.TopicID, name string, show func(problem string),
) (topicrestore.Outcome, error) {
	answer, err := followSwap(ctx, cl, "restore", trash.Request{ID: id, As: name}, func(status trash.Answer) bool {
		show(status.Problem)
		return true
	})
	return nullable.Or(answer.Outcome, topicrestore.Outcome{}), err
}

// followSwap asks for a swap's status until it has ended, or goOn returns false. goOn gets an outage as a Problem.
func followSwap(
	ctx context.Context, cl *kgo.Client, what string, req trash.Request, goOn func(trash.Answer) bool,
) (trash.Answer, error) {
	req.Action = trash.Status
	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: 200 * time.Millisecond}
	for backoff.Wait(ctx) {
		answer, err := call.Send(ctx, cl, req)
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			return answer, err
		case err != nil:
			goOn(trash.Answer{Problem: admin.Plain(err).Error()})
		case answer.Stale:
			goOn(trash.Answer{Problem: errStale.Text})
		case answer.Swaps:
			if !goOn(answer) {
				return answer, nil
			}
		case answer.Outcome == nil:
			return answer, fmt.Errorf("the %s is no longer running; repeat the command", what)
		case answer.Outcome.Cancelled != "":
			return answer, fmt.Errorf("the %s was cancelled: %s", what, answer.Outcome.Cancelled)
		default:
			awaitBrokers(ctx, cl, req.ID)
			return answer, nil
		}
	}
	return trash.Answer{}, ctx.Err()
}

// awaitBrokers gives the brokers time to rename a restored topic's directories, so that the user's next command finds
// the topic. It passes over a broker that does not answer, because the restore is already committed.
func awaitBrokers(ctx context.Context, cl *kgo.Client, id protocol.TopicID) {
	const timeout, pause = 5 * time.Second, 20 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	brokers, _ := liveBrokers(ctx, cl)
	async.Each(brokers, func(_ int, broker int) {
		req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}}
		for {
			resp, err := req.RequestWith(ctx, cl.Broker(broker))
			behind := err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == kerr.UnknownTopicID.Code
			if !behind || !retry.Sleep(ctx, pause) {
				return
			}
		}
	})
}

func liveBrokers(ctx context.Context, cl *kgo.Client) (ids []int, _ error) {
	cluster, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, cl)
	if err != nil {
		return nil, admin.Plain(err)
	}
	for _, b := range cluster.Brokers {
		ids = append(ids, int(b.NodeID))
	}
	return ids, nil
}

// ClientAdvice says which clients do not follow a topic that has been deleted and restored.
const ClientAdvice = "Restart franz-go clients that fail with UNKNOWN_TOPIC_ID, and Kafka Streams applications, " +
	"exactly-once applications and librdkafka 1.x producers that have stopped. Other Java and librdkafka clients go " +
	"on by themselves."

// DescribeOutcome returns the sentences that an operator needs after a swap.
func DescribeOutcome(o topicrestore.Outcome, name string) (notes []string) {
	note := func(applies bool, format string, args ...any) {
		if applies {
			notes = append(notes, fmt.Sprintf(format, args...))
		}
	}
	note(!o.Merged, "While the replaced topic is in the trash, `ottla topic restore %s` undoes this.",
		admin.ShellName(name, "--replace"))
	note(o.Merged && o.Records > 0, "Another topic had the name meanwhile. The restored one has got its %s. Groups and "+
		"queues get them again, also exactly-once applications.", phrase.Quantity(int(o.Records), "record"))
	note(o.Incomplete, "A topic was purged before it was merged, so its records may be missing.")
	note(o.Keyless > 0, "Compaction will drop %s without a key, so the other topic stays in the trash.",
		phrase.Quantity(int(o.Keyless), "merged record"))
	note(o.Unchecked, "The merged records were not validated against the topic's schemas.")
	return append(notes, "Restart consumers that keep their own positions, such as Flink and Spark, from positions in "+
		"the restored topic.")
}
