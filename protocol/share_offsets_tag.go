package protocol

// KeepShareOffsetsTag is an empty tagged field of an AlterShareGroupOffsets request. With it, the partitions that
// the group consumes already keep their state, so the slower of two clients that create a queue does not reset it.
const KeepShareOffsetsTag = 10_000
