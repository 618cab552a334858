package queues

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/sharestatus"
)

const (
	retryPause = 100 * time.Millisecond
	// leaderPatience is how long a question waits for a leader or a coordinator that is away.
	leaderPatience = 5 * time.Second
)

// depth holds the state of every partition of a queue, by index.
type depth map[int32]sharestatus.Partition

func (d depth) counts() (visible, inFlight, delayed int64) {
	for _, p := range d {
		visible += p.Ready + p.Unscanned + p.Blocked
		inFlight += p.InFlight + p.DeadLettering
		delayed += p.Delayed
		if p.StartOffset < 0 { // a new partition, which the queue will consume from its start
			visible += p.EndOffset
		}
	}
	return visible, inFlight, delayed
}

// depth fails unless every leader answers, because a count that is too low would make an autoscaler stop workers.
func (d *Directory) depth(ctx context.Context, q *api.Queue) (depth, error) {
	return patiently(ctx, "count the messages of queue "+q.Name, func() (depth, error) { return d.askLeaders(ctx, q) })
}

func (d *Directory) askLeaders(ctx context.Context, q *api.Queue) (depth, error) {
	t := d.o.Metadata.Image().TopicByID(q.TopicID)
	if t == nil {
		return nil, api.ErrNoQueue
	}
	led, all := map[protocol.BrokerID][]int32{}, depth{}
	for index, p := range t.Partitions {
		if p.Leader == protocol.NoBroker {
			return nil, fmt.Errorf("partition %d: %w", index, kerr.LeaderNotAvailable)
		}
		led[p.Leader] = append(led[p.Leader], int32(index))
	}
	for leader, partitions := range led {
		results, err := d.o.Brokers.Status(ctx, leader, q, partitions)
		if err != nil {
			return nil, err
		}
		for _, r := range results {
			if all[r.Index] = r.Status; r.Err != nil {
				return nil, fmt.Errorf("partition %d: %w", r.Index, r.Err)
			}
		}
	}
	return all, nil
}

// topicsOf returns the topics that a share group consumes.
func (d *Directory) topicsOf(ctx context.Context, group string) ([]string, error) {
	return patiently(ctx, "ask a queue's coordinator", func() ([]string, error) {
		return d.o.Brokers.Topics(ctx, group)
	})
}

// patiently repeats a question through a change of leader.
func patiently[T any](ctx context.Context, operation string, ask func() (T, error)) (T, error) {
	patience, cancel := context.WithTimeout(ctx, leaderPatience)
	defer cancel()
	for {
		answer, err := ask()
		if !isOutage(err) {
			return answer, err
		}
		if !retry.Sleep(patience, retryPause) {
			return answer, api.ServiceUnavailable.Errorf("Cannot %s: %v", operation, admin.Plain(err))
		}
	}
}

func isOutage(err error) bool { return kerr.IsRetriable(err) || admin.Unavailable(err) }
