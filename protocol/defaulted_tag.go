package protocol

// DefaultedTag, without a value, in a resource of a DescribeConfigs request asks whether a value only looks as if a
// person had chosen it. The answer is one byte under the same tag. It is 1 for a topic whose replication factor the
// cluster chooses, and for a cluster whose min.insync.replicas an earlier release has stored by itself.
const DefaultedTag = 10_000
