package deadletter

import "github.com/prometheus/client_golang/prometheus"

// Metrics count the dead letters of the share partitions that this broker leads.
type Metrics struct {
	written, omitted, failures, cycles prometheus.Counter
	failing                            prometheus.Gauge
}

// NewMetrics returns the metrics, and registers them unless r is nil.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		written: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "ottla_queue_dead_lettered_records_total",
			Help: "Dead letters that this broker has written.",
		}),
		omitted: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "ottla_queue_dead_letter_copies_omitted_total",
			Help: "Dead letters written without their copy, because the record was gone, too large or undecodable.",
		}),
		failures: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "ottla_queue_dead_letter_write_failures_total",
			Help: "Attempts to write dead letters that failed. Each is retried.",
		}),
		cycles: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "ottla_queue_dead_letter_cycles_total",
			Help: "Records that stayed in a dead-letter topic, because their next one had held them before.",
		}),
		failing: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "ottla_queue_dead_letters_failing",
			Help: "Share partitions whose dead letters cannot be written. The broker's log gives the reason.",
		}),
	}
	if r != nil {
		r.MustRegister(m.written, m.omitted, m.failures, m.cycles, m.failing)
	}
	return m
}
