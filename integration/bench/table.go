package main

import (
	"slices"
	"time"
)

// workloads are all workloads, in the order in which they run by default.
var workloads = slices.Concat(
	recordWorkloads, requestWorkloads, costWorkloads, securityWorkloads, productionWorkloads, queueWorkloads,
	topicAndGroupWorkloads, ownClusterWorkloads, replicatedWorkloads,
	consoleWorkloads, registryWorkloads, sqsWorkloads, tieredWorkloads, mirrorWorkloads, icebergWorkloads,
	backupWorkloads, restWorkloads,
	disklessWorkloads,
)

var (
	bothDefaults = []variant{kafkaDefault, ottlaDefault}
	ottlaOnly    = []variant{ottlaDefault}

	produce128k = produce{batch: 128 << 10, conns: 1, depth: inFlight, bytes: 512e6}
	produce16k  = produce{batch: 16 << 10, conns: 4, depth: inFlight, bytes: 128e6}
)

// atDefaults compares the two brokers with their default settings. A goal of 0 is none.
func atDefaults(goal float64) []comparison { return []comparison{{ottlaDefault, kafkaDefault, goal}} }

// recordWorkloads produce and fetch on one node.
var recordWorkloads = []workload{
	{
		name: "produce-128k", what: "128 KiB batches, 1 connection, 5 in flight, acks=all",
		unit: "GB", partitions: 1, variants: bothDurabilities, comparisons: atBothDurabilities(0),
		run: produce128k.run,
	},
	{
		name: "produce-16k", what: "16 KiB batches, 4 connections, 5 in flight, 16 partitions, acks=all",
		unit: "GB", partitions: 16, variants: bothDurabilities, comparisons: atBothDurabilities(0),
		run: produce16k.run,
	},
	{
		name: "produce-1k", what: "1 KB batches, 10 connections, 5 in flight, 10 partitions, acks=all",
		unit: "GB", partitions: 10, variants: bothDurabilities, comparisons: atBothDurabilities(0),
		run: produce{batch: 1000, conns: 10, depth: inFlight, bytes: 16e6}.run,
	},
	{
		name: "exactly-once",
		what: "produce-16k without fsync, by plain, idempotent and transactional producers (a commit every 100 ms)",
		unit: "GB", partitions: 8, internal: transactionsTopic, produces: produce16k,
		variants: kindsOf(kafkaDefault, ottlaMemory), comparisons: exactlyOnceGoals(ottlaMemory, kafkaDefault),
	},
	{
		name: "exactly-once-durable", what: "exactly-once with an fsync before each acknowledgement",
		unit: "GB", partitions: 8, internal: transactionsTopic, produces: produce16k,
		variants: kindsOf(kafkaDurable, ottlaDefault), comparisons: exactlyOnceGoals(ottlaDefault, kafkaDurable),
	},
	{
		name: "fetch-cached", what: "read 256 MB 4 times from the page cache, 1 connection",
		unit: "GB", partitions: 1, fill: 256e6, variants: bothDefaults, comparisons: atDefaults(0),
		run: fetchCached,
	},
}

