// Package receive leases the records of a queue from the leaders of its partitions, on this broker or on others.
//
// A sweep (sweep.go) asks one leader after another until it has enough records. Each sweep begins at the next
// partition. It goes on without a leader that is slow, and gives back what that leader leases too late. For the
// next minute, a sweep that finds no other records waits longer for that leader.
//
// A short poll is a sweep. A long poll that finds nothing, or finds older polls waiting, is parked (poll.go). While
// a queue has parked polls, one watcher per leader (watch.go) waits for records without taking any. It then wakes
// the oldest poll, which leases for itself, and twice as many each time that all of them got records. So
//
//   - no record is leased before a caller asks for it, and workers on all nodes have the same chance;
//   - the cost of a record does not grow with the number of parked polls;
//   - no wake-up is lost: a parked poll implies a watcher for each leader, and AwaitReady reports a state.
//
// The records of a reply that cannot be sent, or that finds its caller gone, are given back (Undo). If a reply is lost
// in transit, the leader cannot tell whether a consumer has its records, so they come again when their leases end.
package receive

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

// Metadata is one version of the cluster's metadata.
type Metadata interface {
	// Leaders returns the leader of each partition of a queue, or nothing if the queue or its topic is deleted.
	Leaders(group string, topic protocol.TopicID) []protocol.BrokerID
}

// Options configure a Receiver. All are required.
type Options struct {
	// Leader returns this broker's own lease.Leader, or a Remote.
	Leader func(protocol.BrokerID) lease.Leader
	Logger *slog.Logger
}

// Receiver implements api.Receiver. It has goroutines only while it is in use.
type Receiver struct {
	o       Options
	ctx     context.Context // of work that outlives its caller
	cancel  context.CancelFunc
	running sync.WaitGroup // calls of Receive, and the goroutines that they start

	mu       sync.Mutex // taken before queue.mu
	stopped  bool
	metadata Metadata
	queues   map[queueID]*queue // from their first use to their deletion
}

type queueID struct {
	group string
	topic protocol.TopicID
}

// closeTime is how long Close lets leases arrive and be given back.
const closeTime = time.Second

var errStopping = api.ServiceUnavailable.Errorf("The node is stopping.")

// New returns a Receiver. SetMetadata must precede its use.
func New(o Options) *Receiver {
	r := &Receiver{o: o, queues: map[queueID]*queue{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// SetMetadata makes the polls follow a new version of the metadata. It does not block.
func (r *Receiver) SetMetadata(m Metadata) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.metadata = m
	for id, q := range r.queues {
		if leaders := m.Leaders(id.group, id.topic); len(leaders) > 0 {
			q.setLeaders(leaders)
		} else {
			q.end(api.ErrNoQueue)
			delete(r.queues, id)
		}
	}
}

// Close answers the waiting polls with no records, and refuses further ones. Change and Purge keep working.
func (r *Receiver) Close() {
	r.mu.Lock()
	r.stopped = true
	for _, q := range r.queues {
		q.end(errStopping)
	}
	r.mu.Unlock()
	defer r.cancel()
	defer time.AfterFunc(closeTime, r.cancel).Stop()
	r.running.Wait()
}

// Receive implements api.Receiver.
func (r *Receiver) Receive(
	ctx context.Context, of *api.Queue, d lease.Demand, wait time.Duration,
) (records []lease.Record, err error) {
	q, err := r.find(of)
	if err != nil {
		return nil, err
	}
	if !r.admit() {
		return nil, errStopping
	}
	defer r.running.Done()
	d.Group = of.Name
	if wait > 0 {
		records, err = q.longPoll(ctx, d, wait)
	} else {
		records, err = q.shortPoll(ctx, d)
	}
	if len(records) > 0 && ctx.Err() != nil {
		q.giveBack(records)
		return nil, ctx.Err()
	}
	return records, err
}

// admit counts a call in running, unless Close has begun.
func (r *Receiver) admit() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.stopped {
		r.running.Add(1)
	}
	return !r.stopped
}

func (r *Receiver) find(of *api.Queue) (*queue, error) {
	id := queueID{of.Name, of.TopicID}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.queues[id] == nil {
		leaders := r.metadata.Leaders(id.group, id.topic)
		if len(leaders) == 0 {
			return nil, api.ErrNoQueue
		}
		r.queues[id] = newQueue(r, id, leaders)
	}
	return r.queues[id], nil
}
