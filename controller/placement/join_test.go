package placement

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"ottla/protocol"
)

// growing is a balanced cluster that brokers join. The test plays the controller: it starts up to ten
// copies at a time, and they finish in random order.
type growing struct {
	t       *testing.T
	seed    uint64
	rand    *rand.Rand
	holders []Holder
	held    []Held
	old     int // brokers before the join
	factor  int
}

// newGrowing draws a cluster, whose new brokers are fenced until join. One in four has three racks that
// grow alike.
func newGrowing(t *testing.T, seed uint64) *growing {
	r := rand.New(rand.NewPCG(seed, 5))
	old, added, factor, racks := 3+r.IntN(4), 1+r.IntN(3), 1+r.IntN(3), 1
	if r.IntN(4) == 0 {
		old, added, factor, racks = 3*(1+r.IntN(2)), 3, 3, 3
	}
	g := &growing{t: t, seed: seed, rand: r, old: old, factor: factor}
	for n := range old + added {
		b := Broker{ID: protocol.BrokerID(n + 1), Rack: fmt.Sprint(n % racks), Fenced: n >= old}
		g.holders = append(g.holders, Holder{Broker: b, Free: -1})
	}
	return g
}

// topic adds partitions of that size, striped over the old brokers, and returns them.
func (g *growing) topic(partitions int, size int64) (indexes []int) {
	for range partitions {
		h := Held{Size: size}
		for k := range g.factor {
			h.Replicas = append(h.Replicas, protocol.BrokerID((len(g.held)+k)%g.old+1))
		}
		indexes, g.held = append(indexes, len(g.held)), append(g.held, h)
	}
	return indexes
}

// report alters what the planner is told of a partition at some step of a round.
type report func(step, partition int, h *Held)

// join unfences the new brokers and runs a round.
func (g *growing) join(alter report) (moves int) {
	for n := range g.holders {
		g.holders[n].Fenced = false
	}
	return g.round(alter)
}

// round balances until nothing moves, and fails the test if a replica moves twice. alter may be nil.
func (g *growing) round(alter report) (moves int) {
	var copying []int
	arrived := make([][]protocol.BrokerID, len(g.held))
	for step := 0; ; step++ {
		seen := slices.Clone(g.held)
		for n := range seen {
			if seen[n].Moving, seen[n].Arrived = slices.Contains(copying, n), arrived[n]; alter != nil {
				alter(step, n, &seen[n])
			}
		}
		for _, m := range Balance(g.holders, seen, moves > 0, 10-len(copying)) {
			if slices.Contains(arrived[m.Partition], m.From) {
				g.t.Fatalf("seed %d: %+v moves a replica for the second time", g.seed, m)
			}
			g.held[m.Partition].Replicas = m.Of(g.held[m.Partition].Replicas)
			arrived[m.Partition], copying = append(arrived[m.Partition], m.To), append(copying, m.Partition)
			moves++
		}
		if len(copying) == 0 {
			return moves
		}
		g.rand.Shuffle(len(copying), func(i, j int) { copying[i], copying[j] = copying[j], copying[i] })
		copying = copying[1+g.rand.IntN(len(copying)):]
	}
}

// counts is how many replicas of these partitions each broker has.
func (g *growing) counts(partitions []int) []int {
	counts := make([]int, len(g.holders))
	for _, n := range partitions {
		for _, id := range g.held[n].Replicas {
			counts[id-1]++
		}
	}
	return counts
}

// wantEven fails the test if two brokers differ, in replicas of these partitions, by more than that
// many and by more than that fraction of an equal share.
func (g *growing) wantEven(what string, partitions []int, replicas int, fraction float64) {
	g.t.Helper()
	counts := g.counts(partitions)
	share := float64(len(partitions)*g.factor) / float64(len(g.holders))
	if gap := slices.Max(counts) - slices.Min(counts); gap > replicas && float64(gap) > fraction*share {
		g.t.Fatalf("seed %d: the brokers hold %v replicas of %s", g.seed, counts, what)
	}
}

// gap is the largest difference between two brokers in some amount, as a fraction of an equal share.
func (g *growing) gap(amount func(*Held) int64) float64 {
	sums, total := make([]int64, len(g.holders)), int64(0)
	for n := range g.held {
		for _, id := range g.held[n].Replicas {
			sums[id-1] += amount(&g.held[n])
			total += amount(&g.held[n])
		}
	}
	return float64(slices.Max(sums)-slices.Min(sums)) * float64(len(sums)) / float64(total)
}

// eachGrowing runs a test on clusters with a topic of equal partitions beside a topic of empty ones.
func eachGrowing(t *testing.T, test func(g *growing, empty, large []int)) {
	for seed := range uint64(150) {
		g := newGrowing(t, seed)
		empty := g.topic(g.old*g.rand.IntN(20), 0)
		test(g, empty, g.topic(g.old*(2+g.rand.IntN(12)), 10<<20))
	}
}

