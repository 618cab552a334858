package validation

import "github.com/prometheus/client_golang/prometheus"

// Metrics of a broker's record checks.
type Metrics struct {
	invalid, unchecked, lookups prometheus.Counter
}

// NewMetrics makes the metrics and registers them; with a nil registerer they are only counted.
func NewMetrics(r prometheus.Registerer) *Metrics {
	refused := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "ottla_schema_validation_refused_batches_total",
		Help: "Batches that a topic's schema checks refused: invalid ones, and unchecked ones, which producers retry.",
	}, []string{"reason"})
	m := &Metrics{
		invalid: refused.WithLabelValues("invalid"), unchecked: refused.WithLabelValues("unchecked"),
		lookups: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "ottla_schema_validation_lookups_total",
			Help: "Schema ids that this broker has looked up in the schema registry to check records.",
		}),
	}
	if r != nil {
		r.MustRegister(refused, m.lookups)
	}
	return m
}
