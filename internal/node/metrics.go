package node

import (
	"cmp"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	model "github.com/prometheus/client_model/go"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/controller/quorum"
	"ottla/group"
	"ottla/group/runtime"
	"ottla/group/txn"
	"ottla/internal/base/mem"
	"ottla/internal/base/metric"
	"ottla/internal/base/usage"
	"ottla/internal/feature"
	"ottla/internal/meta/finding"
	"ottla/internal/meta/fitness"
	"ottla/internal/meta/report"
	"ottla/internal/node/vitals"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/listener/certs"
	"ottla/protocol/server"
	"ottla/protocol/telemetry"
	"ottla/replica"
)

// metrics is the node's own registry: two nodes in one process do not share metrics.
type metrics struct {
	registry     *prometheus.Registry
	log          *log.Metrics
	controller   *quorum.Metrics
	replica      *replica.Metrics
	server       *server.Metrics
	usage        *usage.Table
	groups       *runtime.Metrics
	transactions *txn.Metrics
	shareState   *runtime.Metrics // nil on a controller-only node
	certs        *certs.Metrics   // nil until a key store is loaded
}

func newMetrics() *metrics {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	showMemoryBudget(r)
	used := usage.New(time.Now())
	r.MustRegister(used)
	return &metrics{
		registry: r, log: log.NewMetrics(r), controller: quorum.NewMetrics(r), replica: replica.NewMetrics(r),
		server: server.NewMetrics(r), groups: runtime.NewMetrics(r, group.Topic), transactions: txn.NewMetrics(r),
		usage: used,
	}
}

// certificates returns the metrics that all key stores share.
func (m *metrics) certificates() *certs.Metrics {
	if m.certs == nil {
		m.certs = certs.NewMetrics(m.registry)
	}
	return m.certs
}

// scrapeTimeout bounds how long a client that stops reading can keep a scrape's result in memory.
const scrapeTimeout = time.Minute

// handler serves /metrics. Concurrent scrapes share one collection.
func (m *metrics) handler() http.Handler {
	h := promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{Registry: m.registry, CoalesceGather: true})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// This fails only on a closed connection, where the response fails too.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(scrapeTimeout))
		h.ServeHTTP(w, r)
	})
}

// Metrics serves what /metrics does, also on a node without an HTTP address.
func (n *Node) Metrics() http.Handler { return n.metrics.handler() }

// memoryLimitsOf returns a function that reads the memory limits of the coordinators from their metrics.
func memoryLimitsOf(groups *group.Coordinator, transactions *txn.Coordinator) func() ([]memoryLimit, error) {
	own := prometheus.NewRegistry() // gathering the node's registry would measure the lag of all groups
	groups.RegisterMemoryMetrics(own)
	transactions.RegisterMemoryMetrics(own)
	return func() (limits []memoryLimit, _ error) {
		families, err := own.Gather()
		for _, family := range families {
			for i, m := range family.GetMetric() { // each family has every setting, in the same order
				if i == len(limits) {
					limits = append(limits, memoryLimit{setting: m.GetLabel()[0].GetValue()})
				}
				switch family.GetName() {
				case "ottla_coordinator_memory_bytes":
					limits[i].usedBytes = int64(m.GetGauge().GetValue())
				case "ottla_coordinator_memory_limit_bytes":
					limits[i].limitBytes = int64(min(m.GetGauge().GetValue(), 1<<62))
				case "ottla_coordinator_memory_refusals_total":
					limits[i].refusals = int64(m.GetCounter().GetValue())
				}
			}
		}
		return limits, err
	}
}

// showClientMetrics adds what clients push to the returned manager.
func (m *metrics) showClientMetrics(v config.Values) *telemetry.Manager {
	manager := telemetry.NewManager(telemetry.Limits{
		MaxBytes: int(v.Int("telemetry.max.bytes")), MaxSeries: int(v.Int("ottla.telemetry.max.series")),
	})
	m.registry.MustRegister(manager)
	return manager
}

// showSecondCluster adds the gauge that both sides raise while a second cluster runs beside the first.
func (m *metrics) showSecondCluster(img func() *image.Image, bootstrappedTwice func() bool) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "ottla_cluster_split",
		Help: "1 while a second cluster, recovered from the first or bootstrapped in the place of one of its nodes, " +
			"runs beside it.",
	}, func() float64 {
		set := img().Config(config.Broker, "")
		if set[config.SecondClusters]+set[config.RunningOldNodes] != "" || bootstrappedTwice() {
			return 1
		}
		return 0
	}))
}

