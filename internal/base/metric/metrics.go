// Package metric creates and registers a Prometheus metric in one step, so that none is left unregistered.
// With a nil registerer the metric works, but is not exported.
package metric

import (
	"strconv"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Counter returns a counter without labels.
func Counter(r prometheus.Registerer, name, help string) prometheus.Counter {
	return promauto.With(r).NewCounter(prometheus.CounterOpts{Name: name, Help: help})
}

// CounterVec returns a counter with the given labels.
func CounterVec(r prometheus.Registerer, name, help string, labels ...string) *prometheus.CounterVec {
	return promauto.With(r).NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
}

// Gauge returns a gauge without labels.
func Gauge(r prometheus.Registerer, name, help string) prometheus.Gauge {
	return promauto.With(r).NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
}

// PathLabel returns a path as the value of a label. It quotes one that is not UTF-8, which would fail the whole scrape.
func PathLabel(path string) string {
	if !utf8.ValidString(path) {
		return strconv.Quote(path)
	}
	return path
}
