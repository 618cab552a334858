package placement

import (
	"cmp"
	"slices"

	"ottla/protocol"
)

// Holder is a broker that has replicas, or could.
type Holder struct {
	Broker // who is fenced gets nothing, and keeps what it has
	// Leaving says that all it has is to go elsewhere.
	Leaving bool
	// Idle says that it is to lead nothing.
	Idle bool
	// Free is the bytes left on its disks; negative: not known.
	Free int64
}

// Held is a partition with its replicas, the preferred leader first.
type Held struct {
	Replicas []protocol.BrokerID
	Size     int64 // bytes of one replica; 0: nothing, or not known
	Rate     int64 // bytes written to it a second; the same
	Fixed    bool  // it counts where it is, and stays
	Moving   bool  // it is on its way there, and goes elsewhere only if it has to
	// Arrived lists the replicas that this round of balancing has put where they are. They are not moved
	// for load again, whatever the reported loads do in the meantime.
	Arrived []protocol.BrokerID
}

// Move is a replica that changes its broker.
type Move struct {
	Partition int // of the list
	From, To  protocol.BrokerID
	// FromShare and ToShare are the loads of both brokers before the move, as fractions of an equal
	// share of whatever the move evens out most: replicas, bytes or write rate.
	FromShare, ToShare float64
}

// Balancing starts when a move would narrow a gap of more than uneven between two brokers, and goes on
// while one would narrow a gap of more than even. Both are fractions of an equal share. The range between
// them absorbs ordinary fluctuation.
const (
	uneven = 0.25
	even   = 0.10
)

// Balance returns at most that many replica moves, the most urgent first: off brokers that are leaving,
// or else off brokers with more than their share of replicas, bytes or write rate. begun says that
// balancing is already in progress.
//
// Every move for load lowers the sum of the squares of all brokers' loads, so balancing ends, and
// unchanged loads never make a move be undone. No such move reduces the number of a partition's racks.
func Balance(holders []Holder, held []Held, begun bool, most int) (moves []Move) {
	if most <= 0 {
		return nil
	}
	b := newBalance(holders, held)
	for len(moves) < most {
		m, ok := b.vacate()
		if !ok {
			break
		}
		moves = append(moves, m)
	}
	if len(moves) > 0 || !begun && !b.worthStarting() {
		return moves
	}
	for len(moves) < most {
		m, ok := b.level()
		if !ok {
			break
		}
		moves = append(moves, m)
	}
	return moves
}

// balance is one Balance at work. It names a broker by its position in holders.
type balance struct {
	holders []Holder // by id
	held    []Held
	share   load // the unit of all loads
	mean    load // of the holders that take replicas
	at      positions
	has     [][]int32 // see partitionsOf; nil until a move is searched for
	loads   []load    // of each holder
	racks   []int32   // the same
	moved   []bool    // partitions
	looks   int       // partitions that next has examined
}

func newBalance(holders []Holder, held []Held) *balance {
	b := &balance{
		holders: slices.Clone(holders), held: held,
		loads: make([]load, len(holders)), racks: make([]int32, len(holders)),
		moved: make([]bool, len(held)),
	}
	slices.SortFunc(b.holders, func(x, y Holder) int { return cmp.Compare(x.ID, y.ID) })
	b.at = positionsOf(b.holders)
	takers, racks := 0, map[string]int32{}
	for i, h := range b.holders {
		if _, known := racks[h.Rack]; !known {
			racks[h.Rack] = int32(len(racks))
		}
		if b.racks[i] = racks[h.Rack]; h.takes() {
			takers++
		}
	}
	b.share, b.mean = weigh(held, takers)
	for n := range held {
		w := b.weight(n)
		for _, id := range held[n].Replicas {
			if i := b.at.of(id); i >= 0 {
				b.loads[i] = b.loads[i].plus(w)
			}
		}
	}
	return b
}

// weight is the load of one replica of a partition.
func (b *balance) weight(n int) load { return b.held[n].amounts().per(b.share) }

// partitionsOf lists the partitions that a holder had before any move.
func (b *balance) partitionsOf(holder int) []int32 {
	if b.has != nil {
		return b.has[holder]
	}
	b.has = make([][]int32, len(b.holders))
	for i, l := range b.loads {
		b.has[i] = make([]int32, 0, int(l.replicas*b.share.replicas)+1)
	}
	for n := range b.held {
		for _, id := range b.held[n].Replicas {
			if i := b.at.of(id); i >= 0 {
				b.has[i] = append(b.has[i], int32(n))
			}
		}
	}
	return b.has[holder]
}

func (h *Holder) takes() bool { return !h.Fenced && !h.Leaving }

// vacate finds the next replica of a broker that leaves, and who has the least to do of those that can take it: in a rack that has none of the partition, if there is one.
func (b *balance) vacate() (m Move, ok bool) {
	for from := range b.holders {
		if !b.holders[from].Leaving {
			continue
		}
		for _, n := range b.partitionsOf(from) {
			if b.held[n].Fixed || b.moved[n] {
				continue
			}
			if to := b.taker(int(n), from); to >= 0 {
				return b.apply(int(n), from, to), true
			}
		}
	}
	return m, false
}

// taker is who takes a replica of a broker that leaves; -1 if nobody can.
func (b *balance) taker(n, from int) int {
	best, apart := -1, false
	for to := range b.holders {
		if !b.holders[to].takes() || !b.fits(n, to) {
			continue
		}
		alone := !b.inRack(n, from, b.racks[to])
		lighter := best >= 0 && b.weight(n).dot(b.loads[to]) < b.weight(n).dot(b.loads[best])
		if best < 0 || alone && !apart || alone == apart && lighter {
			best, apart = to, alone
		}
	}
	return best
}

