package shared

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

type metrics struct {
	bytes, queued                prometheus.Gauge
	loads, loadedBytes, failures prometheus.Counter
}

// RegisterMetrics makes the metrics and exports them, unless r is nil. It must precede the first use.
func (c *Cache) RegisterMetrics(r prometheus.Registerer) {
	c.metrics = metrics{
		bytes: metric.Gauge(r, "ottla_diskless_cache_bytes",
			"Memory of cached shared objects, and of the responses made from them."),
		queued: metric.Gauge(r, "ottla_diskless_cache_queued_loads",
			"Loads of shared objects that wait for cache memory or a free request."),
		loads: metric.Counter(r, "ottla_diskless_cache_loads_total",
			"Successful GET requests for reads of diskless topics."),
		loadedBytes: metric.Counter(r, "ottla_diskless_cache_loaded_bytes_total",
			"Bytes loaded from shared objects for reads."),
		failures: metric.Counter(r, "ottla_diskless_read_failures_total",
			"Loads of shared objects that failed or had a corrupt batch."),
	}
}