// topicAndGroupWorkloads load the controller and the group coordinator of one node.
var topicAndGroupWorkloads = []workload{
	{
		name: "topics", what: "create, describe and delete 100 topics of 100 partitions",
		unit: "request", variants: bothDefaults, comparisons: atDefaults(1), goalS: 1,
		run: createTopics{topics: 100, partitions: 100}.run,
	},
	{
		name: "topic-wide",
		what: "create, describe and delete one topic of 10,000 partitions (Apache Kafka accepts at most 9,999)",
		unit: "request", variants: ottlaOnly, goalS: 1,
		run: createTopics{topics: 1, partitions: 10_000}.run,
	},
	{
		name: "topics-many", what: "create, describe and delete 10,000 topics of one partition",
		unit: "request", variants: bothDefaults, comparisons: atDefaults(1), goalS: 1,
		run: createTopics{topics: 10_000, partitions: 1}.run,
	},
	{
		name: "groups",
		what: "1,000 groups of 5 members; each member has a connection, commits every second and heartbeats every 3 s",
		unit: "1,000 commits", per: 1000, partitions: 5, internal: offsetsTopic,
		variants: bothDurabilities, comparisons: atBothDurabilities(0.3),
		run: commits{groups: 1000, size: 5, seconds: 20}.run,
	},
	{
		name: "groups-pooled", what: "the groups workload over 50 shared connections",
		unit: "1,000 commits", per: 1000, partitions: 5, internal: offsetsTopic,
		variants: bothDurabilities, comparisons: atBothDurabilities(0.3),
		run: commits{groups: 1000, size: 5, seconds: 20, conns: 50}.run,
	},
	{
		name: "big-group", what: "500 members join one group at once and heartbeat every 500 ms, until it is stable",
		unit: "group", variants: bothDefaults, comparisons: atDefaults(1), goalS: 3,
		run: crowd{size: 500, interval: 500 * time.Millisecond}.run,
	},
	{
		name: "consumer-heartbeats", what: "1,000 consumer groups (KIP-848) of 5 members send heartbeats for 15 s",
		unit: "1,000 heartbeats", per: 1000, variants: bothDefaults, comparisons: atDefaults(0.3), partitions: 5,
		run: consumerHeartbeats{groups: 1000, size: 5, duration: 15 * time.Second}.run,
	},
	{
		name: "consumer-crowd", what: "1,000 members join one consumer group (KIP-848), until they share 10,000 partitions",
		unit: "group", variants: bothDefaults, comparisons: atDefaults(0.5), compared: sharedAfter,
		run: consumerCrowd{size: 1000, share: 10}.run,
	},
	{
		name: "load-offsets",
		what: "start a node with 1,000,000 offsets of 1,000 groups, 10 per commit, until every group answers",
		unit: "start", variants: ottlaOnly, goalS: 2,
		run: loadOffsets{groups: 1000, partitions: 1000, each: 10}.run,
	},
	{
		name: "load-commits", what: "load-offsets with one offset per commit",
		unit: "start", variants: ottlaOnly, goalS: 2,
		run: loadOffsets{groups: 1000, partitions: 1000, each: 1}.run,
	},
}

// ownClusterWorkloads start three ottla nodes for each run.
var ownClusterWorkloads = []workload{
	{
		name: "cluster-topics",
		what: "create 10,000 topics of 10 partitions on three nodes, one per request, until every node has them",
		unit: "1,000 topics", per: 1000, variants: ottlaOnly, goalS: 10, goalMB: 300,
		run: manyTopics{topics: 10_000, partitions: 10, each: 1}.run,
	},
	{
		name: "cluster-topics-bulk", what: "cluster-topics with 500 topics per request",
		unit: "1,000 topics", per: 1000, variants: ottlaOnly, goalS: 10, goalMB: 300,
		run: manyTopics{topics: 10_000, partitions: 10, each: 500}.run,
	},
	{
		name: "cluster-delete", what: "delete 10,000 topics, 500 per request, until no node has them",
		unit: "1,000 topics", per: 1000, variants: ottlaOnly, goalS: 3, goalMB: 300,
		run: manyTopics{topics: 10_000, partitions: 10, each: 500, then: deleteAll}.run,
	},
	{
		name: "cluster-list", what: "request the metadata of 10,000 topics from each node",
		unit: "request", variants: ottlaOnly, goalS: 1, goalMB: 300,
		run: manyTopics{topics: 10_000, partitions: 10, each: 500, then: listAll}.run,
	},
	{
		name: "cluster-idle", what: "three nodes with 10,000 idle topics",
		unit: "second", variants: ottlaOnly, goalMB: 300,
		run: manyTopics{topics: 10_000, partitions: 10, each: 500, then: idle}.run,
	},
	{
		name: "cluster-restart", what: "restart one of three nodes with 10,000 topics, until it has all metadata",
		unit: "start", variants: ottlaOnly, goalS: 2, goalMB: 300,
		run: manyTopics{topics: 10_000, partitions: 10, each: 500, then: restart}.run,
	},
	{
		name: "cluster-return", what: "cluster-restart for a node so far behind that it needs a snapshot",
		unit: "start", variants: ottlaOnly, goalS: 2, goalMB: 300,
		run: manyTopics{topics: 10_000, partitions: 10, each: 500, then: comeBack}.run,
	},
	{
		name: "cluster-partitions",
		what: "10,000 partitions with three replicas: a first and a further record in each, idle CPU, " +
			"and a killed node's return",
		variants: ottlaOnly, cold: true,
		run: manyPartitions{topics: 100, partitions: 100}.run,
	},
	{
		name: "partition-limits", what: "the file operations of cluster-partitions, without a broker",
		variants: ottlaOnly, cold: true,
		run: manyPartitions{topics: 100, partitions: 100}.limits,
	},
	{
		name: "catch-up",
		what: "one of three nodes returns and fetches 5 GB beside a producer; " +
			"targets: 150 MB/s or 80 % of the disk's write rate, and at most twice the producer's usual p99",
		unit: "GB", variants: ottlaOnly, cold: true,
		run: catchUp{bytes: 5e9, partitions: 12}.run,
	},
	{
		name: "move",
		what: "2 GB are reassigned at the default pace beside a producer of 1 MB/s; " +
			"target: a third of the disk's write rate",
		unit: "GB", variants: ottlaOnly, cold: true,
		run: move{bytes: 2e9, partitions: 12}.run,
	},
}

