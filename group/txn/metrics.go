package txn

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/group/runtime"
)

// Metrics of the coordinators of transactions on this broker.
type Metrics struct {
	*runtime.Metrics
	timedOut, markers, failures, orphans prometheus.Counter
}

// NewMetrics makes the metrics and registers them; with a nil registerer they are only counted.
func NewMetrics(r prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &Metrics{
		Metrics: runtime.NewMetrics(r, Topic),
		timedOut: counter("ottla_transactions_timed_out_total",
			"Transactions aborted because they exceeded their transaction.timeout.ms."),
		markers: counter("ottla_transaction_markers_total",
			"Commit and abort markers written for this coordinator, one per partition of a transaction."),
		failures: counter("ottla_transaction_marker_failures_total",
			"Transaction marker writes that failed and are retried."),
		orphans: counter("ottla_transactions_orphaned_total",
			"Hanging transactions that this broker aborted because no coordinator knew their producer."),
	}
	if r != nil {
		r.MustRegister(m.timedOut, m.markers, m.failures, m.orphans)
	}
	return m
}

// OrphanAborted counts a transaction that had no coordinator any more.
func (m *Metrics) OrphanAborted() { m.orphans.Inc() }

// RegisterMemoryMetrics adds the metrics of Options.MaxBytes to r, if there is such a limit.
func (c *Coordinator) RegisterMemoryMetrics(r prometheus.Registerer) {
	if c.budget != nil {
		c.budget.Register(r)
	}
}