var (
	partitionStates = prometheus.NewDesc("ottla_cluster_partitions",
		"Partitions in the cluster by state (leaderless, under_replicated, reassigning), from this node's metadata. "+
			"A count of 0 is left out while that is stale.",
		[]string{"state"}, nil)
	unfinishedWork = prometheus.NewDesc("ottla_cluster_unfinished_partitions",
		"Partitions with planned work that has not finished (growth, decommission, drain, reassignment), from this "+
			"node's metadata. A count of 0 is left out while that is stale.",
		[]string{"work"}, nil)
	brokerStates = prometheus.NewDesc("ottla_cluster_brokers",
		"Registered brokers by state (active, fenced), from this node's metadata. A count of 0 is left out while "+
			"that is stale.",
		[]string{"state"}, nil)
	ledPartitions = prometheus.NewDesc("ottla_leader_partitions", "Partitions that this broker leads.", nil, nil)
	ledStates     = prometheus.NewDesc("ottla_leader_partition_states",
		"Partitions that this broker leads, by state (under_replicated, under_min_isr, at_min_isr, reassigning, "+
			"not_preferred). A partition can be in several. A count of 0 is left out while the metadata is stale.",
		[]string{"state"}, nil)
	metadataStale = prometheus.NewDesc("ottla_cluster_metadata_stale",
		"1 while this node's view of the cluster may be out of date: it reaches no leader of the metadata quorum, "+
			"or has not caught up since its start.",
		nil, nil)
)

// clusterCollector takes the gauges about the whole cluster from the image at each scrape. Every node
// exports them, so they survive a change of the active controller.
type clusterCollector struct {
	image   func() *image.Image
	isStale func(*image.Image) bool
}

// showPartitions adds the gauges about the whole cluster.
func (m *metrics) showPartitions(img func() *image.Image) {
	m.registry.MustRegister(clusterCollector{img, m.isStale})
}

// isStale reports whether the node's metadata may be out of date.
func (m *metrics) isStale(img *image.Image) bool {
	return img.ClusterID() == "" || valueOf(m.controller.HasLeader()).GetGauge().GetValue() == 0
}

func (clusterCollector) Describe(to chan<- *prometheus.Desc) {
	to <- partitionStates
	to <- unfinishedWork
	to <- brokerStates
	to <- metadataStale
}

func (c clusterCollector) Collect(to chan<- prometheus.Metric) {
	img := c.image()
	stale, flag := c.isStale(img), 0.0
	if stale {
		flag = 1
	}
	to <- prometheus.MustNewConstMetric(metadataStale, prometheus.GaugeValue, flag)
	collectCounts(to, partitionStates, countPartitionStates(img), stale)
	collectCounts(to, unfinishedWork, countUnfinished(img), stale)
	collectCounts(to, brokerStates, countBrokerStates(img), stale)
}

// collectCounts leaves out the zeros of stale metadata, because no failure is recorded without a quorum. The
// other counts stay, because no repair is recorded either.
func collectCounts(to chan<- prometheus.Metric, desc *prometheus.Desc, counts map[string]int, stale bool) {
	for label, count := range counts {
		if count > 0 || !stale {
			to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(count), label)
		}
	}
}

// leaderCollector counts the partitions that this broker leads, so a sum over the brokers has each of them once.
type leaderCollector struct {
	host    *feature.Host
	isStale func(*image.Image) bool
}

func (leaderCollector) Describe(to chan<- *prometheus.Desc) {
	to <- ledPartitions
	to <- ledStates
}

func (c leaderCollector) Collect(to chan<- prometheus.Metric) {
	img := c.host.Image()
	led, states := countLedPartitions(img, c.host.ID)
	to <- prometheus.MustNewConstMetric(ledPartitions, prometheus.GaugeValue, float64(led))
	collectCounts(to, ledStates, states, c.isStale(img))
}

var (
	steppedAsideNodes = prometheus.NewDesc("ottla_cluster_stepped_aside",
		"1 for each broker that has stepped aside, by cause (disk_slow, disk_stalled, cpu_starved, network_slow, "+
			"unreachable, link_cut), from this node's metadata. If this node has not, it has a 0 with the cause none.",
		[]string{"node", "cause"}, nil)
	diskProbe = prometheus.NewDesc("ottla_node_disk_probe_seconds",
		"Time of a small fsync, as the median of the last seconds. 0 on the only broker of a cluster.",
		[]string{"directory"}, nil)
	cpuDelay = prometheus.NewDesc("ottla_node_scheduling_delay_seconds",
		"Time that this broker waits for a CPU, as the median of the last seconds. 0 on the only broker of a cluster.",
		nil, nil)
	slowestLink = prometheus.NewDesc("ottla_node_round_trip_seconds",
		"Round trip to the slowest other broker, or how long that has not answered, as the median of the last seconds.",
		nil, nil)
)

// fitnessCollector exports the brokers that have stepped aside, and the figures by which this one is judged.
type fitnessCollector struct {
	node   protocol.BrokerID
	image  func() *image.Image
	vitals *vitals.Monitor // nil on a controller-only node
}

