package receive

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

var jobs = &api.Queue{Name: "jobs", TopicID: protocol.TopicID{1}}

type leaders []protocol.BrokerID

func (l leaders) Leaders(string, protocol.TopicID) []protocol.BrokerID { return l }

// rig is a cluster of fake leaders with one queue.
type rig struct {
	*testing.T
	nodes []*Receiver // by broker id

	mu              sync.Mutex
	leaders         leaders
	ready           map[int32]int // by partition
	faults          map[protocol.BrokerID]fault
	changed         chan struct{}
	leases, watches int // calls
	watching        int // running calls
}

// fault delays a broker's calls, and then fails them.
type fault struct {
	delay time.Duration
	err   error
}

const recordBytes = 100

func inRig(t *testing.T, l leaders, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, ready: map[int32]int{}, faults: map[protocol.BrokerID]fault{}, changed: make(chan struct{})}
		for self := range protocol.BrokerID(4) {
			node := New(Options{Logger: slog.New(slog.DiscardHandler), Leader: func(id protocol.BrokerID) lease.Leader {
				if id == self {
					return fakeLeader{r, id}
				}
				return Remote(Handler(fakeLeader{r, id}))
			}})
			defer node.Close()
			r.nodes = append(r.nodes, node)
		}
		r.lead(l...)
		test(r)
	})
}

func (r *rig) update(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
	close(r.changed)
	r.changed = make(chan struct{})
}

func (r *rig) lead(l ...protocol.BrokerID) {
	r.update(func() { r.leaders = l })
	for _, n := range r.nodes {
		n.SetMetadata(leaders(l))
	}
}

func (r *rig) produce(partition int32, n int) { r.update(func() { r.ready[partition] += n }) }

func (r *rig) inject(id protocol.BrokerID, f fault) { r.update(func() { r.faults[id] = f }) }

func (r *rig) wantReady(partition int32, want int) {
	r.Helper()
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if got := r.ready[partition]; got != want {
		r.Fatalf("partition %d has %d records ready, want %d", partition, got, want)
	}
}

type received struct {
	records []lease.Record
	err     error
}

func demand(records int) lease.Demand {
	return lease.Demand{MaxRecords: records, MaxBytes: 10 * recordBytes}
}

// poll starts a Receive at broker 0.
func (r *rig) poll(ctx context.Context, records int, wait time.Duration) <-chan received {
	result := make(chan received, 1)
	go func() {
		got, err := r.nodes[0].Receive(ctx, jobs, demand(records), wait)
		result <- received{got, err}
	}()
	synctest.Wait()
	return result
}

type fakeLeader struct {
	*rig
	id protocol.BrokerID
}

func (l fakeLeader) suffer(ctx context.Context) error {
	l.mu.Lock()
	f := l.faults[l.id]
	l.mu.Unlock()
	select {
	case <-time.After(f.delay):
		return f.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (l fakeLeader) has(p protocol.TopicIDPartition) bool {
	return l.ready[p.Partition] > 0 && l.leaders[p.Partition] == l.id
}

func (l fakeLeader) Lease(ctx context.Context, d lease.Demand) (records []lease.Record, err error) {
	if err := l.suffer(ctx); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leases++
	for _, p := range d.Partitions {
		for ; l.has(p) && len(records) < d.MaxRecords; l.ready[p.Partition]-- {
			record := lease.Record{Receipt: lease.Receipt{Partition: p}, Value: make([]byte, recordBytes)}
			records = append(records, record)
		}
	}
	return records, nil
}

func (l fakeLeader) AwaitReady(ctx context.Context, _ string, partitions []protocol.TopicIDPartition) error {
	l.update(func() { l.watches++; l.watching++ })
	defer l.update(func() { l.watching-- })
	for {
		l.mu.Lock()
		ready, changed, err := slices.ContainsFunc(partitions, l.has), l.changed, l.faults[l.id].err
		l.mu.Unlock()
		if ready || err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (l fakeLeader) write(ctx context.Context, p protocol.TopicIDPartition, f func() error) (err error) {
	if err := l.suffer(ctx); err != nil {
		return err
	}
	l.update(func() {
		if err = kerr.NotLeaderForPartition; l.leaders[p.Partition] == l.id {
			err = f()
		}
	})
	return err
}

func (l fakeLeader) ChangeLeases(ctx context.Context, _ string, changes []lease.Change) (errs []error) {
	for _, c := range changes {
		errs = append(errs, l.write(ctx, c.Partition, func() error {
			switch c.Action {
			case lease.Return:
				l.ready[c.Partition.Partition]++
			case lease.AcceptHeld:
				return lease.ErrEnded
			}
			return nil
		}))
	}
	return errs
}

func (l fakeLeader) Purge(ctx context.Context, _ string, p protocol.TopicIDPartition) error {
	return l.write(ctx, p, func() error {
		delete(l.ready, p.Partition)
		return nil
	})
}
