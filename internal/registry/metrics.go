package registry

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/registry/store"
)

// Metrics count the requests of a node's clients, and show the coordinator's size.
type Metrics struct{ ok, refused, failed prometheus.Counter }

// newMetrics registers the metrics.
func newMetrics(r prometheus.Registerer, size func() store.Size) *Metrics {
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "ottla_registry_requests_total",
		Help: "Requests of this node's clients to the schema registry, by the class of their HTTP status.",
	}, []string{"status"})
	r.MustRegister(requests,
		gauge("ottla_registry_schemas", "Schemas in the registry. It is 0 except on the registry's coordinator.",
			func() float64 { return float64(size().Schemas) }),
		gauge("ottla_registry_subjects", "Subjects in the registry, with the soft-deleted ones, on its coordinator.",
			func() float64 { return float64(size().Subjects) }),
		gauge("ottla_registry_bytes", "What counts towards ottla.registry.max.bytes, on the registry's coordinator.",
			func() float64 { return float64(size().Bytes) }),
	)
	return &Metrics{requests.WithLabelValues("2xx"), requests.WithLabelValues("4xx"), requests.WithLabelValues("5xx")}
}

func (m *Metrics) count(status int) {
	switch status / 100 {
	case 2:
		m.ok.Inc()
	case 4:
		m.refused.Inc()
	default:
		m.failed.Inc()
	}
}
