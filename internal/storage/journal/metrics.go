package journal

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"ottla/internal/base/metric"
)

// Metrics of a broker's journal.
type Metrics struct {
	bytes, failures prometheus.Counter
	journal         atomic.Pointer[Journal]
}

// NewMetrics makes the metrics and registers them; with a nil registerer they are only counted.
func NewMetrics(r prometheus.Registerer) *Metrics {
	m := &Metrics{
		bytes: metric.Counter(r, "ottla_storage_journal_bytes_total",
			"Bytes of metadata and internal topics that this broker has uploaded for a restore."),
		failures: metric.Counter(r, "ottla_storage_journal_failures_total",
			"Attempts to upload the journal that failed or were incomplete."),
	}
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "ottla_storage_journal_age_seconds",
		Help: "Time since this broker's journal in the store was last up to date; 0 while the store is not in use.",
	}, func() float64 {
		if j := m.journal.Load(); j != nil {
			s := j.Status()
			return max(s.Age, s.BehindFor).Seconds()
		}
		return 0
	})
	return m
}
