package config

var rebuildRows = []row{
	{"ottla.rebuild.after.ms", Long, "600000", ClusterWide, applied, atLeast(-1),
		"How long a broker has to be down before its replicas are rebuilt on other brokers. Drained brokers are " +
			"exempt, and nothing is rebuilt while many brokers are down. Milliseconds; -1 turns rebuilding off."},
}
