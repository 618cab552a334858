package shared

import "github.com/prometheus/client_golang/prometheus"

// Metrics describe the cache. nil counts nothing.
type Metrics struct {
	bytes, queued                prometheus.Gauge
	loads, loadedBytes, failures prometheus.Counter
}

// NewMetrics registers the cache's metrics with r.
func NewMetrics(r prometheus.Registerer) *Metrics {
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: "ottla_diskless_" + name, Help: help})
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "ottla_diskless_" + name, Help: help})
	}
	m := &Metrics{
		bytes:       gauge("cache_bytes", "Memory of cached shared objects, and of the responses made from them."),
		queued:      gauge("cache_queued_loads", "Loads of shared objects that wait for cache memory or a free request."),
		loads:       counter("cache_loads_total", "Successful GET requests for reads of diskless topics."),
		loadedBytes: counter("cache_loaded_bytes_total", "Bytes loaded from shared objects for reads."),
		failures:    counter("read_failures_total", "Loads of shared objects that failed or had a corrupt batch."),
	}
	r.MustRegister(m.bytes, m.queued, m.loads, m.loadedBytes, m.failures)
	return m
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
