package write

import "github.com/prometheus/client_golang/prometheus"

type counts struct{ objects, bytes, duplicatedPuts, failures, memoryWaits int64 }

// RegisterMetrics exports the writer's counters and state.
func (w *Writer) RegisterMetrics(r prometheus.Registerer) {
	locked := func(value func() float64) func() float64 {
		return func() float64 {
			w.mu.Lock()
			defer w.mu.Unlock()
			return value()
		}
	}
	gauge := func(name, help string, value func() float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	counter := func(name, help string, count *int64) {
		r.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help},
			locked(func() float64 { return float64(*count) })))
	}
	gauge("ottla_diskless_write_failing_seconds", "How long shared objects could not be uploaded.",
		func() float64 { return float64(w.Status().FailingMs) / 1000 })
	gauge("ottla_diskless_write_memory_bytes", "Memory reserved for diskless batches that are not committed yet.",
		locked(func() float64 { return float64(w.admission.memory.Held()) }))
	counter("ottla_diskless_write_memory_waits_total", "Times that a diskless batch had to wait for memory.",
		&w.counts.memoryWaits)
	counter("ottla_diskless_uploads_total", "Shared objects uploaded.", &w.counts.objects)
	counter("ottla_diskless_uploaded_bytes_total", "Size of the shared objects uploaded.", &w.counts.bytes)
	counter("ottla_diskless_uploads_duplicated_total", "Uploads of shared objects that were slow and sent twice.",
		&w.counts.duplicatedPuts)
	counter("ottla_diskless_upload_failures_total", "Uploads of shared objects that failed.", &w.counts.failures)
}
