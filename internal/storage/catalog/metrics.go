package catalog

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

// metrics count a Collector's work.
type metrics struct {
	garbage                    prometheus.Gauge
	deleted, orphans, failures prometheus.Counter
}

// RegisterMetrics makes the metrics and exports them, unless r is nil. It must precede the first use.
func (c *Collector) RegisterMetrics(r prometheus.Registerer) {
	c.metrics = metrics{
		garbage: metric.Gauge(r, "ottla_storage_garbage_objects",
			"Unused objects that wait for this broker to delete them from the object store."),
		deleted: metric.Counter(r, "ottla_storage_deleted_objects_total",
			"Unused objects deleted from the object store."),
		orphans: metric.Counter(r, "ottla_storage_orphaned_objects_total",
			"Objects found in the object store that the catalog does not list, and marked for deletion."),
		failures: metric.Counter(r, "ottla_storage_deletion_failures_total",
			"Failed attempts to delete unused objects, or to search for them."),
	}
}
