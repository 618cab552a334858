package delivery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/kind"
	"ottla/group/share/state"
	"ottla/internal/meta/lease"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// batchLog has 100 records in one compressed batch.
type batchLog struct {
	tieredLog
	raw   []byte
	start atomic.Int64
}

func (l *batchLog) Offsets() log.Offsets {
	return log.Offsets{LogStart: protocol.Offset(l.start.Load()), HighWatermark: 100, LastStable: 100, LogEnd: 100}
}

func (l *batchLog) Read(o log.ReadOptions, out *log.ReadResult) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reads++
	*out = log.ReadResult{Offsets: l.Offsets()}
	if o.From < out.Offsets.LogStart {
		return kerr.OffsetOutOfRange
	}
	out.Range = log.Range{Source: segment.NewMemoryHandle(l.raw, func() {}), Size: len(l.raw), Next: 100}
	return l.failure
}

const writeTime = time.Millisecond

// memoryStates has the state of partition 0, and of no other. A write that fails is stored all the same.
type memoryStates struct {
	States
	mu          sync.Mutex
	incarnation int64
	start       protocol.Offset
	offsets     map[protocol.Offset]state.Range
	failures    int // of the next writes
}

func (s *memoryStates) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.incarnation, s.start, s.offsets = s.incarnation+1, 0, map[protocol.Offset]state.Range{}
}

func (s *memoryStates) Read(_ context.Context, key state.Key, _ protocol.LeaderEpoch) (state.Stored, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if key.Partition != 0 {
		return state.Stored{}, protocol.Errorf(kerr.InvalidRequest, "not initialized")
	}
	stored := state.Stored{Incarnation: s.incarnation, StartOffset: s.start, Finished: new(state.OffsetSet)}
	for _, o := range slices.Sorted(maps.Keys(s.offsets)) {
		if r := s.offsets[o]; r.State.Finished() {
			stored.Finished.Add(o, o)
		} else {
			r.First, r.Last = o, o
			stored.Pending = append(stored.Pending, r)
		}
	}
	return stored, nil
}

func (s *memoryStates) Write(_ state.Key, epochs state.Epochs, u state.Update, done func(error)) {
	err := s.apply(epochs, u)
	time.AfterFunc(writeTime, func() { done(err) })
}

func (s *memoryStates) apply(epochs state.Epochs, u state.Update) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if epochs.Incarnation != s.incarnation {
		return protocol.Errorf(kerr.FencedStateEpoch, "reset")
	}
	s.start = max(s.start, u.StartOffset)
	for _, r := range u.Ranges {
		for o := r.First; o <= r.Last; o++ {
			if old := s.offsets[o]; r.State.Finished() || !old.State.Finished() && r.Revision >= old.Revision {
				s.offsets[o] = r
			}
		}
	}
	if s.failures > 0 {
		s.failures--
		return kerr.CoordinatorNotAvailable
	}
	return nil
}

// leaseBench is a share group without queue features on a batchLog.
type leaseBench struct {
	*Manager
	t      *testing.T
	log    batchLog
	states memoryStates
}

var firstPartition = []protocol.TopicIDPartition{{}}

func withLeases(t *testing.T, test func(*testing.T, *leaseBench)) { withKeyedLeases(t, nil, test) }

func withKeyedLeases(t *testing.T, key []byte, test func(*testing.T, *leaseBench)) {
	builder := batch.NewBuilder()
	for i := range 100 {
		builder.Add(1, key, fmt.Append(nil, i))
	}
	raw, err := batch.Recompress(builder.Build(nil), batch.Gzip, 1, batch.MaxDecompressed)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		b := &leaseBench{t: t}
		b.log.raw = raw
		b.states.reset()
		b.newLeader()
		defer b.stop()
		test(t, b)
	})
}

func (b *leaseBench) stop() {
	if err := b.Close(b.t.Context()); err != nil {
		b.t.Error(err)
	}
}

func (b *leaseBench) newLeader() {
	if b.Manager != nil {
		b.stop()
	}
	b.Manager = New(Options{
		Leader:  func(protocol.TopicIDPartition) (Log, error) { return &b.log, nil },
		Cluster: func() kind.Cluster { return newGroup{} }, States: &b.states, Logger: slog.New(slog.DiscardHandler),
		MaxSessions: 1, MaxSessionPartitions: 1, MaxPartitions: 10, MaxEntries: 1 << 16,
	})
}

func forAnHour(n int) lease.Demand {
	return lease.Demand{Group: "g", Partitions: firstPartition, Duration: time.Hour, MaxRecords: n}
}

// expect leases n records, which must be consecutive.
func (b *leaseBench) expect(n int, first protocol.Offset, count int16) []lease.Record {
	b.t.Helper()
	got, err := b.Lease(b.t.Context(), forAnHour(n))
	if err != nil || len(got) != n {
		b.t.Fatalf("%d of %d records: %v", len(got), n, err)
	}
	for i, r := range got {
		if r.Offset != first+protocol.Offset(i) || r.DeliveryCount != count || string(r.Value) != fmt.Sprint(r.Offset) {
			b.t.Fatalf("record %d from offset %d is %+v", i, first, r)
		}
	}
	return got
}

func (b *leaseBench) expectNone(ctx context.Context, d lease.Demand, want error) {
	b.t.Helper()
	if got, err := b.Lease(ctx, d); len(got) > 0 || !errors.Is(err, want) {
		b.t.Fatalf("got %d records and %v, want %v", len(got), err, want)
	}
}

func (b *leaseBench) change(r lease.Record, action lease.Action, want error) {
	b.t.Helper()
	errs := b.ChangeLeases(b.t.Context(), "g", []lease.Change{{Receipt: r.Receipt, Action: action}})
	if !errors.Is(errs[0], want) {
		b.t.Fatalf("action %d on offset %d: %v, want %v", action, r.Offset, errs[0], want)
	}
}
