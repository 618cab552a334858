package certs

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Metrics describes the stores of a node, by listener. A nil *Metrics counts nothing.
type Metrics struct {
	expiry   *prometheus.GaugeVec
	failures *prometheus.CounterVec
	expiries sync.Map // of expiry, by listener
}

// NewMetrics registers the metrics. Call it once per node.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		expiry: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "ottla_tls_certificate_expiry_timestamp_seconds",
			Help: "Unix time at which a listener's certificate, or an authority in its chain, expires first.",
		}, []string{"listener"}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "ottla_tls_reload_failures_total",
			Help: "Changes of a listener's key store or trust store that could not be loaded.",
		}, []string{"listener"}),
	}
	reg.MustRegister(m.expiry, m.failures)
	return m
}

func (m *Metrics) loaded(listener string, e expiry) {
	if m == nil {
		return
	}
	m.failures.WithLabelValues(listener) // starts the series at 0, so that an alert sees the first failure
	if !e.expires.IsZero() {
		m.expiry.WithLabelValues(listener).Set(float64(e.expires.Unix()))
		m.expiries.Store(listener, e)
	}
}

// Expiries returns when the first certificate in the chain of each listener expires.
func (m *Metrics) Expiries() map[string]time.Time {
	all := map[string]time.Time{}
	if m != nil {
		for listener, e := range m.expiries.Range {
			all[listener.(string)] = e.(expiry).expires
		}
	}
	return all
}

// ExpiringAuthority returns the subject of the authority that a listener's time in Expiries belongs to.
// It returns "" if the listener's own certificate expires first.
func (m *Metrics) ExpiringAuthority(listener string) string {
	if m != nil {
		if e, ok := m.expiries.Load(listener); ok {
			return e.(expiry).authority
		}
	}
	return ""
}

func (m *Metrics) reloadFailed(listener string) {
	if m != nil {
		m.failures.WithLabelValues(listener).Inc()
	}
}
