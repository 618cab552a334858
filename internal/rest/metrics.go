package rest

import (
	"cmp"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

type metrics struct{ requests *prometheus.CounterVec }

func newMetrics(r prometheus.Registerer) metrics {
	return metrics{metric.CounterVec(r, "ottla_rest_requests_total",
		"Requests to this node's REST API, by route and by the class of their HTTP status.", "route", "status")}
}

func (m metrics) count(r *request) {
	m.requests.WithLabelValues(cmp.Or(r.route, "none"), strconv.Itoa(r.status/100)+"xx").Inc()
}
