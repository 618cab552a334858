package backup

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// RegisterMetrics exports the metrics.
func (b *Backup) RegisterMetrics(r prometheus.Registerer) {
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "ottla_backup_age_seconds",
		Help: "Age of the backup's newest moment; +Inf while this broker knows of none. " +
			"0 if the backup is off and the store has no moment.",
	}, func() float64 {
		switch s := b.Status(); {
		case s == nil || (!s.Enabled && s.AgeMs == nil):
			return 0
		case s.AgeMs == nil:
			return math.Inf(1)
		default:
			return float64(max(1, *s.AgeMs)) / 1000
		}
	})
}
