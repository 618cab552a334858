package purger

import (
	"github.com/prometheus/client_golang/prometheus"

	"ottla/internal/base/metric"
)

type metrics struct {
	topics      prometheus.Gauge
	purgedEarly prometheus.Counter
}

func newMetrics(r prometheus.Registerer) metrics {
	return metrics{
		topics: metric.Gauge(r, "ottla_trash_topics", "Deleted topics in the cluster's trash."),
		purgedEarly: metric.Counter(r, "ottla_trash_purged_early_total",
			"Topics that the cluster has purged from the trash before their time, for disk space or a limit."),
	}
}
