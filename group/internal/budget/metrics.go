package budget

import "github.com/prometheus/client_golang/prometheus"

// Register adds the budget's metrics to r.
func (b *Budget) Register(r prometheus.Registerer) {
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Name: name, Help: help, ConstLabels: prometheus.Labels{"setting": b.o.Setting}}
	}
	r.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts(opts("ottla_coordinator_memory_bytes",
			"Estimated memory of the coordinator state that a setting limits.")),
			func() float64 { return float64(b.used.Load()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts(opts("ottla_coordinator_memory_limit_bytes",
			"The value of that setting. An application that leaks ids is refused before it is reached.")),
			func() float64 { return float64(b.o.Limit()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts(opts("ottla_coordinator_memory_refusals_total",
			"Requests that were refused because of that setting.")),
			func() float64 { return float64(b.refusals.Load()) }),
	)
}
