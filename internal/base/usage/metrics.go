package usage

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/meta/report"
	"ottla/protocol"
)

// seriesPerGauge is how many clients each gauge has at a time.
const seriesPerGauge = 10

var gauges = map[report.Measure]*prometheus.Desc{
	report.UsedBytesIn: prometheus.NewDesc("ottla_top_client_received_bytes_per_second",
		"Bytes of requests, for the 10 clients with the most.", []string{"user", "client_id"}, nil),
	report.UsedBytesOut: prometheus.NewDesc("ottla_top_client_sent_bytes_per_second",
		"Bytes of responses, for the 10 clients with the most.", []string{"user", "client_id"}, nil),
	report.UsedRequests: prometheus.NewDesc("ottla_top_client_requests_per_second",
		"Requests, for the 10 clients with the most.", []string{"user", "client_id"}, nil),
	report.UsedErrors: prometheus.NewDesc("ottla_top_client_errors_per_second",
		"Responses with an error code, for the 10 clients with the most.", []string{"user", "client_id"}, nil),
	report.UsedConnections: prometheus.NewDesc("ottla_top_client_connections_per_second",
		"New connections, for the 10 clients with the most.", []string{"user", "client_id"}, nil),
	report.UsedProducerIDs: prometheus.NewDesc("ottla_top_client_producer_ids_per_second",
		"New producer ids, for the 10 clients with the most.", []string{"user", "client_id"}, nil),
}

// Describe implements prometheus.Collector.
func (t *Table) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range gauges {
		to <- desc
	}
}

// Collect implements prometheus.Collector. It adds up the addresses of a client, which change too often for labels.
func (t *Table) Collect(to chan<- prometheus.Metric) {
	type labels struct{ user, clientID string }
	sums, at := map[labels]*report.Rates{}, t.since(time.Now())
	for _, a := range t.clients.current(at) {
		client := labels{protocol.Printable(a.subject.User), protocol.Printable(a.subject.ClientID)}
		if sums[client] == nil {
			sums[client] = new(report.Rates)
		}
		sums[client].Add(a.currentRates(at))
	}
	clients := slices.Collect(maps.Keys(sums))
	for m, desc := range gauges {
		slices.SortFunc(clients, func(a, b labels) int {
			return cmp.Or(cmp.Compare(sums[b][m], sums[a][m]),
				cmp.Compare(a.user, b.user), cmp.Compare(a.clientID, b.clientID))
		})
		for i, c := range clients[:min(len(clients), seriesPerGauge)] {
			if rate := sums[c][m]; rate > 0 || i == 0 { // one series stays, so that a chart shows 0
				to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, rate, c.user, c.clientID)
			}
		}
	}
}
