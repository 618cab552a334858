package catalog

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/runtime"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// brokers is two coordinators of one shard, and a client on broker 0.
type brokers struct {
	t            *testing.T
	coordinators [2]*Coordinator
	client       *Client
	afterRemote  func() error // runs once, when the next response is on its way

	mu          sync.Mutex
	missing     bool // Topic does not exist
	createErr   error
	leader      protocol.BrokerID
	epoch       protocol.LeaderEpoch
	batches     [][]byte
	high, end   protocol.Offset
	stalled     bool // the high watermark does not move
	failAppends int
}

// withBrokers runs a test with the shard on the client's broker, and on the other.
func withBrokers(t *testing.T, test func(*testing.T, *brokers)) {
	for leader, name := range []string{"local", "remote"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newBrokers(t, protocol.BrokerID(leader))) })
		})
	}
}

func newBrokers(t *testing.T, leader protocol.BrokerID) *brokers {
	b := &brokers{t: t}
	for i := range b.coordinators {
		c := NewCoordinator(CoordinatorOptions{Cluster: b, Logger: slog.New(slog.DiscardHandler)})
		t.Cleanup(func() { must(t, c.Close(context.Background())) })
		b.coordinators[i] = c
	}
	b.client = NewClient(ClientOptions{
		Cluster: b, Local: b.coordinators[0], Remote: b.remote,
		CreateTopic: func(done func(error)) {
			b.set(func() { b.missing = b.createErr != nil })
			done(b.createErr)
		},
	})
	b.elect(leader)
	return b
}

func (b *brokers) set(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
}

func (b *brokers) Enabled() bool { return true }

func (b *brokers) Locate(protocol.TopicID) (int32, protocol.BrokerID, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return 0, b.leader, !b.missing
}

