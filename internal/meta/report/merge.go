package report

import (
	"slices"
	"time"
)

// Point is the cluster's activity during the Step that ends at Time.
type Point struct {
	Time time.Time `json:"time"` // by the reader's clock
	// Nodes is how many nodes have contributed. A node's samples end with its process, so the points
	// from before a restart lack its share.
	Nodes int `json:"nodes"`

	// Per second.
	BytesIn    float64 `json:"bytes_in"`
	BytesOut   float64 `json:"bytes_out"`
	RecordsIn  float64 `json:"records_in"`
	RecordsOut float64 `json:"records_out"`

	Produce Latency `json:"produce"` // of Produce requests; draw a gap where Count is 0
	Fsync   Latency `json:"fsync"`
	// Lag is the lag in records of all consumer groups, or UnknownLag if a node could not measure its part.
	Lag int64 `json:"lag"`
}

// Timeline is a node's samples, and when its uptime was 0 by the reader's clock.
type Timeline struct {
	Started time.Time
	Samples []Sample
}

// Merge returns the history of the Span before now, oldest first, from the first point that any node
// has a sample for. Points end at multiples of Step, so they keep their values from one call to the
// next. The exception is the last point, which ends now and overlaps the one before it.
func Merge(nodes []Timeline, now time.Time) []Point {
	var points []Point
	rest := slices.Clone(nodes)
	for end := now.Add(-Span).Truncate(Step).Add(Step); ; end = end.Add(Step) {
		last := !end.Before(now)
		if last {
			end = now
		}
		if p := mergeStep(rest, end); p.Nodes > 0 {
			points = append(points, p)
		}
		if last {
			return points
		}
	}
}

// mergeStep sums the Step before end. It drops from nodes the samples that ended before that.
func mergeStep(nodes []Timeline, end time.Time) Point {
	p := Point{Time: end}
	var produce, fsync weights
	for i := range nodes {
		n := &nodes[i]
		to := end.Sub(n.Started).Milliseconds()
		from := to - Step.Milliseconds()
		for len(n.Samples) > 0 && n.Samples[0].ToMs < from {
			n.Samples = n.Samples[1:]
		}
		var newest *Sample
		for k := 0; k < len(n.Samples) && n.Samples[k].FromMs < to; k++ {
			s := &n.Samples[k]
			overlap := min(s.ToMs, to) - max(s.FromMs, from)
			if overlap <= 0 {
				continue
			}
			share := float64(overlap) / float64(s.ToMs-s.FromMs)
			p.addTraffic(s.Traffic, share/Step.Seconds())
			produce.add(s.Produce, share)
			fsync.add(s.Fsync, share)
			newest = s
		}
		if newest == nil {
			continue
		}
		p.Nodes++
		if p.Lag == UnknownLag || newest.Lag == UnknownLag {
			p.Lag = UnknownLag
		} else {
			p.Lag += newest.Lag
		}
	}
	p.Produce, p.Fsync = produce.latency(), fsync.latency()
	return p
}

func (p *Point) addTraffic(t Traffic, factor float64) {
	p.BytesIn += float64(t.BytesIn) * factor
	p.BytesOut += float64(t.BytesOut) * factor
	p.RecordsIn += float64(t.RecordsIn) * factor
	p.RecordsOut += float64(t.RecordsOut) * factor
}
