package remote

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

// Metrics describe the cache. nil counts nothing.
type Metrics struct {
	bytes, queued                 prometheus.Gauge
	misses, loadedBytes, failures prometheus.Counter
}

// NewMetrics registers the cache's metrics with r.
func NewMetrics(r prometheus.Registerer) *Metrics {
	return &Metrics{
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

func (m *Metrics) set(bytes int64, queued int) {
	if m != nil {
		m.bytes.Set(float64(bytes))
		m.queued.Set(float64(queued))
	}
}

func (m *Metrics) missed() {
	if m != nil {
		m.misses.Inc()
	}
}

func (m *Metrics) loaded(bytes int64, err error) {
	switch {
	case m == nil:
	case err != nil:
		m.failures.Inc()
	default:
		m.loadedBytes.Add(float64(bytes))
	}
}
