package log

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

// Metrics are the figures of all logs of a node together: their number does not grow with partitions. nil counts nothing.
type Metrics struct {
	appends, bytes, rolls, reads, failures, refusals            prometheus.Counter
	recoveries, recoveredBytes, recoverySeconds, cuts, cutBytes prometheus.Counter
	damages, scrubbedBytes, badRanges, losses                   prometheus.Counter
	directBytes, prefetchedBytes, syncfs                        prometheus.Counter

	flush, fsync prometheus.Histogram
	cleaner      cleanerMetrics
	gauges       storeGauges
}

type cleanerMetrics struct {
	passes, readBytes, writtenBytes, failures prometheus.Counter
	quarantined                               prometheus.Gauge
}

// storeGauges reads its values from the store at each scrape.
type storeGauges struct {
	store atomic.Pointer[Store]

	size, logs, files, offline, free, total, full, ballast, stalled, bypassed *prometheus.Desc
}

// NewMetrics registers the figures with r.
func NewMetrics(r prometheus.Registerer) *Metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Namespace: "ottla", Subsystem: "log", Name: name, Help: help})
		r.MustRegister(c)
		return c
	}
	gauge := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("ottla_log_"+name, help, []string{"directory"}, nil)
	}
	m := &Metrics{
		appends: counter("appends_total",
			"Appends to all partitions. An append is one write of one or more record batches."),
		bytes:      counter("appended_bytes_total", "Bytes appended to all partitions."),
		rolls:      counter("segment_rolls_total", "Log segments rolled."),
		recoveries: counter("recoveries_total", "Partitions recovered after an unclean shutdown."),
		cuts: counter("recovery_cuts_total",
			"Recoveries that truncated a log at an invalid batch past the recovery point."),
		cutBytes: counter("recovery_cut_bytes_total", "Bytes truncated by log recovery."),

		recoveredBytes:  counter("recovery_read_bytes_total", "Bytes read and checked by log recovery."),
		recoverySeconds: counter("recovery_seconds_total", "Time spent in log recovery, summed over all partitions."),
		damages:         counter("damaged_total", "Partitions taken offline because durable records are corrupt."),
		losses: counter("maybe_lost_total",
			"Partitions with ottla.durability=memory that may have lost records in a power loss."),
		scrubbedBytes: counter("scrubbed_bytes_total", "Bytes read and checked by the scrubber."),
		badRanges: counter("damaged_ranges_total",
			"Corrupt or missing offset ranges found. The rest of each partition is still served."),

		syncfs:      counter("syncfs_total", "Syncs of a whole file system, each in place of many syncs of files."),
		directBytes: counter("direct_write_bytes_total", "Bytes of records written past the page cache."),
		prefetchedBytes: counter("prefetched_bytes_total",
			"Bytes of old records read from the disk for consumers and followers."),

		reads:    counter("reads_total", "Log reads that returned record batches."),
		failures: counter("directory_failures_total", "Log directories taken offline."),
		refusals: counter("appends_refused_total",
			"Client appends rejected because free disk space was below ottla.disk.free.min.bytes."),

		cleaner: cleanerMetrics{
			passes:       counter("cleaner_passes_total", "Log compaction passes."),
			readBytes:    counter("cleaner_read_bytes_total", "Bytes read by log compaction while rewriting segments."),
			writtenBytes: counter("cleaner_written_bytes_total", "Bytes written by log compaction."),
			failures:     counter("cleaner_failures_total", "Failed attempts to compact a partition."),
			quarantined: prometheus.NewGauge(prometheus.GaugeOpts{Namespace: "ottla", Subsystem: "log",
				Name: "cleaner_quarantined_partitions",
				Help: "Partitions whose compaction failed and is waiting to be retried."}),
		},

		flush: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "ottla", Subsystem: "log", Name: "flush_seconds",
			Help:    "Duration of one group commit in a log directory, not counting the write to the redo log.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 16),
		}),
		fsync: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "ottla_log_fsync_seconds",
			Help:    "Duration of one fsync of a file in a log directory, without those that a volume had no work for.",
			Buckets: prometheus.ExponentialBuckets(50e-6, 2.5, 16),
		}),
	}
	m.gauges = storeGauges{
		total: gauge("disk_total_bytes", "Size of the log directory's file system."),
		size: gauge("size_bytes",
			"Size of the partitions in the log directory that have been loaded since the node started."),
		logs: gauge("partitions", "Open partitions in the log directory."),
		files: prometheus.NewDesc("ottla_log_open_files", "Segment and index files held open by the file cache.", nil,
			nil),
		offline: gauge("directory_offline", "1 if the log directory is offline, otherwise 0."),
		free:    gauge("disk_free_bytes", "Free bytes on the log directory's file system at the last check."),
		full: gauge("disk_full",
			"1 while produce requests are rejected because the disk is nearly full, otherwise 0."),
		ballast: gauge("ballast_bytes",
			"Disk space reserved for metadata, internal topics and checkpoints (ottla.ballast.bytes)."),
		bypassed: gauge("redo_bypassed",
			"1 while the disk limits the producers, and flushes bypass the redo log to write records only once."),
		stalled: gauge("disk_stalled_seconds",
			"Age of a write or fsync that has been running for 5 seconds or more, otherwise 0."),
	}
	r.MustRegister(m.flush, m.fsync, m.cleaner.quarantined, &m.gauges)
	return m
}

