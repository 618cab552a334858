package sqs

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

// Metrics count the requests of a node's SQS clients.
type Metrics struct{ requests *prometheus.CounterVec }

// NewMetrics registers the metrics.
func NewMetrics(r prometheus.Registerer) *Metrics {
	requests := metric.CounterVec(r, "ottla_sqs_requests_total",
		"Requests to this node's SQS API, by action and by the class of their HTTP status.", "action", "status")
	return &Metrics{requests}
}

func (m *Metrics) count(action string, status int) {
	m.requests.WithLabelValues(action, strconv.Itoa(status/100)+"xx").Inc()
}
