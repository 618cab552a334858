package teams

import (
	"maps"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/internal/meta/team"
	"ottla/protocol"
)

// metrics have the label team, of which a cluster has at most 1,000.
type metrics struct {
	image func() *image.Image

	mu          sync.Mutex
	transferred map[transfer]int64
}

type transfer struct {
	team string
	op   protocol.Operation
}

func teamGauge(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"team"}, nil)
}

var (
	storedBytes = teamGauge("ottla_team_stored_bytes",
		"One copy of what a team stores on the disks of all brokers. Each broker reports the same value.")
	maxBytes      = teamGauge("ottla_team_max_bytes", "The limit of a team's stored bytes, if it has one.")
	partitions    = teamGauge("ottla_team_partitions", "Partitions of a team's topics in the whole cluster.")
	maxPartitions = teamGauge("ottla_team_max_partitions", "The limit of a team's partitions.")

	transferredBytes = prometheus.NewDesc("ottla_team_transferred_bytes_total",
		"Bytes of records that clients have written to a team's topics on this broker, or read from them.",
		[]string{"team", "operation"}, nil)
)

func newMetrics(h *feature.Host) *metrics {
	m := &metrics{image: h.Image, transferred: map[transfer]int64{}}
	h.Metrics.MustRegister(m)
	return m
}

func (m *metrics) moved(team string, op protocol.Operation, bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.transferred[transfer{team, op}] += bytes
}

func (m *metrics) forgetDeleted(teams *team.Directory) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.transferred, func(t transfer, _ int64) bool { return teams.Team(t.team) == nil })
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{storedBytes, maxBytes, partitions, maxPartitions, transferredBytes} {
		to <- desc
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(to chan<- prometheus.Metric) {
	img := m.image()
	if img.Teams() == nil {
		return
	}
	sizes := img.TeamSizes()
	m.mu.Lock()
	transferred := maps.Clone(m.transferred)
	m.mu.Unlock()
	for _, t := range img.Teams().Teams() {
		for _, op := range []protocol.Operation{protocol.OpWrite, protocol.OpRead} {
			bytes := float64(transferred[transfer{t.Name, op}])
			to <- prometheus.MustNewConstMetric(transferredBytes, prometheus.CounterValue, bytes, t.Name, op.Name())
		}
		gauge := func(desc *prometheus.Desc, value int64) {
			to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), t.Name)
		}
		gauge(storedBytes, img.TeamBytes(t.Name))
		gauge(partitions, int64(sizes[t].Partitions))
		gauge(maxPartitions, t.PartitionLimit())
		if t.MaxBytes > 0 {
			gauge(maxBytes, t.MaxBytes)
		}
	}
}
