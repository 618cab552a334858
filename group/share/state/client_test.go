package state

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// localAndRemote runs a test with the coordinator on the client's broker, and on another.
func localAndRemote(t *testing.T, test func(t *testing.T, w *world)) {
	for leader, name := range []string{"local", "remote"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.elect(protocol.BrokerID(leader))
				synctest.Wait()
				test(t, w)
			})
		})
	}
}

func expectError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestAFencedWriteChangesNothing(t *testing.T) {
	localAndRemote(t, func(t *testing.T, w *world) {
		first := w.open(orders, 1, 0)
		second := w.read(orders, 2).Epochs(2)
		w.elect(0) // the fence is in the log
		expectError(t, "deposed leader", <-w.begin(orders, first, 5), kerr.FencedLeaderEpoch)
		_, err := w.client.Read(t.Context(), orders, 1)
		expectError(t, "read of a deposed leader", err, kerr.FencedLeaderEpoch)

		w.must(w.client.Initialize(t.Context(), []Initial{{Key: orders, StateEpoch: 2, StartOffset: 3}})...)
		expectError(t, "write from before a reset", <-w.begin(orders, second, 9), kerr.FencedStateEpoch)
		expectError(t, "empty write", <-w.begin(orders, second, protocol.NoOffset), kerr.FencedStateEpoch)
		expectError(t, "older initialization",
			w.client.Initialize(t.Context(), []Initial{{Key: orders, StateEpoch: 1}})[0],
			kerr.FencedStateEpoch)
		third := w.read(orders, 2)
		if third.StartOffset != 3 || third.StateEpoch != 2 {
			t.Fatalf("after the reset: %+v", third)
		}

		w.must(w.client.Delete(t.Context(), []Key{orders})...)
		expectError(t, "write after deletion", <-w.begin(orders, third.Epochs(2), 9), kerr.InvalidRequest)
		w.open(orders, 2, 3)
		expectError(t, "write to a group of the same name and epoch", <-w.begin(orders, third.Epochs(2), 9),
			kerr.FencedStateEpoch)
		if got := w.read(orders, 2).StartOffset; got != 3 {
			t.Errorf("start offset %d, want 3", got)
		}
	})
}

func TestARepeatedInitializationKeepsTheProgress(t *testing.T) {
	localAndRemote(t, func(t *testing.T, w *world) {
		for i, start := range []protocol.Offset{protocol.NoOffset, 4} {
			epochs := w.open(orders, int32(i), start)
			w.must(<-w.begin(orders, epochs, 10, accepted(12, 14)))
			awaitPruning()
			w.elect(1)
			if again := w.open(orders, int32(i), start); again != epochs {
				t.Errorf("epochs %+v, were %+v", again, epochs)
			}
			want := Summary{StateEpoch: int32(i), LeaderEpoch: 1, StartOffset: 10, Finished: 3}
			if got := w.client.Summarize(t.Context(), []Key{orders})[0]; got != want {
				t.Errorf("summary %+v, want %+v", got, want)
			}
		}
	})
}

func TestWaitingWritesShareARecordAndCompleteInOrder(t *testing.T) {
	localAndRemote(t, func(t *testing.T, w *world) {
		epochs := w.open(orders, 1, 0)
		before := w.logEnd()
		w.stall(true)
		var order []protocol.Offset
		for o := range protocol.Offset(100) {
			u := Update{StartOffset: protocol.NoOffset, Ranges: []Range{accepted(2*o, 2*o)}}
			w.client.Write(orders, epochs, u, func(err error) {
				expectError(t, "write", err, nil)
				order = append(order, o)
			})
		}
		time.Sleep(time.Second)
		if len(order) > 0 {
			t.Fatal("a write was confirmed before it was replicated")
		}
		time.AfterFunc(time.Second, func() { w.stall(false) })
		if got := w.read(orders, 1).Finished.Len(); got != 100 {
			t.Errorf("a read behind 100 writes found %d of them", got)
		}
		if len(order) != 100 || !slices.IsSorted(order) || w.logEnd() != before+2 {
			t.Errorf("%d records; completed: %v", w.logEnd()-before, order)
		}
	})
}

func TestOperationsForOneBrokerShareRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.elect(1)
		synctest.Wait()
		var all []Initial
		for i := range 1000 {
			all = append(all, Initial{Key: Key{Group: fmt.Sprint("group-", i)}})
		}
		w.stall(true)
		time.AfterFunc(time.Second, func() { w.stall(false) })
		w.must(w.client.Initialize(t.Context(), all)...)
		if w.requests != maxRequests+1 {
			t.Errorf("%d requests, want %d", w.requests, maxRequests+1)
		}
	})
}