func (b *brokers) remote(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
	responses := make(chan []byte, 1)
	if err := b.coordinators[to].Serve(request, func(response []byte) { responses <- response }); err != nil {
		return nil, err
	}
	select {
	case response := <-responses:
		if max(len(request), len(response)) > peer.MaxCatalogFrame-1024 {
			b.t.Errorf("a request of %d bytes has a response of %d", len(request), len(response))
		}
		if after := b.afterRemote; after != nil {
			b.afterRemote = nil
			return response, after()
		}
		return response, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// elect makes a broker load the log, without the records that were not committed.
func (b *brokers) elect(leader protocol.BrokerID) {
	b.set(func() {
		b.batches = slices.DeleteFunc(b.batches, func(raw []byte) bool { return nextOffset(raw) > b.high })
		b.end, b.stalled, b.leader, b.epoch = b.high, false, leader, b.epoch+1
	})
	b.coordinators[1-leader].Resign(0, b.epoch)
	b.coordinators[leader].Lead(0, b.epoch, leadership{brokers: b, of: b.epoch})
}

func nextOffset(raw []byte) protocol.Offset {
	var h batch.Header
	if err := batch.ParseHeader(raw, &h); err != nil {
		panic(err)
	}
	return h.NextOffset()
}

// leadership implements runtime.PartitionLog.
type leadership struct {
	*brokers
	runtime.TransactionLog
	of protocol.LeaderEpoch
}

func (l leadership) over() error {
	if l.epoch != l.of {
		return kerr.NotLeaderForPartition
	}
	return nil
}

func (l leadership) Append(records []byte, _ log.Guard) (protocol.Offset, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.over(); err != nil {
		return 0, err
	}
	if l.failAppends--; l.failAppends >= 0 {
		return 0, kerr.NotEnoughReplicas
	}
	raw, base := slices.Clone(records), l.end
	batch.Place(raw, base, l.of)
	l.batches, l.end = append(l.batches, raw), nextOffset(raw)
	if !l.stalled {
		l.high = l.end
	}
	return base, nil
}

func (l leadership) Read(from protocol.Offset, _ []byte) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	rest := slices.DeleteFunc(slices.Clone(l.batches), func(raw []byte) bool { return nextOffset(raw) <= from })
	return bytes.Join(rest, nil), l.over()
}

func (l leadership) Offsets() (log.Offsets, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return log.Offsets{HighWatermark: l.high, LogEnd: l.end}, l.over()
}

// Await never wakes, because only an election ends a stall.
func (l leadership) Await(protocol.Offset, func()) {}

func (b *brokers) try(r Request) (Entry, error) {
	r.Partition = orders
	return b.client.Do(b.t.Context(), r)
}

func (b *brokers) do(r Request) Entry {
	b.t.Helper()
	e, err := b.try(r)
	must(b.t, err)
	return e
}

func (b *brokers) fill(n int) []object.Range {
	b.do(Request{Op: Claim})
	all := objects(1, 0, 0, n)
	for step := range slices.Chunk(all, MaxObjects) {
		b.do(Request{Op: Add, Claim: 1, Ranges: step})
	}
	return all
}

func TestTheFirstClaimCreatesTheTopic(t *testing.T) {
	withBrokers(t, func(t *testing.T, b *brokers) {
		b.set(func() { b.missing, b.createErr = true, errors.New("no broker is available") })
		if e := b.do(Request{Op: Describe}); e.Claim != 0 {
			t.Errorf("%+v", e)
		}
		if _, err := b.try(Request{Op: Claim}); err == nil || !strings.Contains(err.Error(), "no broker is available") {
			t.Errorf("the error does not name the cause: %v", err)
		}
		b.createErr = nil
		if e := b.do(Request{Op: Claim, LeaderEpoch: 5}); e.Claim != 1 {
			t.Errorf("%+v", e)
		}
		if _, err := b.try(Request{Op: Claim, LeaderEpoch: 4}); !errors.Is(err, ErrFenced) {
			t.Error(err)
		}
	})
}

func TestAFailedAppendKeepsTheLoadedObjects(t *testing.T) {
	withBrokers(t, func(t *testing.T, b *brokers) {
		all := b.fill(3)
		b.elect(b.leader)
		b.set(func() { b.failAppends = 2 })
		more := objects(1, 3, 30, 1)
		b.do(Request{Op: Add, Claim: 1, Ranges: more})
		if e := b.do(Request{Op: Claim}); !slices.Equal(e.Ranges, slices.Concat(all, more)) {
			t.Errorf("%+v", e)
		}
	})
}

func TestDescribeRevealsOnlyWhatIsCommitted(t *testing.T) {
	withBrokers(t, func(t *testing.T, b *brokers) {
		b.fill(1)
		b.set(func() { b.stalled = true })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := b.client.Do(ctx, Request{Op: Trim, Partition: orders, Claim: 1, Offset: 10}); err == nil {
			t.Fatal("an uncommitted request succeeded")
		}
		next := 1 - b.leader
		time.AfterFunc(time.Second, func() { b.elect(next) })
		if e := b.do(Request{Op: Describe}); e.Start != 0 || len(e.Ranges) != 1 {
			t.Errorf("%+v", e)
		}
	})
}

func TestALostResponseAddsNothingTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBrokers(t, 1)
		b.do(Request{Op: Claim})
		b.afterRemote = func() error { return errors.New("connection reset") }
		if _, err := b.try(Request{Op: Add, Claim: 1, Ranges: objects(1, 0, 0, 1)}); !errors.Is(err, errConflict) {
			t.Error(err)
		}
		if e := b.do(Request{Op: Claim}); len(e.Ranges) != 1 {
			t.Errorf("%+v", e)
		}
	})
}

func TestPagesFitTogetherWhileTheEntryChanges(t *testing.T) {
	const n = pageSize + 10
	for name, change := range map[string]Request{
		"add":              {Op: Add, Ranges: objects(1, n, 10*n, 2)},
		"trim":             {Op: Trim, Offset: 55},
		"trim past a page": {Op: Trim, Offset: 10*n - 5},
		"trim all":         {Op: Trim, Offset: 20 * n},
		"replace":          {Op: Replace, Old: []object.ID{objects(1, 0, 0, 1)[0].ID}, Ranges: objects(1, n, 0, 1)},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBrokers(t, 1)
			b.fill(n)
			change.Claim = 1
			want, err := b.do(Request{Op: Describe}).Apply(change)
			must(t, err)
			b.afterRemote = func() error {
				b.do(change)
				b.elect(1)
				return nil
			}
			if got := b.do(Request{Op: Describe}); !equalEntries(got, want) {
				t.Errorf("%s: %d ranges from %d to %d, want %d",
					name, len(got.Ranges), got.Start, got.End, len(want.Ranges))
			}
		})
	}
}