// fits tells whether a broker can take a replica of a partition: it has none, and its disk is not nearly full then.
func (b *balance) fits(n, to int) bool {
	free := b.holders[to].Free
	return !slices.Contains(b.held[n].Replicas, b.holders[to].ID) && (free < 0 || b.held[n].Size <= free/2)
}

// inRack tells whether a partition has a replica in a rack besides that of one broker.
func (b *balance) inRack(n, besides int, rack int32) bool {
	for _, id := range b.held[n].Replicas {
		if i := b.at.of(id); i >= 0 && int(i) != besides && b.racks[i] == rack {
			return true
		}
	}
	return false
}

// worthStarting tells whether some move would narrow a wide gap. A gap that no move can narrow, such as
// that caused by one huge partition, does not count: it would keep balancing active for good.
func (b *balance) worthStarting() bool {
	if !b.isUneven() {
		return false
	}
	n, _, _ := b.next(uneven)
	b.looks = 0
	return n >= 0
}

// isUneven tells whether there may be a wide gap between two brokers. It looks at no partition.
func (b *balance) isUneven() bool {
	least, most := b.mean, load{}
	for i := range b.holders {
		if b.holders[i].takes() {
			least, most = least.atMost(b.loads[i]), most.atLeast(b.loads[i])
		}
	}
	return most.excessOver(least) > uneven
}

// mostLooks bounds the cost of a search for moves, in partitions examined: a few milliseconds.
const mostLooks = 1 << 20

// level makes the next move for load.
func (b *balance) level() (m Move, ok bool) {
	n, from, to := b.next(even)
	if n < 0 {
		return m, false
	}
	return b.apply(n, from, to), true
}

// next finds a move that narrows a gap of more than tolerance; n is -1 if there is none. The broker that
// lacks most is served first, by the broker with the largest surplus that has something suitable. So a
// new broker is filled directly, and no replica gets there by way of another broker.
func (b *balance) next(tolerance float64) (n, from, to int) {
	receivers := b.ranked(func(l load) float64 { return b.mean.excessOver(l) })
	givers := b.ranked(func(l load) float64 { return l.excessOver(b.mean) })
	type route struct{ from, rack int32 }
	barred := map[route]bool{} // no replica of that broker may go to that rack
	for _, to := range receivers {
		for _, from := range givers {
			if b.looks > mostLooks {
				return -1, 0, 0
			}
			r := route{int32(from), b.racks[to]}
			if b.loads[from].excessOver(b.loads[to]) <= tolerance || barred[r] {
				continue
			}
			n, open := b.between(from, to, tolerance)
			if n >= 0 {
				return n, from, to
			}
			barred[r] = !open
		}
	}
	return -1, 0, 0
}

// ranked lists the holders that take part in balancing, by descending key of their load.
func (b *balance) ranked(key func(load) float64) (list []int) {
	keys := make([]float64, len(b.holders))
	for i := range b.holders {
		if b.holders[i].takes() {
			list, keys[i] = append(list, i), key(b.loads[i])
		}
	}
	slices.SortStableFunc(list, func(x, y int) int { return cmp.Compare(keys[y], keys[x]) })
	return list
}

// between chooses the partition to move from one broker to another, or -1. It prefers the one whose mix
// of count, bytes and rate is most like the gap between the brokers, so that all three close together.
// open tells whether any partition could go to that rack.
func (b *balance) between(from, to int, tolerance float64) (best int, open bool) {
	best, widest := -1, 0.0
	gap, rack := b.loads[from].minus(b.loads[to]), b.racks[to]
	for _, n := range b.partitionsOf(from) {
		b.looks++
		p := &b.held[n]
		if p.Fixed || p.Moving || b.moved[n] || slices.Contains(p.Arrived, b.holders[from].ID) {
			continue
		}
		// No partition gets into fewer racks: the new one has none of it, or the old one has another replica.
		if rack != b.racks[from] && b.inRack(int(n), from, rack) && !b.inRack(int(n), from, b.racks[from]) {
			continue
		}
		open = true
		width := narrows(b.weight(int(n)), gap, tolerance)
		if (width > widest || width == widest && best >= 0 && scatter(int(n)) < scatter(best)) && b.fits(int(n), to) {
			best, widest = int(n), width
		}
	}
	return best, open
}

// scatter orders partitions that look alike (Fibonacci hashing). The first k in this order are spread
// evenly over the list, in which a topic's partitions are adjacent. So every topic gives its share, also
// while its sizes are unknown or it is still empty.
func scatter(n int) uint32 { return uint32(n) * 2654435769 }

// apply records a move, so that later ones take it into account. Each partition moves once per Balance.
func (b *balance) apply(n, from, to int) Move {
	w := b.weight(n)
	amount := reason(w, b.loads[from].minus(b.loads[to]))
	m := Move{
		Partition: n, From: b.holders[from].ID, To: b.holders[to].ID,
		FromShare: amount(b.loads[from]) / amount(b.mean), ToShare: amount(b.loads[to]) / amount(b.mean),
	}
	b.moved[n] = true
	b.loads[from], b.loads[to] = b.loads[from].minus(w), b.loads[to].plus(w)
	if h := &b.holders[to]; h.Free >= 0 {
		h.Free -= b.held[n].Size
	}
	return m
}

// Of is a partition's replicas after the move: the new one is in the place of the old one.
func (m Move) Of(replicas []protocol.BrokerID) []protocol.BrokerID {
	out := slices.Clone(replicas)
	out[slices.Index(out, m.From)] = m.To
	return out
}
