package group

import (
	"context"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/protocol"
)

var (
	lagLabels = []string{"group", "topic", "partition"}

	lagRecords = prometheus.NewDesc("ottla_group_lag_records",
		"Consumer lag in records: the high watermark minus the group's committed offset, or 0 if no record is unread.",
		lagLabels, nil)
	lagSeconds = prometheus.NewDesc("ottla_group_lag_seconds",
		"Consumer lag in seconds: the age of the group's first unread record, or 0 if there is none. "+
			"Markers, aborted and redriven records do not count.", lagLabels, nil)
	lagOmittedSeries = prometheus.NewDesc("ottla_group_lag_omitted_series",
		"Committed offsets that have no lag series because of ottla.metrics.lag.max.series.", nil, nil)
	lagOmittedRecords = prometheus.NewDesc("ottla_group_lag_omitted_records",
		"Sum of the lag in records of the omitted series.", nil, nil)
	lagUnknownSeries = prometheus.NewDesc("ottla_group_lag_unknown_series",
		"Lag series that are missing because their value could not be measured.", []string{"unit"}, nil)
	lagComplete = prometheus.NewDesc("ottla_group_lag_complete",
		"1 if all groups of this coordinator were read and no lag series is unknown, else 0.", nil, nil)
)

// LagCollector exports the lag of the groups that a coordinator has, whichever broker leads their
// partitions. It keeps the Options.MaxLagSeries largest lags, and counts those that it leaves out or
// cannot measure.
type LagCollector struct{ Coordinator *Coordinator }

// Describe implements prometheus.Collector.
func (l LagCollector) Describe(descs chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		lagRecords, lagSeconds, lagOmittedSeries, lagOmittedRecords, lagUnknownSeries, lagComplete,
	} {
		descs <- d
	}
}

// Collect implements prometheus.Collector.
func (l LagCollector) Collect(metrics chan<- prometheus.Metric) {
	gauge := func(of *prometheus.Desc, value float64, labels ...string) {
		// This panics only for a label that is not UTF-8, which protocol.Printable rules out.
		metrics <- prometheus.MustNewConstMetric(of, prometheus.GaugeValue, value, labels...)
	}
	r := l.Coordinator.reportLag(context.Background())
	unknownSeconds := r.unknown
	for _, lag := range r.worst {
		p := lag.partition
		labels := []string{protocol.GroupLabel(lag.group), protocol.Printable(p.Topic), strconv.Itoa(int(p.Partition))}
		gauge(lagRecords, float64(lag.records), labels...)
		if lag.age == Unknown {
			unknownSeconds++
			continue
		}
		gauge(lagSeconds, lag.age.Seconds(), labels...)
	}
	gauge(lagOmittedSeries, float64(r.omitted))
	gauge(lagOmittedRecords, float64(r.omittedRecords))
	gauge(lagUnknownSeries, float64(r.unknown), "records")
	gauge(lagUnknownSeries, float64(unknownSeconds), "seconds")
	complete := 0.0
	if r.scanned && unknownSeconds == 0 {
		complete = 1
	}
	gauge(lagComplete, complete)
}

// RegisterMemoryMetrics adds the metrics of the coordinator's memory limits to r.
func (c *Coordinator) RegisterMemoryMetrics(r prometheus.Registerer) {
	for _, b := range c.budgets {
		b.Register(r)
	}
}
