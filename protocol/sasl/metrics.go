package sasl

import (
	"cmp"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

// Metrics counts logins. A nil *Metrics counts nothing. No label value comes from a client.
type Metrics struct {
	logins, expired, fetches *prometheus.CounterVec
}

// NewMetrics registers the metrics of all SASL listeners of a node.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	return &Metrics{
		logins: metric.CounterVec(reg, "ottla_sasl_logins_total",
			"SASL logins by result: success, reauthenticated, invalid_credentials, expired, malformed, "+
				"unsupported_mechanism, unexpected_request or throttled.", "listener", "mechanism", "result"),
		expired: metric.CounterVec(reg, "ottla_sasl_sessions_expired_total",
			"Connections closed because the client did not re-authenticate in time.", "listener"),
		fetches: metric.CounterVec(reg, "ottla_sasl_jwks_fetches_total",
			"Fetches of the OAUTHBEARER signing keys by result: success or failure.", "listener", "result"),
	}
}

// open creates the series that an alert needs before the first failure.
func (m *Metrics) open(listener string, mechanisms []string) {
	if m == nil {
		return
	}
	m.expired.WithLabelValues(listener)
	for _, mechanism := range mechanisms {
		m.logins.WithLabelValues(listener, mechanism, "success")
		m.logins.WithLabelValues(listener, mechanism, string(InvalidCredentials))
	}
}

func (m *Metrics) login(listener, mechanism, result string) {
	if m != nil {
		m.logins.WithLabelValues(listener, cmp.Or(mechanism, "none"), result).Inc()
	}
}

func (m *Metrics) sessionExpired(listener string) {
	if m != nil {
		m.expired.WithLabelValues(listener).Inc()
	}
}

func (m *Metrics) keysFetched(listener string, ok bool) {
	if m == nil {
		return
	}
	result := "failure"
	if ok {
		result = "success"
	}
	m.fetches.WithLabelValues(listener, result).Inc()
}
