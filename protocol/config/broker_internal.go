package config

// internalRows are the broker configs that Kafka accepts but does not document. Earlier releases of
// ottla took them for unknown names and accepted any value in any layer, so a value that Kafka would
// refuse is ignored with a warning and does not stop the start; see layer.get.
var internalRows = []row{
	{"producer.id.expiration.check.interval.ms", Int, "600000", ReadOnly, applied, atLeast(1),
		"Interval between checks for producers that are older than producer.id.expiration.ms. If it is not set, " +
			"it is at most log.retention.check.interval.ms. Milliseconds."},
	{"log.initial.task.delay.ms", Long, "30000", ReadOnly, applied, atLeast(0),
		"Time from the start to the first retention check. If it is not set, log.retention.check.interval.ms is " +
			"used. Milliseconds."},
	{"group.streams.task.offset.interval.ms", Int, "60000", ReadOnly, applied, atLeast(1),
		"Time between reports of changelog offsets that members of a streams group are told. Milliseconds."},
	{"group.streams.min.task.offset.interval.ms", Int, "15000", ReadOnly, applied, atLeast(1),
		"Smallest interval between reports of changelog offsets that a streams group may be given. Milliseconds."},
	{"group.streams.acceptable.recovery.lag", Long, "10000", ReadOnly, applied, atLeast(0),
		"Changelog lag up to which members of a streams group are told that they have caught up with a task."},
	{"group.streams.max.warmup.replicas", Int, "20", ReadOnly, applied, atLeast(0),
		"Largest streams.num.warmup.replicas that a streams group may be given."},
	{"group.streams.num.warmup.replicas", Int, "2", ReadOnly, inert, atLeast(0),
		"Maximum warm-up tasks of a streams group. The sticky assignor assigns none."},

	{"group.consumer.assignor.offload.enable", Boolean, "true", ClusterWide, inert, nil, offloadDoc},
	{"group.share.assignor.offload.enable", Boolean, "true", ClusterWide, inert, nil, offloadDoc},
	{"group.streams.assignor.offload.enable", Boolean, "true", ClusterWide, inert, nil, offloadDoc},
	{"group.consumer.regex.refresh.interval.ms", Int, "600000", ReadOnly, inert, atLeast(10000),
		"Interval between evaluations of subscribed regular expressions, in milliseconds. In ottla, they are " +
			"evaluated whenever topics or ACLs change."},
	{"group.share.initialize.retry.interval.ms", Int, "30000", ReadOnly, inert, atLeast(1),
		"Pause before a failed initialization of a share group's state is repeated, in milliseconds. In ottla, " +
			"the coordinator paces its own retries."},
	{"group.share.persister.class.name", String, "org.apache.kafka.server.share.persister.DefaultStatePersister",
		ReadOnly, inert, nil, "Class that stores the state of share groups. ottla loads no Java classes."},
	{"group.share.dlq.manager.class.name", String, "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager",
		ReadOnly, inert, nil, "Class that writes dead letters. ottla loads no Java classes."},
	{"share.coordinator.state.topic.prune.interval.ms", Int, "300000", ReadOnly, inert, atLeast(1),
		"Interval between deletions of redundant records from __share_group_state, in milliseconds. In ottla, " +
			"they are deleted after each checkpoint."},
	{"share.coordinator.cold.partition.snapshot.interval.ms", Int, "300000", ReadOnly, inert, atLeast(1),
		"Interval between snapshots of idle share partitions, in milliseconds. In ottla, a checkpoint includes them."},

	{"unclean.leader.election.interval.ms", Long, "300000", ReadOnly, inert, atLeast(1),
		"Interval between checks for unclean elections, in milliseconds. In ottla, the controller elects as soon " +
			"as it may."},
	{"unstable.api.versions.enable", Boolean, "false", ReadOnly, inert, nil,
		"Offers API versions that are not released. ottla has none."},
	{"unstable.feature.versions.enable", Boolean, "false", ReadOnly, inert, nil,
		"Offers feature levels that are not released. ottla has none."},
	{"server.max.startup.time.ms", Long, maxInt64, ReadOnly, inert, atLeast(0),
		"Time after which a node gives up starting, in milliseconds. In ottla, it waits until a controller answers."},
	{"controller.performance.sample.period.ms", Long, "60000", ReadOnly, inert, atLeast(100),
		"Interval between log lines about the controller's speed, in milliseconds. ottla has metrics instead."},
	{"controller.performance.always.log.threshold.ms", Long, "2000", ReadOnly, inert, atLeast(0),
		"Controller events that take longer are logged, in milliseconds. ottla has metrics instead."},
	{"internal.metadata.log.segment.bytes", Int, null, ReadOnly, inert, nil,
		"Segment size of the metadata log in Kafka's own tests. ottla's metadata log has its own format."},
	{"internal.metadata.max.batch.size.in.bytes", Int, "8388608", ReadOnly, inert, nil,
		"Largest batch of the metadata log in Kafka's own tests. ottla's metadata log has its own format."},
	{"internal.metadata.delete.delay.millis", Long, "60000", ReadOnly, inert, nil,
		"Delay before metadata files are deleted in Kafka's own tests. ottla's metadata log has its own format."},

	{"remote.log.index.file.cache.ttl.ms", Long, "900000", ReadOnly, inert, atLeast(-1),
		"How long an unused copy of a remote index is kept, in milliseconds. ottla has no tiered storage."},
	{"remote.log.manager.task.retry.backoff.ms", Long, "500", ReadOnly, inert, atLeast(1),
		"First pause after a failure of remote storage, in milliseconds. ottla has no tiered storage."},
	{"remote.log.manager.task.retry.backoff.max.ms", Long, "30000", ReadOnly, inert, atLeast(1),
		"Longest pause after a failure of remote storage, in milliseconds. ottla has no tiered storage."},
	{"remote.log.manager.task.retry.jitter", Double, "0.2", ReadOnly, inert, ratio(0.5),
		"Random share of the pause after a failure of remote storage. ottla has no tiered storage."},
}

func internalTable() []*Definition {
	out := make([]*Definition, len(internalRows))
	for i, r := range internalRows {
		out[i] = r.definition(Broker, nil)
		if out[i].Internal = true; out[i].Applied {
			out[i].Doc += " A stored dynamic value has no effect."
		}
	}
	return out
}
