package log

import "time"

const (
	// slowRequest is the excess of a disk with fewer than about 1,000 IOPS.
	slowRequest = 500 * time.Microsecond
	// Fewer files than leastSampledFiles fit into a volume's burst, and say nothing about its limit.
	leastSampledFiles = 24
	// A disk is short of requests after slowSamples that are at most slowSampleGap apart.
	slowSamples, slowSampleGap = 3, 5 * time.Second
	// That holds for longestHold, or until the disk has been congested for requestHold.
	requestHold = 30 * time.Second
)

// writeSample describes the writes of a flush to its logs' own files.
type writeSample struct {
	files, bytes int64
	took         time.Duration // from the page cache to the disk, which takes little CPU time
}

// excess is the time for each file that an estimated bandwidth, in bytes a second, does not explain.
func (w writeSample) excess(bandwidth float64) time.Duration {
	transfer := time.Duration(limitMargin * float64(w.bytes) / bandwidth * float64(time.Second))
	return (w.took - transfer) / time.Duration(w.files)
}

// requestLimit finds out whether a disk allows so few requests that a write to each log's own file costs more than
// writing the records twice in large requests. It has no I/O and no clock.
type requestLimit struct {
	slow     int // samples in a row
	lastSlow time.Duration

	evidence  writeSample // the sample that has begun the hold
	until     time.Duration
	congested time.Duration // since the hold began
}

func (r *requestLimit) observe(w writeSample, bandwidth float64, now time.Duration) {
	if w.files < leastSampledFiles || w.bytes > w.files*leastPiece {
		return
	}
	excess := w.excess(bandwidth)
	if excess < slowRequest/2 || now-r.lastSlow > slowSampleGap {
		r.slow = 0
	}
	if excess >= slowRequest {
		r.slow++
		r.lastSlow = now
	}
	if r.slow == slowSamples {
		*r = requestLimit{evidence: w, until: now + longestHold}
	}
}

// isShort reports whether requests are short. They are not while a lower bandwidth explains the slow writes.
func (r *requestLimit) isShort(bandwidth float64, now time.Duration) bool {
	return now < r.until && r.congested < requestHold && r.evidence.excess(bandwidth) > 0
}
