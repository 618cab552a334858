package config

var metricsRows = []row{
	{"ottla.metrics.topic.max.series", Int, "1000", ClusterWide, applied, atLeast(0),
		"Maximum topics with a series of their own in each per-topic metric on a broker. The others are summed " +
			"under the name (other)."},
}
