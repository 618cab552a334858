package node

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group"
	"ottla/internal/base/limits"
	"ottla/internal/feature"
	"ottla/internal/meta/private"
	"ottla/internal/meta/report"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/protocol/server"
	"ottla/replica"
)

// reporter samples the node's counters, and makes its report for admin.ReadReports.
type reporter struct {
	host    *feature.Host
	roles   protocol.Roles
	started time.Time
	metrics *metrics
	server  *server.Server
	series  *seriesKeeper // nil on a controller-only node, and so is lag
	lag     *lagSampler
	// These three are unset on a controller-only node too.
	fitness      fitnessReporter
	features     []feature.Feature
	memoryLimits func() ([]memoryLimit, error)
	pauses       pauseFinder
	risks        riskFinder
	stop         *stopStatus
	growth       diskGrowth

	mu      sync.Mutex // held from reading the counters until the ring has them, so that no sample is negative
	ring    report.Ring
	lastLag int64
}

// openReporter starts sampling, and sets o.Report and o.Inquiries.
func (n *Node) openReporter(o *handlers.Options) {
	r := &reporter{
		host: n.host, roles: n.roles, started: time.Now(), metrics: n.metrics, server: n.server,
		features: n.features, risks: n.newRiskFinder(), stop: &n.stopStatus,
	}
	o.Inquiries = map[uint32]handlers.Inquiry{stopStateTag: n.stopInquiry()}
	n.metrics.registry.MustRegister(fitnessCollector{n.id, n.metadata.Image, n.vitals})
	if n.has(protocol.RoleBroker) {
		configs, images, logs := n.configs, n.metadata, n.metrics
		maxSeries := func() int { return int(configs.values().Int("ottla.metrics.topic.max.series")) }
		n.metrics.registry.MustRegister(replica.TopicCollector{Manager: n.replicas, Limit: maxSeries})
		n.metrics.registry.MustRegister(leaderCollector{n.host, n.metrics.isStale})
		n.metrics.showCopyLag(n.id, images.Image, n.replicas)
		r.memoryLimits = memoryLimitsOf(n.groups, n.transactions.Local)
		r.pauses = pauseFinder{n.host, r.started, n.storage.Tier}
		r.fitness = fitnessReporter{n.vitals, &n.gate.stale}
		r.lastLag = report.UnknownLag
		r.series = &seriesKeeper{host: n.host, started: r.started, coordinator: n.groups, shares: n.shares}
		o.Inquiries[private.FindingsTag] = inquiryOf(r.answerFindings)
		o.Inquiries[protocol.SeriesTag] = inquiryOf(r.series.answer)
		o.Inquiries[private.UsageTag] = inquiryOf(n.reportUsage)
		r.lag = &lagSampler{measure: r.series.measureLag, changes: func() int64 {
			return logs.appends() + int64(images.Image().Offset())
		}}
	}
	n.metrics.registry.MustRegister(findingsCollector(r.allFindings))
	n.host.Run("history", r.run)
	o.Report = r.encode
}

// inquiryOf reads the query of answer from JSON, and writes its result as JSON.
func inquiryOf[Q, A any](answer func(Q, feature.DescribeCheck) (A, error)) handlers.Inquiry {
	return func(encoded []byte, mayDescribe feature.DescribeCheck) ([]byte, error) {
		var query Q
		if err := json.Unmarshal(encoded, &query); err != nil {
			return nil, protocol.Errorf(kerr.InvalidRequest, "The query cannot be read: %v.", err)
		}
		result, err := answer(query, mayDescribe)
		if err != nil {
			return nil, err
		}
		return json.Marshal(result)
	}
}

func (r *reporter) run(ctx context.Context) error {
	ticker := time.NewTicker(report.Step)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		var lag int64
		if r.lag != nil {
			r.growth.sample(time.Now(), r.host.Logs.Usage(), r.host.Logs.DescribeLoaded)
			r.series.sampleTopics()
			r.series.sampleQueues()
			lag = r.lag.sample(ctx)
		}
		r.mu.Lock()
		r.lastLag = lag
		r.ring.Record(r.totals())
		r.mu.Unlock()
	}
}

// totals reads the counters. The caller holds mu.
func (r *reporter) totals() report.Totals {
	t := report.Totals{
		Uptime: time.Since(r.started), Produce: r.metrics.produceLatencies(), Fsync: r.metrics.fsyncLatencies(),
		Lag: r.lastLag,
	}
	if r.host.Replicas != nil {
		t.Traffic = report.Traffic(r.host.Replicas.ClientTraffic())
	}
	return t
}

