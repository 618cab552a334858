package remote

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

type metrics struct {
	bytes, queued                 prometheus.Gauge
	misses, loadedBytes, failures prometheus.Counter
}

// RegisterMetrics makes the metrics and exports them, unless r is nil. It must precede the first use.
func (c *Cache) RegisterMetrics(r prometheus.Registerer) {
	c.metrics = metrics{
		bytes: metric.Gauge(r, "ottla_storage_cache_bytes",
			"Memory of the cache for reads from tiered storage, including loads in flight."),
		queued: metric.Gauge(r, "ottla_storage_cache_queued_loads",
			"Loads from tiered storage that wait for cache memory, a free request or the fetch rate limit."),
		misses: metric.Counter(r, "ottla_storage_cache_misses_total",
			"Reads that had to wait for tiered storage."),
		loadedBytes: metric.Counter(r, "ottla_storage_cache_loaded_bytes_total",
			"Bytes loaded from tiered storage for reads."),
		failures: metric.Counter(r, "ottla_storage_cache_load_failures_total",
			"Loads from tiered storage that failed."),
	}
}
