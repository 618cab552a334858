package config

import (
	"slices"
	"strings"

	"ottla/internal/base/marker"
)

// topicRow is a row and the broker config that it falls back to.
type topicRow struct {
	row
	fallback string // empty: none. Its group of alike configs counts as a whole
}

// CompactedGrowth is the topic config that lets a compacted topic with records gain partitions.
const CompactedGrowth = "ottla.compacted.growth.enable"

var compressionTypes = []string{"uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"}

var topicRows = []topicRow{
	{row{"cleanup.policy", List, "delete", ClusterWide, applied, listOf("compact", "delete"),
		// The first sentence is Apache Kafka's: there is a client whose tests look for it.
		"This config designates the retention policy to use on log segments. 'delete' drops whole segments by age and size, 'compact' keeps the newest record of every key, both together do both, empty keeps everything."}, "log.cleanup.policy"},
	{row{"compression.gzip.level", Int, "-1", ClusterWide, applied, gzipLevel,
		"Level used when this broker compresses with gzip, 1 (fast) to 9 (small); -1 is the codec's own default."}, "compression.gzip.level"},
	{row{"compression.lz4.level", Int, "9", ClusterWide, applied, between(1, 17),
		"Level used when this broker compresses with lz4, 1 (fast) to 17 (small)."}, "compression.lz4.level"},
	{row{"compression.type", String, "producer", ClusterWide, applied, oneOf(compressionTypes...),
		"Codec in which batches are stored. 'producer' keeps the producer's codec; with any other value the " +
			"broker recompresses batches that arrive in a different one."}, "compression.type"},
	{row{"compression.zstd.level", Int, "3", ClusterWide, applied, between(-131072, 22),
		"Level used when this broker compresses with zstd, -131072 (fast) to 22 (small)."}, "compression.zstd.level"},
	{row{"delete.retention.ms", Long, "86400000", ClusterWide, applied, atLeast(0),
		"How long a compacted topic keeps the tombstone of a deleted key, so that a reader who started before can still see it. Milliseconds."}, "log.cleaner.delete.retention.ms"},
	{row{DisklessEnable, Boolean, "false", ClusterWide, applied, nil,
		"Writes records straight to the object store, and replicates only pointers to them. A produce request " +
			"then takes some hundred milliseconds. It also sets remote.storage.enable."}, ""},
	{row{"errors.deadletterqueue.group.enable", Boolean, "false", ClusterWide, applied, nil,
		"Lets share groups write the records that they cannot deliver to this topic."}, ""},
	{row{"file.delete.delay.ms", Long, "60000", ClusterWide, applied, atLeast(0),
		"How long the files of a deleted segment stay on disk. Milliseconds."}, "log.segment.delete.delay.ms"},
	{row{"flush.messages", Long, maxInt64, ClusterWide, applied, atLeast(1),
		"Forces an fsync after this many records. With ottla.durability=durable, records produced with acks=all " +
			"are synced before they are acknowledged, whatever this value is."}, "log.flush.interval.messages"},
	{row{"flush.ms", Long, maxInt64, ClusterWide, applied, atLeast(0),
		"Forces the log to disk when a record has waited this long in memory. Milliseconds."}, "log.flush.interval.ms"},
	{row{"follower.replication.throttled.replicas", List, "", ClusterWide, applied, throttledReplicas("follower.replication.throttled.replicas"),
		"Replicas whose replication is throttled on the follower: PARTITION:BROKER pairs, or * for all."}, ""},
	{row{"index.interval.bytes", Int, "4096", ClusterWide, applied, atLeast(0),
		"Bytes of log between two entries of the offset index. A smaller value makes lookups read less and the " +
			"index larger."}, "log.index.interval.bytes"},
	{row{"internal.segment.bytes", Int, null, ClusterWide, applied, atLeast(1),
		"Overrides segment.bytes, and may be below 1 MiB. It is meant for tests."}, ""},
	{row{"leader.replication.throttled.replicas", List, "", ClusterWide, applied, throttledReplicas("leader.replication.throttled.replicas"),
		"Replicas whose replication is throttled on the leader: PARTITION:BROKER pairs, or * for all."}, ""},
	{row{"local.retention.bytes", Long, "-2", ClusterWide, applied, atLeast(-2),
		"Bytes of a tiered partition that stay on local disk; -2 takes retention.bytes."}, "log.local.retention.bytes"},
	{row{"local.retention.ms", Long, "-2", ClusterWide, applied, atLeast(-2),
		"Milliseconds for which segments of a tiered partition stay on local disk; -2 takes retention.ms."}, "log.local.retention.ms"},
	{row{"max.compaction.lag.ms", Long, maxInt64, ClusterWide, applied, atLeast(1),
		"Longest time that a record of a compacted topic stays uncompacted. Milliseconds. If it is not set " +
			"here or on the broker, it is 7 days more than min.compaction.lag.ms."}, "log.cleaner.max.compaction.lag.ms"},
	{row{"max.decompressed.message.bytes", Int, maxArray, ClusterWide, applied, between(1, maxArrayBytes),
		"Largest record of a compressed batch after decompression, in bytes."}, "max.decompressed.message.bytes"},
	{row{"max.message.bytes", Int, "1048588", ClusterWide, applied, atLeast(0),
		"Largest batch that producers may write, in bytes, as it arrives (compressed). A dead-letter topic " +
			"defaults to 257 MiB."}, "message.max.bytes"},
	{row{"message.timestamp.after.max.ms", Long, maxInt64, ClusterWide, applied, atLeast(0),
		"How far a record's own timestamp may lie ahead of the broker's clock. Milliseconds; checked only with CreateTime."}, "log.message.timestamp.after.max.ms"},
	{row{"message.timestamp.before.max.ms", Long, maxInt64, ClusterWide, applied, atLeast(0),
		"How far a record's own timestamp may lie behind the broker's clock. Milliseconds; checked only with CreateTime."}, "log.message.timestamp.before.max.ms"},
	{row{"message.timestamp.type", String, "CreateTime", ClusterWide, applied, oneOf("CreateTime", "LogAppendTime"),
		"Source of record timestamps: CreateTime keeps the producer's, LogAppendTime uses the broker's clock at " +
			"the append."}, "log.message.timestamp.type"},
	{row{"min.cleanable.dirty.ratio", Double, "0.5", ClusterWide, applied, ratio(1),
		"Fraction of the log that must be uncompacted before it is compacted again. A lower value saves disk " +
			"space and costs I/O."}, "log.cleaner.min.cleanable.ratio"},
	{row{"min.compaction.lag.ms", Long, "0", ClusterWide, applied, atLeast(0),
		"Minimum age of a record before it is compacted, so that consumers can see every version. Milliseconds."}, "log.cleaner.min.compaction.lag.ms"},
	{row{"min.insync.replicas", Int, "1", ClusterWide, applied, atLeast(1),
		"Replicas that must be in sync for a write with acks=all to be accepted, and for the high watermark to " +
			"advance. If it is not set, a partition with three or more replicas needs 2."}, "min.insync.replicas"},
	{row{marker.BackupExclude, Boolean, "false", ClusterWide, applied, nil,
		"Leaves the topic's records out of the continuous backup from now on. Earlier moments keep them until they " +
			"expire, or until 'ottla backup purge'."}, ""},
	{row{CompactedGrowth, Boolean, "false", ClusterWide, applied, nil,
		"Allows adding partitions to a compacted topic that has records. Keys then move to other partitions, and " +
			"their old values stay where no later value or tombstone removes them."}, ""},
	{row{"ottla.durability", String, "durable", ClusterWide, applied, oneOf(durabilities...),
		"When a write is acknowledged and visible: 'durable' once every in-sync replica has synced it to disk, " +
			"'memory' once it is in their page cache, as in Apache Kafka."}, "ottla.durability"},
	{row{Retention, String, "limits", ClusterWide, applied, oneOf("limits", RetainUntilFinished),
		"What deletes records: with 'limits', retention.ms and retention.bytes do. With 'until-finished', a record " +
			"stays until every queue on the topic has finished it, and is then deleted, whether or not consumer " +
			"groups have read it."}, ""},
	{row{"ottla.validation", String, "records", ClusterWide, applied, oneOf("records", "header"),
		"What is checked of a compressed batch: 'records' decompresses it and checks every record, 'header' checks " +
			"only the header and CRC. With 'header', a faulty producer can store a batch that stops all consumers. " +
			"Records are always checked if the topic is compacted, checks schemas, or sets compression.type or a lower " +
			"max.decompressed.message.bytes."}, ""},
	{row{"preallocate", Boolean, "false", ClusterWide, inert, nil,
		"Reserves the disk blocks of a new segment at once."}, "log.preallocate"},
	{row{"remote.copy.lag.bytes", Long, "-1", ClusterWide, applied, atLeast(-1),
		"Bytes of newer records after which a segment may be copied to remote storage."}, "log.remote.copy.lag.bytes"},
	{row{"remote.copy.lag.ms", Long, "0", ClusterWide, applied, atLeast(-1),
		"Age at which a segment may be copied to remote storage. Milliseconds."}, "log.remote.copy.lag.ms"},
	{row{"remote.log.copy.disable", Boolean, "false", ClusterWide, applied, nil,
		"Stops copying a tiered topic's segments to remote storage; what is there stays readable."}, ""},
	{row{"remote.log.delete.on.disable", Boolean, "false", ClusterWide, applied, nil,
		"Deletes a topic's remote data when tiering is switched off for it."}, ""},
	{row{"remote.storage.enable", Boolean, "false", ClusterWide, applied, nil,
		"Copies the topic's records to the object store, so that local retention can be short. Compacted topics " +
			"can be tiered too."}, ""},
	{row{"retention.bytes", Long, "-1", ClusterWide, applied, nil,
		"Bytes that a partition may hold before its oldest segments are deleted; -1 is no limit."}, "log.retention.bytes"},
	{row{"retention.ms", Long, "604800000", ClusterWide, applied, atLeast(-1),
		"How long records are kept after their arrival, whatever their timestamps. Milliseconds; -1 is forever."},
		"log.retention.ms"},
	{row{"segment.bytes", Int, "1073741824", ClusterWide, applied, atLeast(14),
		"Size at which a new segment file begins. Retention works by whole segments, and no batch may be " +
			"larger."}, "log.segment.bytes"},
	{row{"segment.index.bytes", Int, "10485760", ClusterWide, applied, atLeast(4),
		"Largest offset index of a segment, in bytes; a full index begins a new segment."}, "log.index.size.max.bytes"},
	{row{"segment.jitter.ms", Long, "0", ClusterWide, applied, atLeast(0),
		"Maximum random time subtracted from segment.ms, so that many partitions do not roll their segments at " +
			"once. Milliseconds."}, "log.roll.jitter.ms"},
	{row{"segment.ms", Long, "604800000", ClusterWide, applied, atLeast(1),
		"Age at which a segment is closed even if it is not full, so that retention can reach it. Milliseconds."}, "log.roll.ms"},
	{row{"unclean.leader.election.enable", Boolean, "false", ClusterWide, applied, nil,
		"Elects an out-of-sync replica when no in-sync replica is available. Acknowledged records may be lost."}, "unclean.leader.election.enable"},
}

func topicTable() []*Definition {
	out := make([]*Definition, 0, len(topicRows)+len(schemaRows))
	for _, r := range slices.Concat(topicRows, kafka3TopicRows, sqsTopicRows, schemaRows, icebergTopicRows) {
		synonyms := synonymsOf(r.fallback)
		if synonyms == nil && r.fallback != "" {
			synonyms = []Synonym{{r.fallback, 1}}
		}
		d := r.definition(Topic, synonyms)
		d.Internal = strings.HasPrefix(d.Name, "internal.")
		out = append(out, d)
	}
	return out
}
