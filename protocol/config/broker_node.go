package config

// Who the node is, and where its data lies.
var nodeRows = []row{
	{"node.id", Int, null, ReadOnly, applied, atLeast(0),
		"Id of this node, unique in the cluster. If it is not set, the cluster assigns the lowest free id."},
	{"broker.id", Int, "-1", ReadOnly, applied, nil,
		"Older name of node.id, used when node.id is not set; -1 is unset."},
	{"broker.rack", String, null, ReadOnly, applied, nil,
		"Rack or availability zone of the broker. Replicas of a partition are spread across racks, and consumers " +
			"can fetch from a replica in their own rack."},
	{"process.roles", List, null, ReadOnly, applied, filledListOf("broker", "controller"),
		"Roles of the node: broker, controller, or both. If it is not set, the node has both."},
	{"log.dir", List, "/tmp/kafka-logs", ReadOnly, applied, filled,
		"Log directory, used if log.dirs is not set. If neither is set, ottla uses ./ottla-data instead of " +
			"Kafka's default."},
	{"log.dirs", List, null, ReadOnly, applied, filled,
		"Log directories, usually one per disk. The first one holds the metadata log."},
	{"cordoned.log.dirs", List, "", PerBroker, applied, distinct,
		"Log directories that get no new partitions; * is all of them."},
	{"metadata.log.dir", String, null, ReadOnly, inert, nil,
		"Directory of the metadata log. In ottla, it is always in the first log directory."},
	{"log.dir.failure.timeout.ms", Long, "30000", ReadOnly, inert, atLeast(1),
		"How long a broker that cannot report a failed log directory to the controller goes on before it stops. " +
			"Milliseconds."},
	{"num.recovery.threads.per.data.dir", Int, "2", ClusterWide, inert, atLeast(1),
		"Workers per log directory that load and flush logs at start and stop."},
	{"auto.create.topics.enable", Boolean, "true", ReadOnly, applied, nil,
		"Creates a topic when a client asks for the metadata of one that does not exist."},
	{"delete.topic.enable", Boolean, "true", ReadOnly, applied, nil,
		"Allows topics to be deleted."},
	{"num.partitions", Int, "1", ReadOnly, applied, atLeast(1),
		"Default number of partitions of a new topic."},
	{"default.replication.factor", Int, "1", ReadOnly, applied, nil,
		"Default replication factor of a new topic. If it is not set, a topic gets one replica per broker, up to " +
			"3, and more are added as brokers join."},
	{"max.request.partition.size.limit", Int, "2000", ReadOnly, applied, atLeast(1),
		"Maximum partitions in one DescribeTopicPartitions response."},
	{"broker.heartbeat.interval.ms", Int, "250", ReadOnly, applied, nil,
		"Interval between heartbeats to the controller; 2000 in Apache Kafka. At most a third of the controller's " +
			"broker.session.timeout.ms is used. Milliseconds."},
	{"broker.session.timeout.ms", Int, "2000", ReadOnly, applied, nil,
		"The controller fences a broker that is silent for this long; 9000 in Apache Kafka. If it is not set, " +
			"it is at least 4.5 times broker.heartbeat.interval.ms. Milliseconds."},
	{"initial.broker.registration.timeout.ms", Int, "60000", ReadOnly, inert, nil,
		"How long a starting broker tries to register, in milliseconds. In ottla, it waits until a controller " +
			"answers."},
	{"controlled.shutdown.enable", Boolean, "true", ReadOnly, applied, nil,
		"Moves leaderships to other brokers before the broker stops."},
}