func (r *reporter) encode(history bool, mayDescribe feature.DescribeCheck) ([]byte, error) {
	n := r.describe(mayDescribe)
	r.addHistory(n, history)
	return json.Marshal(n)
}

// describe returns the report without the last hour.
func (r *reporter) describe(mayDescribe feature.DescribeCheck) *report.Node {
	n := report.Node{
		ID: int32(r.host.ID), Roles: r.roles.String(), Version: report.Version,
		Descriptors: report.Descriptors{
			Limit: r.host.Budgets.Descriptors.Limit, Open: limits.OpenDescriptors(),
			Connections: r.metrics.connections(), MaxConnections: r.host.Budgets.Descriptors.Connections,
		},
		Memory: report.Memory{ResidentBytes: limits.ResidentBytes(), LimitBytes: r.host.Budgets.Memory.Limit},
		Disks:  r.disks(), Certificates: r.certificates(),
	}
	if r.host.Replicas != nil {
		feature.ReportLoadFailures(&n, r.metrics.groups.LoadFailures())
		feature.ReportLoadFailures(&n, r.metrics.transactions.LoadFailures())
		feature.ReportLoadFailures(&n, r.metrics.shareState.LoadFailures())
		for _, f := range r.features {
			if f.Report != nil {
				f.Report(&n, r.host.Image().Live(), mayDescribe)
			}
		}
		r.fitness.addTo(&n, r.host.Image().Live())
		reportShortISRs(&n, r.host.LiveImage(), mayDescribe)
	}
	return &n
}

// addHistory adds the latencies of the last hour, and with history its samples.
func (r *reporter) addHistory(n *report.Node, history bool) {
	r.mu.Lock()
	now := r.totals()
	samples := r.ring.Samples(now)
	r.mu.Unlock()
	n.Clock, n.UptimeMs, n.Fsync = time.Now().UTC(), now.Uptime.Milliseconds(), report.FsyncLatency(samples)
	n.RecentFsync = report.FsyncLatency(samples[max(len(samples)-2, 0):])
	if history {
		n.Samples = samples
	}
}

func (r *reporter) disks() (disks []report.Disk) {
	for _, u := range r.host.Logs.Usage() {
		d := report.Disk{
			Path: absolute(u.Path), TotalBytes: u.Total, FreeBytes: u.Free, MinFreeBytes: u.FreeMin, Full: u.Full,
			StalledMs: u.Stalled.Milliseconds(), Kind: string(u.Kind), RoundTripSeconds: u.RoundTrip.Seconds(),
		}
		if u.Err != nil {
			d.Offline = u.Err.Error()
		}
		disks = append(disks, d)
	}
	return disks
}

func (r *reporter) certificates() (all []report.Certificate) {
	expiries := r.metrics.certs.Expiries()
	for _, listener := range slices.Sorted(maps.Keys(expiries)) {
		all = append(all, report.Certificate{
			Listener: listener, Expires: expiries[listener].UTC(), Authority: r.metrics.certs.ExpiringAuthority(listener),
		})
	}
	return all
}

const (
	// offsetsPerStep is how many committed offsets may be measured for each sample, on average.
	offsetsPerStep = 2000
	// idleLagFactor stretches the interval while nothing seems to happen.
	idleLagFactor = 6
	// maxLagSteps is the longest interval between measurements: five minutes.
	maxLagSteps = 30
)

// lagSampler decides when the consumer lag is worth measuring again, because that takes time in
// proportion to the committed offsets, and requests to other brokers.
type lagSampler struct {
	measure func(context.Context) group.LagTotal
	// changes grows with every append on this broker, commits included, and every metadata change.
	changes func() int64

	last        group.LagTotal
	steady      bool  // the last two measurements agreed, and nothing had changed between them
	seenChanges int64 // before the last measurement
	age         int   // steps since then
}

// sample is called once every report.Step, and returns the latest lag in records.
func (s *lagSampler) sample(ctx context.Context) int64 {
	s.age++
	changes := s.changes()
	interval := 1 + s.last.Offsets/offsetsPerStep
	if s.steady && changes == s.seenChanges {
		if !s.last.Remote && s.last.Records != group.Unknown {
			return s.last.Records // only this broker could have changed it
		}
		interval *= idleLagFactor
	}
	if s.age >= min(interval, maxLagSteps) {
		measured := s.measure(ctx)
		s.steady = measured == s.last && changes == s.seenChanges
		s.last, s.seenChanges, s.age = measured, changes, 0
	}
	if s.last.Records == group.Unknown {
		return report.UnknownLag
	}
	return s.last.Records
}
