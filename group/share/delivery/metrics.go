package delivery

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/group/share/queue"
	"ottla/group/share/state"
	"ottla/protocol"
)

var (
	queueRecords = prometheus.NewDesc("ottla_queue_records",
		"Unfinished records of a share group by state (ready, delayed, blocked, in_flight, dead_lettering), "+
			"in the partitions that this broker leads.", []string{"group", "topic", "state"}, nil)
	omittedSeries = prometheus.NewDesc("ottla_queue_omitted_series",
		"Pairs of share group and topic that ottla_queue_records leaves out because of ottla.metrics.lag.max.series.",
		nil, nil)
	acknowledgedRecords = prometheus.NewDesc("ottla_queue_acknowledged_records_total",
		"Records that share consumers acknowledged, by type (accept, release, reject, renew).", []string{"type"}, nil)
	expiredLocks = prometheus.NewDesc("ottla_queue_expired_locks_total",
		"Records whose acquisition lock expired before they were acknowledged.", nil, nil)
	expiredRecords = prometheus.NewDesc("ottla_queue_expired_records_total",
		"Records whose TTL ran out before they were accepted.", nil, nil)
	filteredRecords = prometheus.NewDesc("ottla_queue_filtered_records_total",
		"Records that a group's ottla.share.filter left out.", nil, nil)
	malformedHeaders = prometheus.NewDesc("ottla_queue_malformed_headers_total",
		"Records with a malformed delay, TTL or priority header, which counts as absent.", nil, nil)
	lostRecords = prometheus.NewDesc("ottla_queue_records_lost_to_retention_total",
		"Records that were deleted from the log before a share group had finished them.", nil, nil)
	shareSessions   = prometheus.NewDesc("ottla_share_sessions", "Open share sessions.", nil, nil)
	sharePartitions = prometheus.NewDesc("ottla_share_partitions", "Share partitions in memory.", nil, nil)
)

// totals sums the queue.Totals of all partitions since the broker started.
type totals struct {
	accepted, released, rejected, renewed                       atomic.Int64
	locksExpired, expired, filtered, malformed, lostToRetention atomic.Int64
}

func (t *totals) add(more *queue.Totals) {
	t.accepted.Add(more.Accepted)
	t.released.Add(more.Released)
	t.rejected.Add(more.Rejected)
	t.renewed.Add(more.Renewed)
	t.locksExpired.Add(more.LocksExpired)
	t.expired.Add(more.Expired)
	t.filtered.Add(more.Filtered)
	t.malformed.Add(more.Malformed)
	t.lostToRetention.Add(more.LostToRetention)
}

// Describe implements prometheus.Collector.
func (m *Manager) Describe(descs chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		queueRecords, omittedSeries, acknowledgedRecords, expiredLocks, expiredRecords, filteredRecords,
		malformedHeaders, lostRecords, shareSessions, sharePartitions,
	} {
		descs <- d
	}
}

// Collect implements prometheus.Collector.
func (m *Manager) Collect(metrics chan<- prometheus.Metric) {
	// These panic only for a label that is not UTF-8, which protocol.GroupLabel rules out.
	gauge := func(d *prometheus.Desc, value int64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
	}
	counter := func(d *prometheus.Desc, value *atomic.Int64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value.Load()), labels...)
	}
	backlogs := m.backlogs()
	shown := min(len(backlogs), m.o.MaxSeries())
	for _, b := range backlogs[:shown] {
		group := protocol.GroupLabel(b.group)
		gauge(queueRecords, b.Ready, group, b.topic, "ready")
		gauge(queueRecords, b.Delayed, group, b.topic, "delayed")
		gauge(queueRecords, b.Blocked, group, b.topic, "blocked")
		gauge(queueRecords, b.InFlight, group, b.topic, "in_flight")
		gauge(queueRecords, b.DeadLettering, group, b.topic, "dead_lettering")
	}
	gauge(omittedSeries, int64(len(backlogs)-shown))
	gauge(shareSessions, int64(m.sessions.count()))
	gauge(sharePartitions, int64(m.loadedCount()))
	t := &m.totals
	counter(acknowledgedRecords, &t.accepted, "accept")
	counter(acknowledgedRecords, &t.released, "release")
	counter(acknowledgedRecords, &t.rejected, "reject")
	counter(acknowledgedRecords, &t.renewed, "renew")
	counter(expiredLocks, &t.locksExpired)
	counter(expiredRecords, &t.expired)
	counter(filteredRecords, &t.filtered)
	counter(malformedHeaders, &t.malformed)
	counter(lostRecords, &t.lostToRetention)
}

// backlog is a group's counts in one topic.
type backlog struct {
	group, topic string
	queue.Counts
}

// Counts returns the unfinished records of the share partitions that this broker leads. It loads none:
// the records of a partition that waits to be loaded count as ready.
func (m *Manager) Counts() map[state.Key]queue.Counts {
	counts := map[state.Key]queue.Counts{}
	if unloaded := m.unloadedLag.Load(); unloaded != nil {
		for key, lag := range *unloaded {
			counts[key] = queue.Counts{Lag: lag, Ready: lag}
		}
	}
	for _, p := range m.all() {
		p.mu.Lock()
		if now := time.Now(); p.refresh(now) {
			counts[p.key] = p.machine.Counts(now.UnixMilli())
			p.settle(now)
		}
		p.mu.Unlock()
	}
	maps.DeleteFunc(counts, func(key state.Key, _ queue.Counts) bool { return isRedrivePosition(key.Group) })
	return counts
}

// Untaken reports whether a loaded partition's oldest unfinished record waits for a consumer, with none in flight.
func (m *Manager) Untaken(group string, id protocol.TopicIDPartition) (untaken bool) {
	if p := m.find(group, id); p != nil {
		p.update(func(now int64) {
			c := p.machine.Counts(now)
			untaken = c.InFlight == 0 && p.machine.Explain(now, c.StartOffset, nil).Reason == queue.ReasonReady
		})
	}
	return untaken
}

// backlogs sums the partitions by group and topic, largest lag first.
func (m *Manager) backlogs() []backlog {
	sums, cluster := map[[2]string]backlog{}, m.o.Cluster()
	for key, c := range m.Counts() {
		topic, exists := cluster.TopicByID(key.TopicID)
		if !exists {
			continue
		}
		pair := [2]string{key.Group, topic.Name}
		b := sums[pair]
		b.group, b.topic = key.Group, topic.Name
		b.Lag, b.Ready = b.Lag+c.Lag, b.Ready+c.Ready
		b.Delayed, b.Blocked = b.Delayed+c.Delayed, b.Blocked+c.Blocked
		b.InFlight, b.DeadLettering = b.InFlight+c.InFlight, b.DeadLettering+c.DeadLettering
		sums[pair] = b
	}
	return slices.SortedFunc(maps.Values(sums), func(a, b backlog) int {
		return cmp.Or(cmp.Compare(b.Lag, a.Lag), cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic))
	})
}
