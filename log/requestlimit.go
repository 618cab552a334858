package log

import "time"

const (
	// slowRequest is the excess of a disk with fewer than about 1,000 IOPS.
	slowRequest = 500 * time.Microsecond
	// Fewer files than leastSampledFiles fit into a volume's burst, and say nothing about its limit.
	leastSampledFiles = 24
	// After slowSamples, the disk counts as short of requests for requestHold. A further one renews that.
	slowSamples, requestHold = 3, time.Minute
)

// writeSample describes the writes of a flush to its logs' own files.
type writeSample struct {
	files, bytes int64
	took         time.Duration // from when the disk had all of them, so it includes little CPU time
}

// excess is the time for each file that a bandwidth, in bytes a second, does not explain.
func (w writeSample) excess(bandwidth float64) time.Duration {
	transfer := time.Duration(float64(w.bytes) / bandwidth * float64(time.Second))
	return (w.took - transfer) / time.Duration(w.files)
}

// requestLimit finds out whether a disk allows so few requests that a write to each log's own file costs more than
// writing the records twice in large requests. It has no I/O and no clock.
type requestLimit struct {
	slow     int // samples since the last one without any excess
	lastSlow writeSample
	until    time.Duration
}

func (r *requestLimit) observe(w writeSample, bandwidth float64, now time.Duration) {
	if w.files < leastSampledFiles {
		return
	}
	switch excess := w.excess(bandwidth); {
	case excess <= 0:
		r.slow = 0
	case excess >= slowRequest:
		r.slow++
		if r.slow >= slowSamples {
			r.lastSlow, r.until = w, now+requestHold
		}
	}
}

// isShort reports whether requests are short. That ends early if the bandwidth turns out to explain the slow writes.
func (r *requestLimit) isShort(bandwidth float64, now time.Duration) bool {
	return now < r.until && r.lastSlow.excess(bandwidth) >= slowRequest/4
}
