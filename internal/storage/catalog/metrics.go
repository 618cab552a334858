package catalog

import "github.com/prometheus/client_golang/prometheus"

// Metrics count a Collector's work.
type Metrics struct {
	garbage                    prometheus.Gauge
	deleted, orphans, failures prometheus.Counter
}

// NewMetrics returns the metrics, and registers them unless r is nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &Metrics{
		garbage: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "ottla_storage_garbage_objects",
			Help: "Unused objects that wait for this broker to delete them from the object store.",
		}),
		deleted: counter("ottla_storage_deleted_objects_total", "Unused objects deleted from the object store."),
		orphans: counter("ottla_storage_orphaned_objects_total",
			"Objects found in the object store that the catalog does not list, and marked for deletion."),
		failures: counter("ottla_storage_deletion_failures_total",
			"Failed attempts to delete unused objects, or to search for them."),
	}
	if r != nil {
		r.MustRegister(m.garbage, m.deleted, m.orphans, m.failures)
	}
	return m
}
