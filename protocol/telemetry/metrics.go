package telemetry

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	clientsDesc = prometheus.NewDesc("ottla_telemetry_clients",
		"Clients that have recently asked this node for their metrics subscription.", nil, nil)
	seriesDesc = prometheus.NewDesc("ottla_telemetry_series",
		"Series of client metrics that this node exports.", nil, nil)
	droppedDesc = prometheus.NewDesc("ottla_telemetry_dropped_points_total",
		"Data points of client metrics that were not exported, because of a limit or their type.", nil, nil)
)

// Describe sends nothing: the names are the clients', so the collector is an unchecked one.
func (m *Manager) Describe(chan<- *prometheus.Desc) {}

// Collect exports what the clients have pushed.
func (m *Manager) Collect(to chan<- prometheus.Metric) {
	type sample struct {
		series
		of *instance // only its id, principal and client are read, which never change
	}
	m.mu.Lock()
	m.forgetExpired(m.now())
	clients, dropped, samples := len(m.instances), m.dropped, make([]sample, 0, m.series)
	for _, e := range m.instances {
		in := e.Value.(*instance)
		for _, s := range in.series {
			samples = append(samples, sample{*s, in})
		}
	}
	m.mu.Unlock()

	to <- prometheus.MustNewConstMetric(clientsDesc, prometheus.GaugeValue, float64(clients))
	to <- prometheus.MustNewConstMetric(seriesDesc, prometheus.GaugeValue, float64(len(samples)))
	to <- prometheus.MustNewConstMetric(droppedDesc, prometheus.CounterValue, float64(dropped))
	for _, s := range samples {
		kind := prometheus.GaugeValue
		if s.counter {
			kind = prometheus.CounterValue
		}
		desc := prometheus.NewDesc(s.name, "Pushed by a client.", slices.Concat(clientLabels, s.labels), nil)
		client := []string{s.of.client.ID, s.of.id.String(), strings.ToValidUTF8(s.of.principal.String(), "?")}
		to <- prometheus.MustNewConstMetric(desc, kind, s.value, append(client, s.values...)...)
	}
}
