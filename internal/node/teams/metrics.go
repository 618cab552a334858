package teams

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/controller/image"
	"ottla/internal/feature"
	"ottla/internal/meta/team"
	"ottla/protocol"
)

// metrics have the label team, of which a cluster has at most 1,000.
type metrics struct {
	image   func() *image.Image
	bytes   *prometheus.CounterVec
	counted map[string]bool // the teams in bytes; belongs to sampler.run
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
)

func newMetrics(h *feature.Host) *metrics {
	m := &metrics{image: h.Image, counted: map[string]bool{}}
	m.bytes = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "ottla_team_transferred_bytes_total",
		Help: "Bytes of records that clients have written to a team's topics on this broker, or read from them.",
	}, []string{"team", "operation"})
	h.Metrics.MustRegister(m, m.bytes)
	return m
}

func (m *metrics) moved(team string, op protocol.Operation, bytes int64) {
	m.counted[team] = true
	m.bytes.WithLabelValues(team, op.Name()).Add(float64(bytes))
}

func (m *metrics) forgetDeleted(teams *team.Directory) {
	for name := range m.counted {
		if teams.Team(name) == nil {
			m.bytes.DeletePartialMatch(prometheus.Labels{"team": name})
			delete(m.counted, name)
		}
	}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{storedBytes, maxBytes, partitions, maxPartitions} {
		to <- desc
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(to chan<- prometheus.Metric) {
	img := m.image()
	if img.Teams() == nil {
		return
	}
	live := map[*team.Team]int64{}
	for of, t := range img.TeamTopics() {
		if t.Trashed == nil {
			live[of] += int64(len(t.Partitions))
		}
	}
	for _, t := range img.Teams().Teams() {
		gauge := func(desc *prometheus.Desc, value int64) {
			to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), t.Name)
		}
		gauge(storedBytes, img.TeamBytes(t.Name))
		gauge(partitions, live[t])
		gauge(maxPartitions, t.PartitionLimit())
		if t.MaxBytes > 0 {
			gauge(maxBytes, t.MaxBytes)
		}
	}
}