func (fitnessCollector) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{steppedAsideNodes, diskProbe, cpuDelay, slowestLink} {
		to <- desc
	}
}

func (c fitnessCollector) Collect(to chan<- prometheus.Metric) {
	gauge := func(desc *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	}
	img := c.image()
	for _, b := range img.Brokers() {
		if b.Unfit != nil {
			gauge(steppedAsideNodes, 1, strconv.Itoa(int(b.ID)), b.Unfit.Cause.String())
		}
	}
	if img.Unfit(c.node) == nil {
		gauge(steppedAsideNodes, 0, strconv.Itoa(int(c.node)), "none")
	}
	if c.vitals == nil {
		return
	}
	measured := cmp.Or(c.vitals.Report(), &fitness.Report{})
	gauge(cpuDelay, measured.CPU.Typical.Seconds())
	gauge(slowestLink, worstRoundTrip(measured).Seconds())
	for _, d := range c.vitals.Disks() {
		gauge(diskProbe, probeOf(measured, d.Directory).Typical.Seconds(), metric.PathLabel(d.Path))
	}
}

// showCopyLag adds the gauge that falls while copies advance.
func (m *metrics) showCopyLag(broker protocol.BrokerID, img func() *image.Image, replicas *replica.Manager) {
	m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "ottla_replica_copy_lag_records",
		Help: "Records that new replicas have yet to copy from the partitions that this broker leads.",
	}, func() (lag float64) {
		for t := range img().Live().Topics() {
			for n := range t.Partitions {
				lag += float64(copyLag(broker, t, int32(n), replicas))
			}
		}
		return lag
	}))
}

// The node's report reads these four, so the hot paths count nothing twice.

func (m *metrics) appends() int64 { return int64(valueOf(m.log.Appends()).GetCounter().GetValue()) }

func (m *metrics) connections() int {
	return int(valueOf(m.server.Connections()).GetGauge().GetValue())
}

func (m *metrics) produceLatencies() report.Histogram {
	return latencies(m.server.Latency(int16(kmsg.Produce)))
}

func (m *metrics) fsyncLatencies() report.Histogram { return latencies(m.log.Fsyncs()) }

// valueOf returns the value of a metric, or no value if it is nil.
func valueOf(metric prometheus.Metric) *model.Metric {
	value := new(model.Metric)
	if metric != nil {
		_ = metric.Write(value) // counters, gauges and histograms return no error
	}
	return value
}

func latencies(histogram prometheus.Metric) (h report.Histogram) {
	value, counted := valueOf(histogram).GetHistogram(), uint64(0)
	for _, b := range value.GetBucket() {
		h = h.Add(b.GetUpperBound(), int64(b.GetCumulativeCount()-counted))
		counted = b.GetCumulativeCount()
	}
	return h.Add(math.Inf(1), int64(value.GetSampleCount()-counted))
}

// showMemoryBudget adds the parts of the process's memory budget.
func showMemoryBudget(r prometheus.Registerer) {
	for part, bytes := range map[string]func() int64{
		"total":    func() int64 { return mem.Use().Total },
		"reserved": func() int64 { return mem.Use().Reserved },
		"measured": func() int64 { return mem.Use().Unreserved },
	} {
		r.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "ottla_memory_budget_bytes", ConstLabels: prometheus.Labels{"part": part},
			Help: "The memory budget: its total (0 without a limit), what is reserved, and what else is measured.",
		}, func() float64 { return float64(bytes()) }))
	}
}

var findingsDesc = prometheus.NewDesc("ottla_health_findings",
	"Findings of `ottla cluster health` that this node raises, by kind and severity (problem, warning, notice). "+
		"Every node raises those about the whole cluster that are in its metadata.",
	[]string{"kind", "severity"}, nil)

// findingsCollector gathers the findings at each scrape.
type findingsCollector func() ([]finding.Finding, error)

func (findingsCollector) Describe(to chan<- *prometheus.Desc) { to <- findingsDesc }

func (gather findingsCollector) Collect(to chan<- prometheus.Metric) {
	findings, err := gather()
	if err != nil {
		to <- prometheus.NewInvalidMetric(findingsDesc, err)
		return
	}
	counts := map[[2]string]float64{}
	for _, row := range finding.Rows() {
		if !row.SetUp {
			counts[[2]string{string(row.Kind), string(row.Severity)}] = 0
		}
	}
	for _, f := range findings {
		counts[[2]string{string(f.Kind), string(f.Severity)}]++
	}
	for labels, count := range counts {
		to <- prometheus.MustNewConstMetric(findingsDesc, prometheus.GaugeValue, count, labels[:]...)
	}
}
