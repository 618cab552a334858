package state

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/runtime"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/wire"
)

// world is two brokers and one partition of Topic, inside a synctest bubble. The client is on broker 0.
type world struct {
	t            *testing.T
	coordinators [2]*Coordinator
	client       *Client

	mu       sync.Mutex
	disabled bool
	missing  bool // Topic does not exist
	deleted  map[protocol.TopicID]bool
	leader   protocol.BrokerID
	epoch    protocol.LeaderEpoch

	batches          [][]byte
	start, high, end protocol.Offset
	stalled          bool // the high watermark does not move
	wake             func()
	failAppends      int
	loseResponses    int
	requests         int
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, deleted: map[protocol.TopicID]bool{}}
	logger := slog.New(slog.DiscardHandler)
	for i := range w.coordinators {
		w.coordinators[i] = NewCoordinator(CoordinatorOptions{
			Cluster: w, Prune: w.prune, WriteTimeout: 5 * time.Second, Logger: logger,
		})
	}
	w.client = NewClient(ClientOptions{
		Cluster: w, Local: w.coordinators[0], Remote: w, Logger: logger,
		CreateTopic: func(done func(error)) { w.set(func() { w.missing = false }); done(nil) },
	})
	t.Cleanup(func() {
		w.client.Close()
		for _, c := range w.coordinators {
			w.must(c.Close(context.Background()))
		}
	})
	w.elect(0)
	synctest.Wait()
	return w
}

func (w *world) must(errs ...error) {
	w.t.Helper()
	if err := errors.Join(errs...); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func locked[T any](w *world, get func() T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return get()
}

func (w *world) Enabled() bool { return locked(w, func() bool { return !w.disabled }) }

func (w *world) HasPartition(id protocol.TopicID, _ int32) bool {
	return locked(w, func() bool { return !w.deleted[id] })
}

func (w *world) Locate(Key) (int32, protocol.BrokerID, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return 0, w.leader, !w.missing
}

// Send passes a request and its response through their encodings, and through the broker's limits.
func (w *world) Send(to protocol.BrokerID, req kmsg.Request, _ time.Duration, done func(kmsg.Response, error)) {
	body := req.AppendTo(nil)
	var received kmsg.WriteShareGroupStateRequest
	if err := wire.Decode(&received, 0, body); err != nil || len(body) > wire.MaxAdminFrame {
		w.t.Errorf("a request of %d bytes: %v", len(body), err)
	}
	w.set(func() { w.requests++ })
	w.coordinators[to].Serve(&received, func(resp *kmsg.WriteShareGroupStateResponse) {
		if locked(w, func() bool { w.loseResponses--; return w.loseResponses >= 0 }) {
			done(nil, errors.New("connection reset"))
			return
		}
		var decoded kmsg.WriteShareGroupStateResponse
		done(&decoded, decoded.ReadFrom(resp.AppendTo(nil)))
	})
}

// elect makes a broker load the log again, without the records that were not committed.
func (w *world) elect(leader protocol.BrokerID) {
	epoch := locked(w, func() protocol.LeaderEpoch {
		w.batches = slices.DeleteFunc(w.batches, func(b []byte) bool { return nextOffset(b) > w.high })
		w.end, w.stalled, w.wake = w.high, false, nil
		w.leader, w.epoch = leader, w.epoch+1
		return w.epoch
	})
	w.coordinators[1-leader].Resign(0, epoch)
	w.coordinators[leader].Lead(0, epoch, leadership{world: w, of: epoch})
}

// stall stops or resumes replication.
func (w *world) stall(stalled bool) {
	w.set(func() { w.stalled = stalled })
	w.replicate()
}

func (w *world) replicate() {
	wake := locked(w, func() (wake func()) {
		if !w.stalled {
			w.high, wake, w.wake = w.end, w.wake, nil
		}
		return wake
	})
	if wake != nil {
		wake()
	}
}

func (w *world) prune(_ int32, before protocol.Offset) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if before > w.high {
		w.t.Errorf("pruned up to %d, above the high watermark %d", before, w.high)
	}
	w.start = max(w.start, before)
	w.batches = slices.DeleteFunc(w.batches, func(b []byte) bool { return nextOffset(b) <= before })
	return nil
}

func nextOffset(b []byte) protocol.Offset {
	var h batch.Header
	if err := batch.ParseHeader(b, &h); err != nil {
		panic(err)
	}
	return h.NextOffset()
}

func (w *world) logBytes() int {
	return locked(w, func() int { return len(bytes.Join(w.batches, nil)) })
}

func (w *world) logEnd() protocol.Offset { return locked(w, func() protocol.Offset { return w.end }) }

// leadership implements runtime.PartitionLog.
type leadership struct {
	*world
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
	defer l.replicate()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.over(); err != nil {
		return 0, err
	}
	if l.failAppends--; l.failAppends >= 0 {
		return 0, kerr.NotEnoughReplicas
	}
	b, base := slices.Clone(records), l.end
	batch.Place(b, base, l.of)
	l.batches, l.end = append(l.batches, b), nextOffset(b)
	return base, nil
}

func (l leadership) Read(from protocol.Offset, _ []byte) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.batches, func(b []byte) bool { return nextOffset(b) > from })
	if i < 0 {
		return nil, l.over()
	}
	return bytes.Join(l.batches[i:], nil), l.over()
}

func (l leadership) Offsets() (log.Offsets, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return log.Offsets{LogStart: l.start, HighWatermark: l.high, LogEnd: l.end}, l.over()
}

func (l leadership) Await(at protocol.Offset, wake func()) {
	l.mu.Lock()
	reached := l.high >= at || l.over() != nil
	if !reached {
		l.wake = wake
	}
	l.mu.Unlock()
	if reached {
		wake()
	}
}

var orders = Key{Group: "workers", TopicID: protocol.TopicID{1}, Partition: 3}

// open initializes a share partition and reads it as the leader of epoch 1.
func (w *world) open(key Key, stateEpoch int32, start protocol.Offset) Epochs {
	w.t.Helper()
	w.must(w.client.Initialize(w.t.Context(), []Initial{{Key: key, StateEpoch: stateEpoch, StartOffset: start}})...)
	return w.read(key, 1).Epochs(1)
}

func (w *world) read(key Key, leader protocol.LeaderEpoch) Stored {
	w.t.Helper()
	stored, err := w.client.Read(w.t.Context(), key, leader)
	w.must(err)
	return stored
}

// begin starts a write, and returns the channel of its result.
func (w *world) begin(key Key, epochs Epochs, start protocol.Offset, ranges ...Range) <-chan error {
	result := make(chan error, 1)
	w.client.Write(key, epochs, Update{StartOffset: start, Ranges: ranges}, func(err error) { result <- err })
	return result
}

func accepted(first, last protocol.Offset) Range {
	return Range{First: first, Last: last, State: Acknowledged, DeliveryCount: 1}
}

// awaitPruning lets a check, its checkpoint and the pruning pass.
func awaitPruning() {
	time.Sleep(checkInterval + 2*pruneDelay)
	synctest.Wait()
}

func (*world) LeaderEpoch(protocol.TopicID, int32) protocol.LeaderEpoch {
	return protocol.NoLeaderEpoch
}
