package sweep

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/storage/status"
)

// RegisterMetrics exports the sweeper's status. The gauges are 0 on the brokers that do not sweep.
func (s *Sweeper) RegisterMetrics(r prometheus.Registerer) {
	gauge := func(name, help string, value func(*status.Sweep) float64) {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			if current := s.Status(); current != nil {
				return value(current)
			}
			return 0
		}))
	}
	gauge("ottla_diskless_shared_bytes", "Size of the shared objects in the store. One broker reports it.",
		func(s *status.Sweep) float64 { return float64(s.Bytes) })
	gauge("ottla_diskless_sweep_backlog_seconds", "Time since the sweep last had no shared object left to delete.",
		func(s *status.Sweep) float64 { return float64(s.BacklogMs) / 1000 })
	gauge("ottla_diskless_sweep_failing_seconds", "How long unused shared objects could not be deleted.",
		func(s *status.Sweep) float64 { return float64(s.Failure.FailingMs) / 1000 })
}
