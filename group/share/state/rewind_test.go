package state

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

func TestOnlyAWriteRaisesTheEpochOfTheState(t *testing.T) {
	localAndRemote(t, func(t *testing.T, w *world) {
		expect := func(when string, want protocol.LeaderEpoch) {
			t.Helper()
			if got := w.read(orders, 4).WrittenIn; got != want {
				t.Errorf("%s: written in epoch %d, want %d", when, got, want)
			}
		}
		w.must(<-w.begin(orders, w.open(orders, 1, 0), 5))
		w.must(<-w.begin(orders, w.read(orders, 3).Epochs(3), protocol.NoOffset))
		expect("after a read and an empty write", 1)
		awaitPruning()
		w.elect(1)
		expect("after a checkpoint", 1)
		w.must(w.client.Initialize(t.Context(), []Initial{{Key: orders, StateEpoch: 2, StartOffset: 900}})...)
		expect("after a reset", protocol.NoLeaderEpoch)
	})
}

func TestARewindForgetsOnlyTheLostOffsets(t *testing.T) {
	localAndRemote(t, func(t *testing.T, w *world) {
		released := Range{First: 20_000, Last: 20_009, DeliveryCount: 2}
		ranges := []Range{released, accepted(30_000, 30_005)}
		for o := protocol.Offset(11); o < 10_011; o += 2 { // more than a snapshot holds
			ranges = append(ranges, accepted(o, o))
		}
		w.must(<-w.begin(orders, w.open(orders, 1, 0), 10, ranges...))
		epochs := w.read(orders, 2).Epochs(2)
		w.must(w.client.Rewind(t.Context(), orders, epochs, 20_005))
		expectError(t, "late copy of the rewind", w.client.Rewind(t.Context(), orders, epochs, 0), kerr.FencedStateEpoch)
		for _, step := range []func(){func() {}, func() { w.elect(1) }, func() { awaitPruning(); w.elect(0) }} {
			step()
			s := w.read(orders, 2)
			if s.StartOffset != 10 || s.Finished.Len() != 5000 || s.Reaches(20_005) || !s.Reaches(20_004) ||
				!slices.Equal(s.Pending, []Range{released.between(20_000, 20_004)}) {
				t.Fatalf("start offset %d, %d finished, pending %+v", s.StartOffset, s.Finished.Len(), s.Pending)
			}
		}
		w.must(w.client.Rewind(t.Context(), orders, w.read(orders, 2).Epochs(2), 4))
		if s := w.read(orders, 2); s.StartOffset != 4 || s.Reaches(4) {
			t.Fatalf("after a rewind below the start offset: %+v", s)
		}
	})
}