func TestNewBrokersGetTheirShareOfLargeAndOfEmptyPartitions(t *testing.T) {
	eachGrowing(t, func(g *growing, empty, large []int) {
		before := slices.Clone(g.held)
		g.join(nil)
		g.wantEven("the large topic", large, 1, even)
		g.wantEven("all topics", slices.Concat(empty, large), 2, uneven)
		for _, n := range large {
			for _, id := range g.held[n].Replicas {
				if int(id) <= g.old && !slices.Contains(before[n].Replicas, id) {
					t.Fatalf("seed %d: partition %d was copied from one old broker to another", g.seed, n)
				}
			}
		}
		if again := g.round(nil); again > 0 {
			t.Fatalf("seed %d: a second round makes %d moves", g.seed, again)
		}
	})
}

// Internal topics stay where they are for some minutes after a broker has left.
func TestLargePartitionsDoNotStandInForEmptyOnesThatCannotMove(t *testing.T) {
	eachGrowing(t, func(g *growing, empty, large []int) {
		g.join(func(_, n int, h *Held) { h.Fixed = n < len(empty) })
		g.wantEven("the large topic", large, 1, even)
		g.round(nil)
		g.wantEven("the large topic", large, 1, even)
		g.wantEven("all topics", slices.Concat(empty, large), 2, uneven)
	})
}

// After a burst of writes the reported rates decay, each at its own pace, and a new leader reports none.
func TestLowWriteRatesDoNotUnbalanceData(t *testing.T) {
	eachGrowing(t, func(g *growing, _, large []int) {
		g.join(func(_, _ int, h *Held) {
			if h.Size > 0 && g.rand.IntN(3) > 0 {
				h.Rate = g.rand.Int64N(40 << 10)
			}
		})
		g.wantEven("the large topic", large, 1, even)
	})
}

func TestSizesThatAreReportedLate(t *testing.T) {
	eachGrowing(t, func(g *growing, _, large []int) {
		delays := g.rand.Perm(len(g.held))
		g.join(func(step, n int, h *Held) {
			if step < delays[n]%4 {
				h.Size = 0
			}
		})
		g.round(nil)
		g.wantEven("the large topic", large, 1, uneven)
	})
}

// A topic whose size is unknown looks like the empty one next to it. It still gives about its share.
func TestEveryTopicGivesItsShareWhenSizesAreUnknown(t *testing.T) {
	for _, unknown := range []int{1, 3} { // every partition, every third
		eachGrowing(t, func(g *growing, _, large []int) {
			g.join(func(_, n int, h *Held) {
				if n%unknown == 0 {
					h.Size = 0
				}
			})
			counts, got := g.counts(large), 0
			for _, count := range counts[g.old:] {
				got += count
			}
			share := float64(len(large)*g.factor*(len(counts)-g.old)) / float64(len(counts))
			if math.Abs(float64(got)-share) > max(4, uneven*share) {
				t.Fatalf("seed %d: the brokers hold %v replicas; the new ones' share is %.1f", g.seed, counts, share)
			}
		})
	}
}

func TestReplicasBytesAndRatesAreEachEvenedOut(t *testing.T) {
	eachGrowing(t, func(g *growing, _, large []int) {
		for _, n := range append(large, g.topic(20*g.old, 0)...) {
			g.held[n].Size = int64(math.Exp2(26 + 4*g.rand.Float64()))
			g.held[n].Rate = int64(math.Exp2(20 + 4*g.rand.Float64()))
		}
		g.round(nil)
		g.join(nil)
		replicas := g.gap(func(*Held) int64 { return 1 })
		bytes, rate := g.gap(func(h *Held) int64 { return h.Size }), g.gap(func(h *Held) int64 { return h.Rate })
		if max(replicas, bytes, rate) > uneven {
			t.Fatalf("seed %d: gaps of %.2f in replicas, %.2f in bytes and %.2f in rate", g.seed, replicas, bytes, rate)
		}
	})
}

// round checks this. The rates here are high, and change completely with every step.
func TestNoReplicaMovesTwiceWhateverIsReported(t *testing.T) {
	eachGrowing(t, func(g *growing, _, _ []int) {
		if g.join(func(_, _ int, h *Held) { h.Rate = g.rand.Int64N(1 << 30) }) == 0 {
			t.Fatalf("seed %d: nothing moved", g.seed)
		}
	})
}

// One partition has most of the bytes, so the brokers can never be even. That must not take away the
// tolerance for small differences among the others.
func TestAGapThatCannotBeClosedStartsNothing(t *testing.T) {
	var holders []Holder
	held := []Held{{Replicas: []protocol.BrokerID{1}, Size: 1 << 40}}
	for n, count := range []int{19, 22, 18} {
		id := protocol.BrokerID(n + 1)
		holders = append(holders, Holder{Broker: Broker{ID: id}, Free: -1})
		held = append(held, slices.Repeat([]Held{{Replicas: []protocol.BrokerID{id}}}, count)...)
	}
	if moves := Balance(holders, held, false, 10); len(moves) > 0 {
		t.Errorf("balancing starts with %+v", moves)
	}
	if moves := Balance(holders, held, true, 10); len(moves) == 0 {
		t.Error("a round in progress leaves 22 and 18 replicas as they are")
	}
}
