package config

// Copies of partitions, and who leads.
var replicationRows = []row{
	{"min.insync.replicas", Int, "1", ClusterWide, applied, atLeast(1),
		"Replicas that must be in sync for acks=all unless the topic says otherwise. If it is not set, a " +
			"partition with three or more replicas needs 2. Among the nodes' properties the highest value counts."},
	{"unclean.leader.election.enable", Boolean, "false", ClusterWide, applied, nil,
		"Elects an out-of-sync replica when no in-sync replica is available, unless the topic says otherwise. " +
			"Acknowledged records may be lost."},
	{"auto.leader.rebalance.enable", Boolean, "true", ReadOnly, applied, nil,
		"Returns leadership to the preferred replica a few seconds after it is in sync again."},
	{"leader.imbalance.check.interval.seconds", Long, "300", ReadOnly, inert, atLeast(1),
		"Interval between checks for preferred leader elections, in seconds. In ottla, a preferred replica leads " +
			"again a few seconds after it is in sync."},
	{"num.replica.fetchers", Int, "1", ClusterWide, inert, atLeast(1),
		"Connections per source broker over which partitions are copied."},
	{"num.replica.alter.log.dirs.threads", Int, null, ReadOnly, inert, nil,
		"Workers that move replicas between log directories; unset is one per directory."},
	{"replica.fetch.backoff.ms", Int, "1000", ReadOnly, inert, atLeast(0),
		"Pause after a failed fetch from a leader. Milliseconds."},
	{"replica.fetch.max.bytes", Int, "1048576", ReadOnly, inert, atLeast(0),
		"Bytes that a follower asks for per partition; a larger batch still comes through whole."},
	{"replica.fetch.min.bytes", Int, "1", ReadOnly, inert, nil,
		"Bytes for which a leader waits before it answers a follower, up to replica.fetch.wait.max.ms."},
	{"replica.fetch.response.max.bytes", Int, "10485760", ReadOnly, inert, atLeast(0),
		"Bytes that a follower asks for per request; a larger batch still comes through whole."},
	{"replica.fetch.wait.max.ms", Int, "500", ReadOnly, inert, nil,
		"Longest time that a leader holds back an answer to a follower. Milliseconds."},
	{"replica.high.watermark.checkpoint.interval.ms", Long, "5000", ReadOnly, applied, nil,
		"Interval between writes of the high watermarks to disk. Milliseconds."},
	{"replica.lag.time.max.ms", Long, "30000", ReadOnly, applied, nil,
		"A follower that has not caught up for this long leaves the in-sync replicas. Milliseconds."},
	{"replica.selector.class", String, null, ReadOnly, applied, nil,
		"Chooses the replica that a consumer fetches from. " +
			"org.apache.kafka.common.replica.RackAwareReplicaSelector sends a consumer with client.rack to a replica " +
			"in that rack. If it is not set, consumers fetch from the leader."},
	{"replica.socket.receive.buffer.bytes", Int, "65536", ReadOnly, inert, nil,
		"Receive buffer of a follower's socket."},
	{"replica.socket.timeout.ms", Int, "30000", ReadOnly, inert, nil,
		"How long a follower waits for an answer. Milliseconds."},
	{"controller.socket.timeout.ms", Int, "30000", ReadOnly, inert, nil,
		"How long a broker waits on its channel to the controller. Milliseconds."},
	{"follower.fetch.last.tiered.offset.enable", Boolean, "false", ClusterWide, inert, nil,
		"Lets a new follower of a tiered partition begin where remote storage ends."},
}
