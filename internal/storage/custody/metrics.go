package custody

import "github.com/prometheus/client_golang/prometheus"

// RegisterMetrics registers the custodian's metrics.
func (c *Custodian) RegisterMetrics(r prometheus.Registerer) {
	r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "ottla_storage_unconfirmed_replicas",
		Help: "Replicas that keep tiered records on the disk, because their copy in the store cannot be confirmed.",
	}, func() float64 { return float64(len(c.Status())) }))
}
