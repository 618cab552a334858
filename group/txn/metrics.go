package txn

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/group/runtime"
	"ottla/internal/base/metric"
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

// OrphanAborted counts a transaction that had no coordinator any more.
func (m *Metrics) OrphanAborted() { m.orphans.Inc() }

// RegisterMemoryMetrics adds the metrics of Options.MaxBytes to r, if there is such a limit.
func (c *Coordinator) RegisterMemoryMetrics(r prometheus.Registerer) {
	if c.budget != nil {
		c.budget.Register(r)
	}
}
