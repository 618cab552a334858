package fitness

import (
	"cmp"
	"slices"
	"time"
)

// SlowLimit returns the latency from which the resource that a cause blames is slow, whatever its peers measure. It
// is 0 for a broken link, which has no latency.
func (c Cause) SlowLimit() time.Duration {
	switch c {
	case DiskSlow, DiskStalled, CPUStarved:
		return Slow
	case NetworkSlow:
		return slowLink
	}
	return 0
}

// measureOf returns the latency of the resource that a mark blames: the CPU, the slowest disk that it covers, or the
// link that half of the others are no quicker than.
func (r *Report) measureOf(mark *Mark) (l Latency) {
	switch {
	case mark.Cause == CPUStarved:
		return r.CPU.Latency
	case mark.Cause == NetworkSlow && len(r.Links) > 0:
		byLatency := func(a, b Link) int { return cmp.Compare(a.Typical, b.Typical) }
		return slices.SortedFunc(slices.Values(r.Links), byLatency)[(len(r.Links)-1)/2].Latency
	case mark.Cause == DiskSlow || mark.Cause == DiskStalled:
		for _, d := range r.Disks {
			if mark.Covers(d.Directory) && d.Typical >= l.Typical {
				l = d.Latency
			}
		}
	}
	return l
}

// isStillSlow judges a marked broker by its own measure alone. It also stops standing out when its peers become slow.
func (m *member) isStillSlow() bool {
	own, limit := m.report.measureOf(m.Mark), m.Mark.Cause.SlowLimit()
	if m.Mark.Burden() == Slows {
		return own.Typical >= limit
	}
	// One quick sample ends a stall, and a few slow ones do not end a recovery.
	return limit > 0 && min(own.Sustained, own.Latest) >= limit
}

// remeasured returns the broker's mark with the present figures.
func (m *member) remeasured(members []*member) *Mark {
	var peers []time.Duration
	for _, peer := range members {
		if peer != m {
			peers = append(peers, peer.report.measureOf(&Mark{Cause: m.Mark.Cause}).Typical)
		}
	}
	next, own := *m.Mark, m.report.measureOf(m.Mark)
	next.Latency, next.PeerLatency, next.Recovering = own.Typical, median(peers), false
	if next.Cause == DiskStalled && own.Latest < stalled {
		next.Cause = DiskSlow
	}
	return &next
}