// Describe implements prometheus.Collector.
func (g *storeGauges) Describe(c chan<- *prometheus.Desc) {
	c <- g.size
	c <- g.logs
	c <- g.files
	c <- g.offline
	c <- g.free
	c <- g.total
	c <- g.full
	c <- g.ballast
	c <- g.stalled
	c <- g.bypassed
}

// Collect implements prometheus.Collector.
func (g *storeGauges) Collect(c chan<- prometheus.Metric) {
	s := g.store.Load()
	if s == nil {
		return
	}
	c <- prometheus.MustNewConstMetric(g.files, prometheus.GaugeValue, float64(s.files.Open()))
	for _, d := range s.dirs {
		size, logs := d.figures()
		path := metric.PathLabel(d.path)
		c <- prometheus.MustNewConstMetric(g.size, prometheus.GaugeValue, float64(size), path)
		c <- prometheus.MustNewConstMetric(g.logs, prometheus.GaugeValue, float64(logs), path)
		c <- prometheus.MustNewConstMetric(g.offline, prometheus.GaugeValue, one(d.err() != nil), path)
		c <- prometheus.MustNewConstMetric(g.free, prometheus.GaugeValue, float64(d.space.free.Load()), path)
		c <- prometheus.MustNewConstMetric(g.total, prometheus.GaugeValue, float64(d.space.total.Load()), path)
		c <- prometheus.MustNewConstMetric(g.full, prometheus.GaugeValue, one(d.space.refusal.Load() != nil), path)
		if d.space.ballast != nil { // the directory could be read
			c <- prometheus.MustNewConstMetric(g.ballast, prometheus.GaugeValue, float64(d.space.ballast.Size()), path)
		}
		c <- prometheus.MustNewConstMetric(g.stalled, prometheus.GaugeValue, d.stallIn().Seconds(), path)
		bypassed := d.disk.scarce.Load() && d.disk.hasProducers() // an idle directory decides nothing
		c <- prometheus.MustNewConstMetric(g.bypassed, prometheus.GaugeValue, one(bypassed), path)
	}
}

func one(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// figures sums up the logs; it loads none.
func (d *directory) figures() (size int64, logs int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, l := range d.logs {
		for _, s := range *l.segments.Load() {
			size += s.Size()
		}
	}
	return size, len(d.logs)
}

// Appends is the counter of appends to all partitions.
func (m *Metrics) Appends() prometheus.Metric { return m.appends }

// Fsyncs is the histogram of the durations of fsync calls.
func (m *Metrics) Fsyncs() prometheus.Metric { return m.fsync }

// observeSync fills the histogram of Fsyncs. Most syncs of a flush find their records written and the journal committed
// by the first one. They say nothing about the disk, and would make a slow volume look fast.
func (s *Store) observeSync(name string, took time.Duration) {
	for _, d := range s.dirs {
		if took < time.Duration(d.disk.remoteTrip.Load())/2 && d.contains(name) {
			return
		}
	}
	s.metrics.fsync.Observe(took.Seconds())
}

// The methods below take a nil receiver.

func (m *Metrics) observe(s *Store) {
	if m != nil {
		m.gauges.store.Store(s)
	}
}

func (m *Metrics) appended(bytes int) {
	if m != nil {
		m.appends.Inc()
		m.bytes.Add(float64(bytes))
	}
}

func (m *Metrics) syncedFileSystem() {
	if m != nil {
		m.syncfs.Inc()
	}
}

func (m *Metrics) wroteDirect(bytes int) {
	if m != nil {
		m.directBytes.Add(float64(bytes))
	}
}

func (m *Metrics) prefetched(bytes int64) {
	if m != nil {
		m.prefetchedBytes.Add(float64(bytes))
	}
}

func (m *Metrics) read() {
	if m != nil {
		m.reads.Inc()
	}
}

func (m *Metrics) rolled() {
	if m != nil {
		m.rolls.Inc()
	}
}

func (m *Metrics) recovered(bytes int64, took time.Duration) {
	if m != nil {
		m.recoveries.Inc()
		m.recoveredBytes.Add(float64(bytes))
		m.recoverySeconds.Add(took.Seconds())
	}
}

func (m *Metrics) cutTail(bytes int64) {
	if m != nil {
		m.cuts.Inc()
		m.cutBytes.Add(float64(bytes))
	}
}

func (m *Metrics) foundCorruptLog() {
	if m != nil {
		m.damages.Inc()
	}
}

func (m *Metrics) scrubbed(bytes int64) {
	if m != nil {
		m.scrubbedBytes.Add(float64(bytes))
	}
}

func (m *Metrics) foundBadRange() {
	if m != nil {
		m.badRanges.Inc()
	}
}

func (m *Metrics) directoryFailed() {
	if m != nil {
		m.failures.Inc()
	}
}

func (m *Metrics) maybeLost() {
	if m != nil {
		m.losses.Inc()
	}
}

func (m *Metrics) appendRefused() {
	if m != nil {
		m.refusals.Inc()
	}
}

func (m *Metrics) cleaned(s cleanStats) {
	if m != nil {
		m.cleaner.passes.Add(float64(s.passes))
		m.cleaner.readBytes.Add(float64(s.BytesRead))
		m.cleaner.writtenBytes.Add(float64(s.BytesWritten))
	}
}

func (m *Metrics) cleanFailed() {
	if m != nil {
		m.cleaner.failures.Inc()
	}
}

func (m *Metrics) setAside(partitions int) {
	if m != nil {
		m.cleaner.quarantined.Set(float64(partitions))
	}
}

func (m *Metrics) flushed(d time.Duration) {
	if m != nil {
		m.flush.Observe(d.Seconds())
	}
}
