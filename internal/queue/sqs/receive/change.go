package receive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/async"
	"ottla/internal/base/relay"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

// maxPurges bounds the partitions that one call purges at a time.
const maxPurges = 32

// Change implements api.Receiver.
func (r *Receiver) Change(ctx context.Context, of *api.Queue, changes []lease.Change) []error {
	q, err := r.find(of)
	if err != nil {
		return slices.Repeat([]error{err}, len(changes))
	}
	return q.change(ctx, changes)
}

func (q *queue) change(ctx context.Context, changes []lease.Change) []error {
	errs, open := make([]error, len(changes)), make([]int, len(changes))
	for i := range open {
		open[i] = i
	}
	for pause := newBackoff(); ; {
		q.tryChanges(ctx, changes, open, errs)
		open = slices.DeleteFunc(open, func(i int) bool { return !mayRepeat(changes[i].Action, errs[i]) })
		if len(open) == 0 || !pause.Wait(ctx) {
			return errs
		}
	}
}

// mayRepeat reports whether to try a change again. A Return that took effect gives the next delivery the same
// receipt, so a second one could end another consumer's lease.
func mayRepeat(a lease.Action, err error) bool {
	if a == lease.Return {
		return errors.Is(err, relay.ErrNotSent) || errors.Is(err, kerr.LeaderNotAvailable)
	}
	return retriable(err)
}

// tryChanges sends the changes with the indexes in open to their leaders, and fills in their errs.
func (q *queue) tryChanges(ctx context.Context, changes []lease.Change, open []int, errs []error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	byLeader := map[protocol.BrokerID][]int{}
	for _, i := range open {
		var broker protocol.BrokerID
		if broker, errs[i] = q.leaderOf(changes[i].Partition); errs[i] == nil {
			byLeader[broker] = append(byLeader[broker], i)
		}
	}
	async.EachEntry(byLeader, func(broker protocol.BrokerID, indexes []int) {
		batch := make([]lease.Change, len(indexes))
		for j, i := range indexes {
			batch[j] = changes[i]
		}
		for j, err := range q.r.o.Leader(broker).ChangeLeases(ctx, q.group, batch) {
			errs[indexes[j]] = err
		}
	})
}

// leaderOf takes an unknown partition for one that this node has yet to hear of.
func (q *queue) leaderOf(p protocol.TopicIDPartition) (protocol.BrokerID, error) {
	switch leaders := q.currentLeaders(); {
	case q.deleted():
		return protocol.NoBroker, api.ErrNoQueue
	case p.ID != q.topic || p.Partition < 0:
		return protocol.NoBroker, lease.ErrStale
	case int(p.Partition) >= len(leaders) || leaders[p.Partition] == protocol.NoBroker:
		return protocol.NoBroker, protocol.Errorf(kerr.LeaderNotAvailable, "partition %d has no leader", p.Partition)
	default:
		return leaders[p.Partition], nil
	}
}

// giveBack ends, in the background, the leases of records that reach no consumer.
func (q *queue) giveBack(records []lease.Record) {
	if len(records) == 0 {
		return
	}
	changes := returnsOf(records)
	q.r.running.Go(func() {
		ctx, cancel := context.WithTimeout(q.r.ctx, leaseTime)
		defer cancel()
		if err := cmp.Or(q.change(ctx, changes)...); retriable(err) {
			q.r.o.Logger.Info("cannot give back undelivered records: they come again after their visibility timeout",
				"queue", q.group, "error", err)
		}
	})
}

func returnsOf(records []lease.Record) []lease.Change {
	changes := make([]lease.Change, len(records))
	for i, r := range records {
		changes[i] = lease.Change{Receipt: r.Receipt, Action: lease.Return}
	}
	return changes
}

// Purge implements api.Receiver. After an error, some partitions may have been purged.
func (r *Receiver) Purge(ctx context.Context, of *api.Queue) error {
	q, err := r.find(of)
	if err != nil {
		return err
	}
	errs, slots := make([]error, len(q.currentLeaders())), make(chan struct{}, maxPurges)
	var calls sync.WaitGroup
	for i := range errs {
		slots <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots }()
			errs[i] = q.tryPurge(ctx, q.partition(i))
			for pause := newBackoff(); retriable(errs[i]) && pause.Wait(ctx); {
				errs[i] = q.tryPurge(ctx, q.partition(i))
			}
		})
	}
	calls.Wait()
	return cmp.Or(errs...)
}

func (q *queue) tryPurge(ctx context.Context, p protocol.TopicIDPartition) error {
	broker, err := q.leaderOf(p)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	return q.r.o.Leader(broker).Purge(ctx, q.group, p)
}
