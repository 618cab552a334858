package state

// PrincipalType is the type of the principal that owns copied group configs. It stands for an unknown user of the
// source, and so has no rights.
const PrincipalType = "Mirror"

// FollowedConfig reports whether a mirrored topic takes a config from its source. Those are the configs that say
// which records the topic accepts and how long it keeps them. See InitialConfig for the others.
func FollowedConfig(key string) bool {
	switch key {
	case "cleanup.policy", "retention.ms", "retention.bytes", "ottla.retention",
		"delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms", "min.cleanable.dirty.ratio",
		"segment.bytes", "segment.ms", "segment.jitter.ms", "segment.index.bytes", "index.interval.bytes",
		"internal.segment.bytes",
		"compression.type", "compression.gzip.level", "compression.lz4.level", "compression.zstd.level",
		"max.message.bytes", "max.decompressed.message.bytes", "ottla.validation",
		"message.timestamp.type", "message.timestamp.before.max.ms", "message.timestamp.after.max.ms",
		"errors.deadletterqueue.group.enable", "ottla.sqs.redrive.enable":
		return true
	}
	return false
}

// InitialConfig reports whether a mirrored topic takes a config from its source only while it has no value here.
// Users may change those, because most depend on this cluster's brokers and disks. The remaining configs are never
// copied: throttles name brokers, tiering and tables need an object store, and schema checks a registry.
func InitialConfig(key string) bool {
	switch key {
	case "min.insync.replicas", "unclean.leader.election.enable", "ottla.durability", "flush.messages", "flush.ms",
		"file.delete.delay.ms", "ottla.sqs.owned":
		return true
	}
	return false
}
