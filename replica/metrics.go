package replica

import "github.com/prometheus/client_golang/prometheus"

// Metrics of the replicas on this broker.
type Metrics struct {
	partitions prometheus.Gauge
	offline    prometheus.Counter
	damaged    prometheus.Gauge
	replaced   prometheus.Counter
	repaired   prometheus.Counter
}

// NewMetrics makes the metrics and registers them; with a nil registerer they are only counted.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		partitions: prometheus.NewGauge(prometheus.GaugeOpts{Name: "ottla_replicas", Help: "Partitions with a replica on this broker."}),
		offline: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "ottla_replicas_failed_total",
			Help: "Replicas whose log went offline because of corruption, a missing directory or a failed disk.",
		}),
		damaged: prometheus.NewGauge(prometheus.GaugeOpts{Name: "ottla_replicas_damaged",
			Help: "Corrupt replicas that await repair or are being copied again from their leader."}),
		replaced: prometheus.NewCounter(prometheus.CounterOpts{Name: "ottla_replicas_replaced_total",
			Help: "Replicas discarded because they had corrupt or unreadable records."}),
		repaired: prometheus.NewCounter(prometheus.CounterOpts{Name: "ottla_replicas_repaired_total",
			Help: "Discarded replicas that were copied again and rejoined the ISR."}),
	}
	if r != nil {
		r.MustRegister(m.partitions, m.offline, m.damaged, m.replaced, m.repaired)
	}
	return m
}
