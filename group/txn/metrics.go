package txn

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/group/runtime"
	"ottla/internal/base/async"
	"ottla/internal/base/metric"
	"ottla/protocol"
)

// Metrics of the coordinators of transactions on this broker.
type Metrics struct {
	*runtime.Metrics
	timedOut, markers, failures, orphans prometheus.Counter
}

// NewMetrics makes the metrics and registers them; with a nil registerer they are only counted.
func NewMetrics(r prometheus.Registerer) *Metrics {
	return &Metrics{
		Metrics: runtime.NewMetrics(r, Topic),
		timedOut: metric.Counter(r, "ottla_transactions_timed_out_total",
			"Transactions aborted because they exceeded their transaction.timeout.ms."),
		markers: metric.Counter(r, "ottla_transaction_markers_total",
			"Commit and abort markers written for this coordinator, one per partition of a transaction."),
		failures: metric.Counter(r, "ottla_transaction_marker_failures_total",
			"Transaction marker writes that failed and are retried."),
		orphans: metric.Counter(r, "ottla_transactions_orphaned_total",
			"Hanging transactions that this broker aborted because no coordinator knew their producer."),
	}
}

// orphanAborted counts a transaction that had no coordinator any more.
func (m *Metrics) orphanAborted() { m.orphans.Inc() }

// RegisterMemoryMetrics adds the metrics of Options.MaxBytes to r, if there is such a limit.
func (c *Coordinator) RegisterMemoryMetrics(r prometheus.Registerer) {
	if c.budget != nil {
		c.budget.Register(r)
	}
}

var oldestOpen = prometheus.NewDesc("ottla_transaction_oldest_open_seconds",
	"Age of this coordinator's oldest transaction that is open or still lacks markers, or 0 if there is none. "+
		"Left out while the coordinator cannot read all its partitions.",
	nil, nil)

// ageTimeout bounds how long a busy coordinator can delay a scrape.
const ageTimeout = 2 * time.Second

// ageCollector reads the unfinished transactions at each scrape.
type ageCollector struct{ shards shards }

// RegisterAgeMetric adds the age of the oldest open transaction to r.
func (c *Coordinator) RegisterAgeMetric(r prometheus.Registerer) {
	r.MustRegister(ageCollector{c.shards})
}

func (ageCollector) Describe(to chan<- *prometheus.Desc) { to <- oldestOpen }

func (c ageCollector) Collect(to chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), ageTimeout)
	defer cancel()
	var oldest time.Duration
	read := func(_ int32, s *Shard, _ protocol.Offset, now time.Time) { oldest = max(oldest, s.oldestAge(now)) }
	if err := async.AwaitError(ctx, func(done func(error)) { c.shards.ReadAll(read, done) }); err != nil {
		return // the age is unknown, and an invalid metric would fail the whole scrape
	}
	to <- prometheus.MustNewConstMetric(oldestOpen, prometheus.GaugeValue, oldest.Seconds())
}

// oldestAge includes the transactions that wait for markers, because they still hold back the last stable offset.
func (s *Shard) oldestAge(now time.Time) (oldest time.Duration) {
	include := func(id string) {
		if t, _ := s.all.Get(id); t != nil && (t.open() || t.ending()) {
			oldest = max(oldest, now.Sub(time.UnixMilli(t.startMs)))
		}
	}
	for id := range s.open.All() {
		include(id)
	}
	for id := range s.endings {
		include(id)
	}
	return oldest
}
