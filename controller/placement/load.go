package placement

import "math"

// load is the load of a replica or a broker, in three separate dimensions. The unit of each is an
// equal share: what every broker would have if that dimension were spread perfectly.
//
// The dimensions are never added up. In a sum, a broker with most of the bytes and few replicas would
// look the same as one with a fair share of both.
type load struct{ replicas, bytes, rate float64 }

// minShare is the smallest amount that counts as an equal share, in replicas, bytes and bytes per
// second. Without it, the trickle of writes in an idle cluster would weigh as much as all its data.
var minShare = load{replicas: 1, bytes: 1 << 20, rate: 4 << 20}

func (l load) plus(m load) load {
	return load{l.replicas + m.replicas, l.bytes + m.bytes, l.rate + m.rate}
}

func (l load) minus(m load) load {
	return load{l.replicas - m.replicas, l.bytes - m.bytes, l.rate - m.rate}
}

func (l load) times(k float64) load { return load{k * l.replicas, k * l.bytes, k * l.rate} }

func (l load) per(m load) load {
	return load{l.replicas / m.replicas, l.bytes / m.bytes, l.rate / m.rate}
}

func (l load) atLeast(m load) load {
	return load{max(l.replicas, m.replicas), max(l.bytes, m.bytes), max(l.rate, m.rate)}
}

func (l load) atMost(m load) load {
	return load{min(l.replicas, m.replicas), min(l.bytes, m.bytes), min(l.rate, m.rate)}
}

func (l load) dot(m load) float64 { return l.replicas*m.replicas + l.bytes*m.bytes + l.rate*m.rate }
func (l load) length() float64    { return math.Sqrt(l.dot(l)) }

// excessOver is how much more l is than m, counting only the dimensions in which it is more.
func (l load) excessOver(m load) float64 { return l.minus(m).atLeast(load{}).length() }

// amounts is what one replica counts, in replicas, bytes and bytes per second.
func (h *Held) amounts() load {
	return load{replicas: 1, bytes: float64(h.Size), rate: float64(h.Rate)}
}

// weigh returns the amounts of an equal share among that many brokers, and their mean load.
// The mean is 1 in each dimension that reaches minShare.
func weigh(held []Held, brokers int) (share, mean load) {
	var total load
	for n := range held {
		total = total.plus(held[n].amounts().times(float64(len(held[n].Replicas))))
	}
	perBroker := total.times(1 / float64(max(1, brokers)))
	share = perBroker.atLeast(minShare)
	return share, perBroker.per(share)
}

// narrows returns the width of the gap between two brokers that moving a replica of load w would
// narrow: the projection of gap onto w. It returns 0 if the move is not worthwhile.
func narrows(w, gap load, tolerance float64) float64 {
	// The move takes 2×length off the width, which must end up narrower and not merely reversed.
	length := w.length()
	width := w.dot(gap) / length
	if width <= tolerance || width-length <= tolerance/2 {
		return 0
	}
	// The replica count alone must not make the data uneven. The small partitions that should even out the
	// count may be unable to move for a while, and the large one would have to move back afterwards.
	data := load{bytes: w.bytes, rate: w.rate}
	if length := data.length(); length > 0 {
		if width := data.dot(gap) / length; width-length <= tolerance/2 && 2*length-width > even {
			return 0
		}
	}
	return width
}

// reason returns the dimension that moving a replica of load w across gap evens out most.
func reason(w, gap load) func(load) float64 {
	replicas, bytes, rate := w.replicas*gap.replicas, w.bytes*gap.bytes, w.rate*gap.rate
	switch {
	case rate > max(0, replicas, bytes):
		return func(l load) float64 { return l.rate }
	case bytes > max(0, replicas):
		return func(l load) float64 { return l.bytes }
	}
	return func(l load) float64 { return l.replicas }
}
