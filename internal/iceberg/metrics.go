package iceberg

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/storage/status"
)

// metric has one value for each topic, to which all its partitions and tables on this broker contribute.
type metric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
}

// Metrics is the prometheus.Collector of a Service.
type Metrics struct {
	s   *Service
	all []metric

	lagRecords, lagSeconds, overdue, holding, rejected, skipped, conflicts, failing metric
}

// newMetrics returns the collector of s.
func newMetrics(s *Service) *Metrics {
	m := &Metrics{s: s}
	define := func(kind prometheus.ValueType, name, help string, labels ...string) metric {
		defined := metric{prometheus.NewDesc(name, help, append([]string{"topic"}, labels...), nil), kind}
		m.all = append(m.all, defined)
		return defined
	}
	const gauge, counter = prometheus.GaugeValue, prometheus.CounterValue
	m.lagRecords = define(gauge, "ottla_table_lag_records",
		"Committed offsets that the Iceberg table lacks, in the partitions that this broker leads.")
	m.lagSeconds = define(gauge, "ottla_table_lag_seconds",
		"Longest time for which a record has waited for the table at this broker.")
	m.overdue = define(gauge, "ottla_table_overdue_partitions",
		"Partitions whose table is two minutes late and does not catch up.")
	m.holding = define(gauge, "ottla_table_retention_waiting_partitions",
		"Partitions whose retention has waited for the table for longer than the commit interval.")
	m.rejected = define(counter, "ottla_table_rejected_records_total",
		"Records that went to the side table. Only the broker that commits the table reports it.")
	m.skipped = define(counter, "ottla_table_skipped_offsets_total",
		"Offsets that were deleted before the table had them. Only the broker that commits the table reports it.")
	m.conflicts = define(gauge, "ottla_table_schema_conflicts", "Schema changes that Iceberg could not express.")
	m.failing = define(gauge, "ottla_table_failing_seconds",
		"Time for which work on the table has been failing, by work (commit, maintenance, catalog).", "work")
	return m
}

// Describe implements prometheus.Collector.
func (m *Metrics) Describe(descs chan<- *prometheus.Desc) {
	for _, each := range m.all {
		descs <- each.desc
	}
}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(metrics chan<- prometheus.Metric) {
	for s, value := range m.measure(m.s.Status("")) {
		labels := []string{s.topic}
		if s.work != "" {
			labels = append(labels, s.work)
		}
		metrics <- prometheus.MustNewConstMetric(s.desc, s.kind, value, labels...)
	}
}

type series struct {
	metric
	topic, work string
}

func (m *Metrics) measure(tables []status.Table, partitions []status.TablePartition) map[series]float64 {
	values := map[series]float64{}
	add := func(to metric, topic string, n int64) { values[series{to, topic, ""}] += float64(n) }
	longest := func(s series, ms int64) { values[s] = max(values[s], float64(ms)/1000) }
	for _, p := range partitions {
		add(m.lagRecords, p.Topic, p.LagRecords)
		add(m.overdue, p.Topic, oneIf(p.Overdue))
		add(m.holding, p.Topic, oneIf(p.HoldsRetention))
		longest(series{m.lagSeconds, p.Topic, ""}, p.LagMs)
	}
	for _, t := range tables {
		longest(series{m.failing, t.Topic, "commit"}, t.Commit.FailingMs)
		longest(series{m.failing, t.Topic, "maintenance"}, t.Maintenance.FailingMs)
		longest(series{m.failing, t.Topic, "catalog"}, t.Catalog.FailingMs)
		if t.Loaded && !t.TopicDeleted {
			add(m.rejected, t.Topic, t.Rejected+t.Cleared)
			add(m.skipped, t.Topic, t.Skipped)
			add(m.conflicts, t.Topic, int64(len(t.Conflicts)))
		}
	}
	return values
}

func oneIf(condition bool) int64 {
	if condition {
		return 1
	}
	return 0
}
