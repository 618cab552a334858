package validation

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

// Metrics of a broker's record checks.
type Metrics struct {
	invalid, unchecked, lookups prometheus.Counter
}

// NewMetrics makes the metrics and registers them; with a nil registerer they are only counted.
func NewMetrics(r prometheus.Registerer) *Metrics {
	refused := metric.CounterVec(r, "ottla_schema_validation_refused_batches_total",
		"Batches that a topic's schema checks refused: invalid ones, and unchecked ones, which producers retry.",
		"reason")
	return &Metrics{
		invalid: refused.WithLabelValues("invalid"), unchecked: refused.WithLabelValues("unchecked"),
		lookups: metric.Counter(r, "ottla_schema_validation_lookups_total",
			"Schema ids that this broker has looked up in the schema registry to check records."),
	}
}
