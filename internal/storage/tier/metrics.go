package tier

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

// metrics of one Manager. No series names a topic or a partition: Status has those.
type metrics struct {
	uploadedBytes, uploadedObjects, rewrittenBytes, restarts prometheus.Counter
	repairedObjects                                          prometheus.Counter
	failures                                                 *prometheus.CounterVec
}

// RegisterMetrics makes the metrics and exports them, unless r is nil. It must precede the first use.
func (m *Manager) RegisterMetrics(r prometheus.Registerer) {
	m.metrics = metrics{
		uploadedBytes: metric.Counter(r, "ottla_storage_uploaded_bytes_total",
			"Bytes of the objects with new records that were uploaded and committed."),
		uploadedObjects: metric.Counter(r, "ottla_storage_uploaded_objects_total",
			"Objects with new records that were uploaded and committed."),
		rewrittenBytes: metric.Counter(r, "ottla_storage_rewritten_bytes_total",
			"Bytes of the objects that compaction and merging have written and committed."),
		restarts: metric.Counter(r, "ottla_storage_log_restarts_total",
			"Logs that were restarted at the tiered end, because they were behind the bucket or diverged from it."),
		repairedObjects: metric.Counter(r, "ottla_storage_repaired_objects_total",
			"Missing or corrupt objects whose records were uploaded again from a broker's disk."),
		failures: metric.CounterVec(r, "ottla_storage_job_failures_total",
			"Failed attempts of the jobs for tiered partitions. All are retried.", "operation"),
	}
	for _, name := range jobNames {
		m.metrics.failures.WithLabelValues(name)
	}
	if r != nil {
		r.MustRegister(statusCollector{m},
			m.spoolGauge("ottla_diskless_spool_memory_bytes",
				"Records of diskless topics that wait in memory to be rewritten into range objects.",
				func(memory, _ int64) int64 { return memory }),
			m.spoolGauge("ottla_diskless_spool_scratch_bytes",
				"Size of the scratch files in which records of diskless topics wait to be rewritten.",
				func(_, scratch int64) int64 { return scratch }))
	}
}

func (m *Manager) spoolGauge(name, help string, pick func(memory, scratch int64) int64) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
		return float64(pick(m.spool.Usage()))
	})
}

// statusGauge is the sum or the maximum of one value over the partitions.
type statusGauge struct {
	desc    *prometheus.Desc
	maximum bool
	value   func(*PartitionStatus) float64
}

func sum(name, help string, value func(*PartitionStatus) float64) statusGauge {
	return statusGauge{desc: prometheus.NewDesc(name, help, nil, nil), value: value}
}

func count(name, help string, is func(*PartitionStatus) bool) statusGauge {
	return sum(name, help, func(s *PartitionStatus) float64 {
		if is(s) {
			return 1
		}
		return 0
	})
}

var statusGauges = []statusGauge{
	count("ottla_storage_partitions", "Tiered partitions that this broker leads.",
		func(*PartitionStatus) bool { return true }),
	count("ottla_storage_held_partitions",
		"Led partitions that serve no client until they are compared with the catalog.",
		func(s *PartitionStatus) bool { return s.Held }),
	count("ottla_storage_failing_partitions", "Led partitions whose uploads, retention or compaction are failing.",
		func(s *PartitionStatus) bool { return s.Err != nil }),
	count("ottla_storage_overdue_partitions", "Led partitions whose upload lags by more than their settings plan.",
		func(s *PartitionStatus) bool { return s.Overdue }),
	sum("ottla_storage_tiered_bytes", "Size of the objects of the led partitions.",
		func(s *PartitionStatus) float64 { return float64(s.Bytes) }),
	sum("ottla_storage_tiered_objects", "Objects of the led partitions.",
		func(s *PartitionStatus) float64 { return float64(s.Objects) }),
	sum("ottla_storage_damaged_objects", "Objects of the led partitions that were found missing or corrupt.",
		func(s *PartitionStatus) float64 { return float64(len(s.Damaged)) }),
	sum("ottla_storage_upload_lag_bytes", "Bytes below the last stable offsets that are not in the bucket yet.",
		func(s *PartitionStatus) float64 { return float64(s.LagBytes) }),
	{
		desc: prometheus.NewDesc("ottla_storage_upload_lag_seconds",
			"Longest time that a record has been waiting for its upload, including planned waiting.", nil, nil),
		maximum: true, value: func(s *PartitionStatus) float64 { return s.LagAge.Seconds() },
	},
}

type statusCollector struct{ manager *Manager }

// Describe implements prometheus.Collector.
func (statusCollector) Describe(descs chan<- *prometheus.Desc) {
	for _, g := range statusGauges {
		descs <- g.desc
	}
}

// Collect implements prometheus.Collector.
func (c statusCollector) Collect(metrics chan<- prometheus.Metric) {
	list := c.manager.Status()
	for _, g := range statusGauges {
		var total float64
		for i := range list {
			if value := g.value(&list[i]); g.maximum {
				total = max(total, value)
			} else {
				total += value
			}
		}
		metrics <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, total)
	}
}
