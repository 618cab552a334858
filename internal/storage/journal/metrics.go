package journal

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"ottla/internal/base/metric"
)

type metrics struct{ bytes, failures prometheus.Counter }

// RegisterMetrics makes the metrics and exports them, unless r is nil. It must precede the first use.
func (j *Journal) RegisterMetrics(r prometheus.Registerer) {
	j.metrics = metrics{
		bytes: metric.Counter(r, "ottla_storage_journal_bytes_total",
			"Bytes of metadata and internal topics that this broker has uploaded for a restore."),
		failures: metric.Counter(r, "ottla_storage_journal_failures_total",
			"Attempts to upload the journal that failed or were incomplete."),
	}
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "ottla_storage_journal_age_seconds",
		Help: "Time since this broker's journal in the store was last up to date; 0 while the store is not in use.",
	}, func() float64 {
		s := j.Status()
		return max(s.Age, s.BehindFor).Seconds()
	})
}
