package state

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ottla/protocol"
)

var seeds = flag.Uint64("seeds", 2, "how many seeds each model test plays")

func eachSeed(t *testing.T, play func(t *testing.T, rnd *rand.Rand)) {
	for seed := range *seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { play(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

// naive is a share partition with one map entry for each offset.
type naive struct {
	key     Key
	epochs  Epochs
	start   protocol.Offset
	offsets map[protocol.Offset]Range // with First and Last 0
}

func (n *naive) apply(u Update) {
	n.start = max(n.start, u.StartOffset)
	for _, r := range u.Ranges {
		for o := r.First; o <= r.Last; o++ {
			old, known := n.offsets[o]
			forward := r.State > old.State || r.State == old.State && (r.DeliveryCount > old.DeliveryCount ||
				r.DeliveryCount == old.DeliveryCount && r.RetryAtMs > old.RetryAtMs)
			if r.State == old.State && r.Revision != old.Revision {
				forward = r.Revision > old.Revision
			}
			if r.State.Finished() {
				n.offsets[o] = accepted(0, 0)
			} else if !known || !old.State.Finished() && forward {
				n.offsets[o] = r.between(0, 0)
			}
		}
	}
}

func (n *naive) check(t *testing.T, got Stored) {
	t.Helper()
	maps.DeleteFunc(n.offsets, func(o protocol.Offset, _ Range) bool { return o < n.start })
	found, next := map[protocol.Offset]Range{}, protocol.Offset(0)
	for first, last := range got.Finished.Runs(0) {
		for o := first; o <= last; o++ {
			found[o] = accepted(0, 0)
		}
	}
	for _, r := range got.Pending {
		if r.First < next || got.Finished.Count(r.First, r.Last) > 0 {
			t.Fatalf("pending range %+v is out of order or finished", r)
		}
		for next = r.First; next <= r.Last; next++ {
			found[next] = r.between(0, 0)
		}
	}
	if got.StartOffset != n.start || got.Epochs(n.epochs.Leader) != n.epochs || !maps.Equal(found, n.offsets) {
		t.Fatalf("start %d with %d offsets, want %d with %d; or their states or epochs differ",
			got.StartOffset, len(found), n.start, len(n.offsets))
	}
}

func randomUpdate(rnd *rand.Rand, start protocol.Offset) Update {
	u := Update{StartOffset: protocol.NoOffset}
	if rnd.IntN(4) == 0 {
		u.StartOffset = max(start+protocol.Offset(rnd.IntN(300))-50, 0)
	}
	count, spread, length := rnd.IntN(5), 600, 80
	if rnd.IntN(25) == 0 { // more than a write, a snapshot or a window holds
		count, spread, length = 9000, 90_000, 1
	}
	for range count {
		r := Range{First: max(start+protocol.Offset(rnd.IntN(spread))-20, 0), DeliveryCount: int16(rnd.IntN(4))}
		r.Last = r.First + protocol.Offset(rnd.IntN(length))
		r.State = []DeliveryState{Available, Available, Archiving, Acknowledged, Archived}[rnd.IntN(5)]
		switch r.State {
		case Available:
			r.RetryAtMs = rnd.Int64N(3) * 1_800_000_000_000
			if n := rnd.Int64N(8); n > 3 {
				r.Revision, r.Lease, r.FirstLeasedMs = n<<38, LeaseState(n%3), n<<37
			}
		case Archiving:
			r.Cause = Expired
		}
		u.Ranges = append(u.Ranges, r)
	}
	return u
}

// disturb makes the operations that are under way retry, or leaves them alone.
func disturb(w *world, rnd *rand.Rand) {
	switch rnd.IntN(7) {
	case 0:
		w.set(func() { w.failAppends = 2 })
	case 1:
		w.set(func() { w.loseResponses = 2 })
	case 2:
		w.stall(true)
	case 3:
		w.elect(protocol.BrokerID(rnd.IntN(2)))
	}
}

// The client retries, so every write takes effect, whatever fails in between.
func TestTheCoordinatorAgreesWithANaiveModel(t *testing.T) {
	eachSeed(t, func(t *testing.T, rnd *rand.Rand) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			reset := func(n *naive) {
				n.start, n.offsets = pageSize-protocol.Offset(rnd.IntN(1000)), map[protocol.Offset]Range{}
				w.must(w.client.Initialize(t.Context(), []Initial{{n.key, n.epochs.State + 1, n.start}})...)
				n.epochs = w.read(n.key, n.epochs.Leader).Epochs(n.epochs.Leader)
			}
			all := []*naive{{key: orders}, {key: Key{Group: "other"}}}
			reset(all[0])
			reset(all[1])
			for range 40 {
				var results []<-chan error
				for range 1 + rnd.IntN(4) {
					n := all[rnd.IntN(2)]
					u := randomUpdate(rnd, n.start)
					n.apply(u)
					disturb(w, rnd)
					results = append(results, w.begin(n.key, n.epochs, u.StartOffset, u.Ranges...))
					synctest.Wait()
				}
				w.stall(false)
				for _, result := range results {
					w.must(<-result)
				}
				n := all[rnd.IntN(2)]
				switch rnd.IntN(20) {
				case 0:
					reset(n)
				case 1:
					w.must(w.client.Delete(t.Context(), []Key{n.key})...)
					reset(n)
				case 2, 3, 4:
					time.Sleep(checkInterval + time.Duration(rnd.IntN(3))*time.Millisecond)
				case 5, 6, 7, 8:
					w.set(func() { w.failAppends = rnd.IntN(3) })
					awaitPruning()
					w.elect(protocol.BrokerID(rnd.IntN(2)))
				}
				n.epochs.Leader += protocol.LeaderEpoch(rnd.IntN(2))
				n.check(t, w.read(n.key, n.epochs.Leader))
			}
			if locked(w, func() bool { return w.start == 0 }) {
				t.Error("the log was never pruned")
			}
		})
	})
}

