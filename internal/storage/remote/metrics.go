package remote

import "github.com/prometheus/client_golang/prometheus"

// Metrics describe the cache. nil counts nothing.
type Metrics struct {
	bytes, queued                 prometheus.Gauge
	misses, loadedBytes, failures prometheus.Counter
}

// NewMetrics registers the cache's metrics with r.
func NewMetrics(r prometheus.Registerer) *Metrics {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: "ottla_storage_cache_" + name, Help: help})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "ottla_storage_cache_" + name, Help: help})
	}
	m := &Metrics{
		bytes: gauge("bytes", "Memory of the cache for reads from tiered storage, including loads in flight."),
		queued: gauge("queued_loads",
			"Loads from tiered storage that wait for cache memory, a free request or the fetch rate limit."),
		misses:      counter("misses_total", "Reads that had to wait for tiered storage."),
		loadedBytes: counter("loaded_bytes_total", "Bytes loaded from tiered storage for reads."),
		failures:    counter("load_failures_total", "Loads from tiered storage that failed."),
	}
	r.MustRegister(m.bytes, m.queued, m.misses, m.loadedBytes, m.failures)
	return m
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