func TestAWriteGivesUpWhenTheLogStaysUnavailable(t *testing.T) {
	localAndRemote(t, func(t *testing.T, w *world) {
		epochs := w.open(orders, 1, 0)
		w.set(func() { w.failAppends = 1 << 30 })
		expectError(t, "failing appends", <-w.begin(orders, epochs, 7, accepted(9, 9)), kerr.CoordinatorNotAvailable)
		w.set(func() { w.failAppends = 0 })
		w.must(<-w.begin(orders, epochs, 1))
		awaitPruning()
		if got := w.read(orders, 1); got.StartOffset != 1 || got.Finished.Len() != 0 {
			t.Errorf("a write that was rolled back is visible: %+v", got)
		}
		w.stall(true)
		expectError(t, "stalled replication", <-w.begin(orders, epochs, 7), kerr.CoordinatorNotAvailable)
	})
}

func TestNothingIsWrittenBeforeShareVersionIsFinalized(t *testing.T) {
	localAndRemote(t, func(t *testing.T, w *world) {
		w.set(func() { w.disabled, w.missing = true, true })
		expectError(t, "initialize",
			w.client.Initialize(t.Context(), []Initial{{Key: orders}})[0], kerr.UnsupportedVersion)
		got := w.client.Summarize(t.Context(), []Key{orders})[0]
		if want := (Summary{LeaderEpoch: -1, StartOffset: -1, Finished: -1}); got != want || !w.missing {
			t.Errorf("summary %+v, topic missing: %t", got, w.missing)
		}
		w.set(func() { w.disabled = false })
		w.open(orders, 1, 0) // creates the topic
		w.set(func() { w.disabled = true })
		end := w.logEnd()
		awaitPruning()
		if w.logEnd() != end {
			t.Error("a checkpoint was written")
		}
	})
}

func TestInvalidUpdatesAreRejected(t *testing.T) {
	localAndRemote(t, func(t *testing.T, w *world) {
		epochs := w.open(orders, 1, 0)
		for _, r := range []Range{accepted(5, 4), accepted(0, 1<<40), {State: Acquired}, {DeliveryCount: -1}} {
			expectError(t, fmt.Sprintf("%+v", r), <-w.begin(orders, epochs, protocol.NoOffset, r), kerr.InvalidRequest)
		}
	})
}

func TestDeletedGroupsAndTopicsLeaveNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		announced, missed := Key{Group: "a", TopicID: protocol.TopicID{2}}, Key{Group: "b",
			TopicID: protocol.TopicID{3}}
		for _, key := range []Key{orders, announced, missed} {
			w.must(<-w.begin(key, w.open(key, 1, 0), 1, accepted(5, 9)))
		}
		awaitPruning()
		w.must(w.client.Delete(t.Context(), []Key{orders})...)
		end := w.logEnd()
		w.set(func() { w.deleted[announced.TopicID], w.deleted[missed.TopicID] = true, true })
		w.coordinators[0].TopicsDeleted([]protocol.TopicID{announced.TopicID})
		time.Sleep(time.Second)
		if w.logEnd() != end+1 {
			t.Errorf("%d tombstones for the announced deletion, want 1", w.logEnd()-end)
		}
		awaitPruning()
		if n := w.logBytes(); n != 0 {
			t.Errorf("the log keeps %d bytes", n)
		}
	})
}

// The state is larger than a batch may be, so it takes several appends and several responses.
func TestScatteredOffsetsSurviveInterruptedCheckpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const span, stride = 10_000_000, 60
		w := newWorld(t)
		epochs := w.open(orders, 1, 0)
		var ranges []Range
		for o := protocol.Offset(1); o < span; o += stride {
			ranges = append(ranges, accepted(o, o))
		}
		w.must(<-w.begin(orders, epochs, protocol.NoOffset, ranges...))
		before := w.logBytes()
		w.must(<-w.begin(orders, epochs, protocol.NoOffset, accepted(2, 2)))
		if cost := w.logBytes() - before; cost > 200 {
			t.Errorf("one more offset took %d bytes", cost)
		}

		end := w.logEnd()
		time.Sleep(checkInterval + 3*time.Millisecond)
		synctest.Wait()
		if written := w.logEnd() - end; written < 2 || written > 15 {
			t.Fatalf("%d records: the checkpoint should be under way", written)
		}
		w.elect(1)
		synctest.Wait()
		time.Sleep(checkInterval + 3*time.Millisecond)
		w.must(<-w.begin(orders, epochs, protocol.NoOffset, accepted(3, 3), accepted(span, span)))
		time.Sleep(2 * pruneDelay)
		if n := w.logBytes(); n < 1<<20 || n > 1400<<10 {
			t.Errorf("the pruned log has %d bytes, want one bit for each offset", n)
		}

		w.elect(1)
		got := w.read(orders, 2).Finished
		for _, r := range append(ranges, accepted(2, 2), accepted(3, 3), accepted(span, span)) {
			if !got.Contains(r.First) {
				t.Fatalf("offset %d is no longer finished", r.First)
			}
		}
		if got.Len() != int64(len(ranges))+3 {
			t.Errorf("%d finished offsets, want %d", got.Len(), len(ranges)+3)
		}
	})
}
