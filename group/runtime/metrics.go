package runtime

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics of the coordinators of one internal topic on this broker.
type Metrics struct {
	shards                        prometheus.Gauge
	loads                         prometheus.Histogram
	loadedRecords, loadFailures   prometheus.Counter
	operations                    *prometheus.CounterVec
	done, undone, turnedAway      prometheus.Counter
	batches, records, bytes, fell prometheus.Counter
	latency                       prometheus.Histogram
	failing                       *loadFailures
}

// NewMetrics makes the metrics and registers them; with a nil registerer they are only counted. Each internal topic has its own, told apart by a label.
func NewMetrics(r prometheus.Registerer, topic string) *Metrics {
	labels := prometheus.Labels{"topic": topic}
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(r).NewCounter(prometheus.CounterOpts{Name: name, Help: help, ConstLabels: labels})
	}
	m := &Metrics{
		shards: promauto.With(r).NewGauge(prometheus.GaugeOpts{
			Name:        "ottla_coordinator_partitions",
			Help:        "Partitions of the internal topic that this broker's coordinator has loaded.",
			ConstLabels: labels,
		}),
		loads: promauto.With(r).NewHistogram(prometheus.HistogramOpts{
			Name:        "ottla_coordinator_load_seconds",
			Help:        "Time to load the state of one partition.",
			ConstLabels: labels,
			Buckets:     prometheus.ExponentialBuckets(0.001, 2, 16),
		}),
		loadedRecords: counter("ottla_coordinator_loaded_records_total",
			"Records replayed while loading partitions of the internal topic."),
		loadFailures: counter("ottla_coordinator_load_failures_total",
			"Loads of a partition of the internal topic that failed."),
		operations: promauto.With(r).NewCounterVec(prometheus.CounterOpts{
			Name:        "ottla_coordinator_writes_total",
			Help:        "Coordinator requests other than reads, by result: committed, failed or refused.",
			ConstLabels: labels,
		}, []string{"result"}),
		batches: counter("ottla_coordinator_appends_total",
			"Batches appended to the internal topic. Concurrent requests share a batch."),
		records: counter("ottla_coordinator_appended_records_total", "Records appended to the internal topic."),
		bytes:   counter("ottla_coordinator_appended_bytes_total", "Bytes appended to the internal topic."),
		fell:    counter("ottla_coordinator_append_failures_total", "Appends to the internal topic that failed."),
		latency: promauto.With(r).NewHistogram(prometheus.HistogramOpts{
			Name:        "ottla_coordinator_commit_seconds",
			Help:        "Time from processing a write until the high watermark passes its records.",
			ConstLabels: labels,
			Buckets:     prometheus.ExponentialBuckets(0.000125, 2, 16),
		}),
	}
	m.failing = &loadFailures{topic: topic, byPartition: map[int32]LoadFailure{}}
	promauto.With(r).NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "ottla_coordinator_failed_partitions",
		Help:        "Partitions of the internal topic that this broker leads and its coordinator cannot load.",
		ConstLabels: labels,
	}, func() float64 { return float64(len(m.LoadFailures())) })
	m.done, m.undone, m.turnedAway = m.operations.WithLabelValues("committed"), m.operations.WithLabelValues("failed"), m.operations.WithLabelValues("refused")
	return m
}

func (m *Metrics) loaded(n int) { m.shards.Add(float64(n)) }

func (m *Metrics) load(records int, took time.Duration) {
	m.loadedRecords.Add(float64(records))
	m.loads.Observe(took.Seconds())
}

func (m *Metrics) loadFailed() { m.loadFailures.Inc() }

// unwritten counts an operation that had nothing to write.
func (m *Metrics) unwritten() { m.done.Inc() }

func (m *Metrics) committed(took time.Duration) {
	m.done.Inc()
	m.latency.Observe(took.Seconds())
}

func (m *Metrics) failed() { m.undone.Inc() }

// refused counts an operation on a shard that is not ready for it.
func (m *Metrics) refused() { m.turnedAway.Inc() }

func (m *Metrics) appended(records, bytes int) {
	m.batches.Inc()
	m.records.Add(float64(records))
	m.bytes.Add(float64(bytes))
}

func (m *Metrics) appendFailed() { m.fell.Inc() }