// replicatedWorkloads share a three-node cluster of each broker. Their topics have 6 partitions unless
// they say otherwise, 3 replicas and min.insync.replicas=2. Each run fails if an acknowledged record is missing.
// The produce workloads come first because they warm up Apache Kafka's JVMs, and the failover
// workloads last because they restart one.
var replicatedWorkloads = []workload{
	{
		name: "cluster-produce-128k",
		what: "three nodes, 128 KiB batches of 1 KB records, 5 in flight per leader, acks=all",
		unit: "GB", variants: bothDefaults, comparisons: atDefaults(0), goalMB: 400,
		replicated: replicatedProduce{batch: 128 << 10, record: recordBytes, bytes: 192e6}.run,
	},
	{
		name: "cluster-produce-1m",
		what: "three nodes, 1 MB batches of 1 KB records, 5 in flight per leader, acks=all",
		unit: "GB", variants: bothDefaults, comparisons: atDefaults(0),
		replicated: replicatedProduce{batch: 1e6, record: recordBytes, bytes: 256e6}.run,
	},
	{
		name: "cluster-produce-16k",
		what: "three nodes, 48 producers, 16 KiB batches of 1 KB records, 96 partitions, 5 in flight, acks=all",
		unit: "GB", partitions: 96, variants: bothDefaults, comparisons: atDefaults(0.2), goalMB: 400,
		replicated: replicatedProduce{batch: 16 << 10, record: recordBytes, conns: 16, bytes: 200e6}.run,
	},
	{
		name: "cluster-latency", what: "three nodes, 1,000 records/s of 1 KB from a producer to a consumer, acks=all",
		unit: "1,000 records", per: 1000, variants: bothDefaults, compared: latencyP99, comparisons: atDefaults(0),
		replicated: endToEnd{records: 6000}.run,
	},
	{
		name: "failover", what: "three nodes, 1,000 records/s, kill -9 of a leader that is not the active controller",
		variants: bothDefaults, compared: failoverGap, comparisons: atDefaults(0), cold: true,
		replicated: failover{}.run,
	},
	{
		name:     "failover-controller",
		what:     "three nodes, 1,000 records/s, kill -9 of a leader that is the active controller",
		variants: bothDefaults, compared: failoverGap, comparisons: atDefaults(0), cold: true,
		replicated: failover{controller: true}.run,
	},
}