func TestOffsetSetAgreesWithABooleanSlice(t *testing.T) {
	eachSeed(t, func(t *testing.T, rnd *rand.Rand) {
		const span = 3 * pageSize
		var set OffsetSet
		has := make([]bool, span+1)
		pick := func() protocol.Offset { return protocol.Offset(rnd.IntN(span)) }
		for range 30 {
			count, length := 1+rnd.IntN(3000), 3
			if rnd.IntN(4) == 0 {
				count, length = 1, 2*pageSize
			}
			for range count {
				first := pick()
				last := min(first+protocol.Offset(rnd.IntN(length)), span-1)
				fresh := int64(last-first) + 1 - countTrue(has[first:last+1])
				if added := set.Add(first, last); added != fresh {
					t.Fatalf("Add(%d, %d) = %d, want %d", first, last, added, fresh)
				}
				for o := first; o <= last; o++ {
					has[o] = true
				}
			}
			if below := pick(); rnd.IntN(2) == 0 {
				set.RemoveBelow(below)
				clear(has[:below])
			}
			for range 10 {
				o := pick()
				last := min(o+pick(), span)
				present, found := set.NextPresent(o)
				if next := slices.Index(has[o:], true); found != (next >= 0) ||
					found && present != o+protocol.Offset(next) ||
					set.NextAbsent(o) != o+protocol.Offset(slices.Index(has[o:], false)) ||
					set.Contains(o) != has[o] || set.Count(o, last) != countTrue(has[o:last+1]) {
					t.Fatalf("the set is wrong from offset %d on", o)
				}
			}
			if set.Len() != countTrue(has) {
				t.Fatalf("Len = %d, want %d", set.Len(), countTrue(has))
			}
		}
	})
}

func countTrue(values []bool) (n int64) {
	for _, v := range values {
		if v {
			n++
		}
	}
	return n
}
