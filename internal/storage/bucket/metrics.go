package bucket

import (
	"maps"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Outcome says how a request ended.
type Outcome string

// The outcomes of a request.
const (
	Succeeded Outcome = "ok"
	NotFound  Outcome = "not_found" // ErrNotFound or ErrShort: the store itself works
	Failed    Outcome = "error"
	TimedOut  Outcome = "timeout"
	Canceled  Outcome = "canceled" // given up for a reason that says nothing about the store
)

var (
	allOps      = []Op{OpPut, OpGet, OpList, OpDelete}
	allOutcomes = []Outcome{Succeeded, NotFound, Failed, TimedOut, Canceled}
)

// failureMemory is how long an operation's failure outweighs the successes of other operations. A store
// that is full or read-only fails only writes, and writers retry more often than this.
const failureMemory = 2 * time.Minute

// Stats describes the requests of this process.
type Stats struct {
	// Since is when counting began.
	Since time.Time
	// Requests counts as a store bills: each retry, each page of a list, each bulk delete.
	Requests                map[Op]map[Outcome]int64
	BytesWritten, BytesRead int64
	// LastError is that of the latest call that failed after its retries. It stays after a recovery.
	LastError error
	// LastSubject is the key or prefix of that call, or empty.
	LastSubject string
	// FailingSince is zero while the store works.
	FailingSince time.Time
}

// Total returns the number of requests of an operation, whatever their outcome.
func (s Stats) Total(op Op) (n int64) {
	for _, count := range s.Requests[op] {
		n += count
	}
	return n
}

// Metrics counts the requests of a bucket, and remembers its failures.
type Metrics struct {
	mu      sync.Mutex
	stats   Stats // without FailingSince
	failing map[Op]failure
}

type failure struct{ first, last time.Time }

// NewMetrics makes the metrics and registers them, unless r is nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{stats: Stats{Since: time.Now(), Requests: map[Op]map[Outcome]int64{}}, failing: map[Op]failure{}}
	for _, op := range allOps {
		m.stats.Requests[op] = map[Outcome]int64{}
	}
	if r != nil {
		r.MustRegister(collector{m})
	}
	return m
}

// Stats returns a copy of the current figures.
func (m *Metrics) Stats() Stats {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.stats
	s.Requests = map[Op]map[Outcome]int64{}
	for op, counts := range m.stats.Requests {
		s.Requests[op] = maps.Clone(counts)
	}
	for _, f := range m.failing {
		if s.FailingSince.IsZero() || f.first.Before(s.FailingSince) {
			s.FailingSince = f.first
		}
	}
	return s
}

// count records one request.
func (m *Metrics) count(op Op, outcome Outcome, size int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stats.Requests[op][outcome]++
	switch {
	case outcome == Succeeded && op == OpPut:
		m.stats.BytesWritten += size
	case outcome == Succeeded && op == OpGet:
		m.stats.BytesRead += size
	}
}

// finish records the result of a call, after its retries.
func (m *Metrics) finish(op Op, subject string, outcome Outcome, err error) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	switch outcome {
	case Succeeded, NotFound:
		maps.DeleteFunc(m.failing, func(failed Op, f failure) bool {
			return failed == op || now.Sub(f.last) > failureMemory
		})
	case Failed, TimedOut:
		f, found := m.failing[op]
		if !found {
			f.first = now
		}
		m.failing[op] = failure{f.first, now}
		m.stats.LastError, m.stats.LastSubject = err, subject
	}
}

var (
	requestsDesc = prometheus.NewDesc("ottla_storage_requests_total",
		"Requests to the object store, including retries and each page of a list.",
		[]string{"operation", "outcome"}, nil)
	writtenDesc = prometheus.NewDesc("ottla_storage_written_bytes_total",
		"Bytes written to the object store.", nil, nil)
	readDesc    = prometheus.NewDesc("ottla_storage_read_bytes_total", "Bytes read from the object store.", nil, nil)
	failingDesc = prometheus.NewDesc("ottla_storage_failing_seconds",
		"How long requests to the object store have been failing, or 0 while it works.", nil, nil)
)

type collector struct{ metrics *Metrics }

// Describe implements prometheus.Collector.
func (c collector) Describe(descs chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, descs) }

// Collect implements prometheus.Collector.
func (c collector) Collect(metrics chan<- prometheus.Metric) {
	s := c.metrics.Stats()
	counter := func(d *prometheus.Desc, value int64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value), labels...)
	}
	for _, op := range allOps {
		for _, outcome := range allOutcomes {
			counter(requestsDesc, s.Requests[op][outcome], string(op), string(outcome))
		}
	}
	counter(writtenDesc, s.BytesWritten)
	counter(readDesc, s.BytesRead)
	var failing time.Duration
	if !s.FailingSince.IsZero() {
		failing = time.Since(s.FailingSince)
	}
	metrics <- prometheus.MustNewConstMetric(failingDesc, prometheus.GaugeValue, failing.Seconds())
}
