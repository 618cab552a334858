package report

import (
	"slices"
	"time"
)

const (
	// Step is the time between two samples of a node, and between two points of a history.
	Step = 10 * time.Second
	// Span is how far back a history goes.
	Span = time.Hour

	ringSize = int(Span/Step) + 1 // one more, because nodes do not sample in step with each other
)

// Totals are a node's counters since its start, and its current lag.
type Totals struct {
	Uptime time.Duration
	Traffic
	Produce, Fsync Histogram
	Lag            int64
}

// Ring keeps a node's samples of the last Span. The zero value is ready. It is not safe for
// concurrent use.
type Ring struct {
	samples []Sample
	oldest  int // index in samples
	last    Totals
}

// Record adds the sample of what has happened since the previous call, or since the node's start.
func (r *Ring) Record(now Totals) {
	s := r.sinceLast(now)
	r.last = now
	if len(r.samples) < ringSize {
		r.samples = append(r.samples, s)
		return
	}
	r.samples[r.oldest] = s
	r.oldest = (r.oldest + 1) % ringSize
}

func (r *Ring) sinceLast(now Totals) Sample {
	was := &r.last
	return Sample{
		FromMs: was.Uptime.Milliseconds(), ToMs: now.Uptime.Milliseconds(),
		Traffic: Traffic{
			BytesIn: now.BytesIn - was.BytesIn, BytesOut: now.BytesOut - was.BytesOut,
			RecordsIn: now.RecordsIn - was.RecordsIn, RecordsOut: now.RecordsOut - was.RecordsOut,
		},
		Produce: now.Produce.since(was.Produce), Fsync: now.Fsync.since(was.Fsync), Lag: now.Lag,
	}
}

// Samples returns the recorded samples, oldest first, and then a shorter one that ends now.
func (r *Ring) Samples(now Totals) []Sample {
	return slices.Concat(r.samples[r.oldest:], r.samples[:r.oldest], []Sample{r.sinceLast(now)})
}

// FsyncLatency summarizes the fsyncs of all samples.
func FsyncLatency(samples []Sample) Latency {
	var w weights
	for i := range samples {
		w.add(samples[i].Fsync, 1)
	}
	return w.latency()
}
