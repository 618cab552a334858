package push

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/protocol"
)

const maxFailingSeries = 100

var (
	requestsTotal = prometheus.NewDesc("ottla_push_requests_total",
		"Attempts to push a record, by result (accepted, failed).", []string{"result"}, nil)
	requestsInFlight = prometheus.NewDesc("ottla_push_requests_in_flight", "Push requests under way.", nil, nil)
	failingQueues    = prometheus.NewDesc("ottla_push_failing",
		"1 for a queue that this broker cannot push, or whose last attempt failed, by cause (refused, denied, "+
			"connection, timeout, status, record, lease). At most 100 queues.", []string{"group", "cause"}, nil)
)

type totals struct{ accepted, failed atomic.Int64 }

// Describe implements prometheus.Collector.
func (p *Pusher) Describe(descs chan<- *prometheus.Desc) {
	descs <- requestsTotal
	descs <- requestsInFlight
	descs <- failingQueues
}

// Collect implements prometheus.Collector.
func (p *Pusher) Collect(metrics chan<- prometheus.Metric) {
	p.mu.Lock()
	queues := maps.Clone(p.queues)
	p.mu.Unlock()
	emit := func(d *prometheus.Desc, kind prometheus.ValueType, value int64, labels ...string) {
		metrics <- prometheus.MustNewConstMetric(d, kind, float64(value), labels...)
	}
	var inFlight, failing int64
	for _, group := range slices.Sorted(maps.Keys(queues)) {
		requests := int64(queues[group].senders.inFlight())
		inFlight += requests
		if cause := queues[group].health.cause(requests > 0); cause != "" && failing < maxFailingSeries {
			failing++
			emit(failingQueues, prometheus.GaugeValue, 1, protocol.GroupLabel(group), cause)
		}
	}
	emit(requestsInFlight, prometheus.GaugeValue, inFlight)
	emit(requestsTotal, prometheus.CounterValue, p.totals.accepted.Load(), "accepted")
	emit(requestsTotal, prometheus.CounterValue, p.totals.failed.Load(), "failed")
}
