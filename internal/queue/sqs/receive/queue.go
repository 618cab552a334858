package receive

import (
	"container/list"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// queue is what this node keeps about a queue.
type queue struct {
	queueID
	r   *Receiver
	ctx context.Context // its cause is api.ErrNoQueue or errStopping
	end context.CancelCauseFunc

	mu      sync.Mutex
	leaders []protocol.BrokerID // by partition
	sources map[protocol.BrokerID]*source
	turn    int       // the partition at which the latest sweep of all sources began
	polls   list.List // of *poll, the oldest first
	parked  int       // how many of them are parked
}

// source is a broker with the partitions that it leads. It is replaced when they change.
type source struct {
	broker     protocol.BrokerID
	partitions []protocol.TopicIDPartition
	ctx        context.Context // ends with the queue, or when the source is replaced
	cancel     context.CancelFunc
	leases     chan struct{} // one for each running call of Lease
	lateAtMs   atomic.Int64  // when a Lease last returned records after overdueTime

	// Guarded by queue.mu.
	turn    int  // the index of the partition that came first in the latest Lease
	overdue int  // calls of Lease that have been running for overdueTime; sweeps skip the source meanwhile
	watched bool // a watcher is running
	failing bool // the watcher's latest call failed
	// interrupt ends the watcher's latest AwaitReady. It is nil before the first.
	interrupt context.CancelCauseFunc
}

func newQueue(r *Receiver, id queueID, leaders []protocol.BrokerID) *queue {
	q := &queue{queueID: id, r: r, sources: map[protocol.BrokerID]*source{}, turn: rand.N(len(leaders))}
	q.ctx, q.end = context.WithCancelCause(context.Background())
	q.setLeaders(leaders)
	return q
}

func (q *queue) setLeaders(leaders []protocol.BrokerID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if slices.Equal(leaders, q.leaders) {
		return
	}
	q.leaders = leaders
	led := map[protocol.BrokerID][]protocol.TopicIDPartition{}
	for i, broker := range leaders {
		led[broker] = append(led[broker], q.partition(i))
	}
	for broker, s := range q.sources {
		if !slices.Equal(s.partitions, led[broker]) {
			s.cancel()
			delete(q.sources, broker)
		}
	}
	for broker, partitions := range led {
		if broker != protocol.NoBroker && q.sources[broker] == nil {
			s := &source{broker: broker, partitions: partitions, leases: make(chan struct{}, maxLeases)}
			s.ctx, s.cancel = context.WithCancel(q.ctx)
			q.sources[broker] = s
		}
	}
	q.startWatchers()
}

func (q *queue) partition(index int) protocol.TopicIDPartition {
	return protocol.TopicIDPartition{ID: q.topic, Partition: int32(index)}
}

// currentLeaders returns the leader of each partition. The caller must not change the list.
func (q *queue) currentLeaders() []protocol.BrokerID {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.leaders
}

// nextSources returns all sources in the order for one sweep. A source comes first as often as it has partitions.
func (q *queue) nextSources() []*source {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.turn = (q.turn + 1) % len(q.leaders)
	order := make([]*source, 0, len(q.sources))
	for i := q.turn; len(order) < len(q.sources); i++ {
		if s := q.sources[q.leaders[i%len(q.leaders)]]; s != nil && !slices.Contains(order, s) {
			order = append(order, s)
		}
	}
	return order
}

// nextPartitions returns a source's partitions in the order for one Lease.
func (q *queue) nextPartitions(s *source) ([]protocol.TopicIDPartition, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if s.overdue > 0 {
		return nil, s.timedOut()
	}
	s.turn = (s.turn + 1) % len(s.partitions)
	return slices.Concat(s.partitions[s.turn:], s.partitions[:s.turn]), nil
}

// slow reports whether the source has leased records late within the last minute.
func (s *source) slow() bool { return time.Since(time.UnixMilli(s.lateAtMs.Load())) < time.Minute }

func (q *queue) addOverdue(s *source, n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	s.overdue += n
}

func (s *source) timedOut() error {
	return protocol.Errorf(kerr.RequestTimedOut, "broker %d, the leader of partition %d, has not leased records in time",
		s.broker, s.partitions[0].Partition)
}
