package deadletter

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

// Metrics count the dead letters of the share partitions that this broker leads.
type Metrics struct {
	written, omitted, failures, cycles prometheus.Counter
	failing                            prometheus.Gauge
}

// NewMetrics returns the metrics, and registers them unless r is nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	return &Metrics{
		written: metric.Counter(r, "ottla_queue_dead_lettered_records_total",
			"Dead letters that this broker has written."),
		omitted: metric.Counter(r, "ottla_queue_dead_letter_copies_omitted_total",
			"Dead letters written without their copy, because the record was gone, too large or undecodable."),
		failures: metric.Counter(r, "ottla_queue_dead_letter_write_failures_total",
			"Attempts to write dead letters that failed. Each is retried."),
		cycles: metric.Counter(r, "ottla_queue_dead_letter_cycles_total",
			"Records that stayed in a dead-letter topic, because their next one had held them before."),
		failing: metric.Gauge(r, "ottla_queue_dead_letters_failing",
			"Share partitions whose dead letters cannot be written. The broker's log gives the reason."),
	}
}
