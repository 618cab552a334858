package report

import "math"

// Histogram counts durations. Bucket i holds those up to 50 µs × 2.5^i, and the last of the
// bucketCount buckets all that are longer. Empty buckets at the end are left out.
type Histogram []int64

const (
	bucketCount  = 17
	firstBound   = 50e-6 // seconds
	bucketFactor = 2.5
)

func upperBound(bucket int) float64 { return firstBound * math.Pow(bucketFactor, float64(bucket)) }

// Add counts n durations of the given length, and returns the histogram.
func (h Histogram) Add(seconds float64, n int64) Histogram {
	const rounding = 1 + 1e-9 // a bucket's own bound belongs to it, however that was computed
	bucket := 0
	for bound := firstBound * rounding; seconds > bound && bucket < bucketCount-1; bound *= bucketFactor {
		bucket++
	}
	return h.addTo(bucket, n)
}

func (h Histogram) addTo(bucket int, n int64) Histogram {
	if n == 0 {
		return h
	}
	if missing := bucket + 1 - len(h); missing > 0 {
		h = append(h, make(Histogram, missing)...)
	}
	h[bucket] += n
	return h
}

// since returns what h has counted after it was earlier.
func (h Histogram) since(earlier Histogram) (d Histogram) {
	for bucket := len(h) - 1; bucket >= 0; bucket-- { // from the end, so that d is allocated once
		n := h[bucket]
		if bucket < len(earlier) {
			n -= earlier[bucket]
		}
		d = d.addTo(bucket, n)
	}
	return d
}

// weights is a sum of histograms, or of parts of them.
type weights [bucketCount]float64

func (w *weights) add(h Histogram, share float64) {
	for bucket, n := range h {
		w[min(bucket, bucketCount-1)] += float64(n) * share
	}
}

func (w *weights) latency() Latency {
	total := 0.0
	for _, n := range w {
		total += n
	}
	if total <= 0 {
		return Latency{}
	}
	return Latency{
		Count: max(1, int64(math.Round(total))), MedianSeconds: w.valueAt(total * 0.5), P99Seconds: w.valueAt(total * 0.99),
	}
}

// valueAt interpolates linearly within the bucket that holds the rank, as Prometheus does.
func (w *weights) valueAt(rank float64) float64 {
	lower := 0.0
	for bucket, n := range w[:bucketCount-1] {
		upper := upperBound(bucket)
		if n > 0 && rank <= n {
			return lower + (upper-lower)*rank/n
		}
		rank, lower = rank-n, upper
	}
	return lower
}
