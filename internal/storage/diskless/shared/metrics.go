package shared

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

// Metrics describe the cache. nil counts nothing.
type Metrics struct {
	bytes, queued                prometheus.Gauge
	loads, loadedBytes, failures prometheus.Counter
}

// NewMetrics registers the cache's metrics with r.
func NewMetrics(r prometheus.Registerer) *Metrics {
	return &Metrics{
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

func (m *Metrics) set(bytes int64, queued int) {
	if m != nil {
		m.bytes.Set(float64(bytes))
		m.queued.Set(float64(queued))
	}
}

func (m *Metrics) loaded(bytes int64) {
	if m != nil {
		m.loads.Inc()
		m.loadedBytes.Add(float64(bytes))
	}
}

func (m *Metrics) failed() {
	if m != nil {
		m.failures.Inc()
	}
}
