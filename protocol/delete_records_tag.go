package protocol

// DeleteCompactedTag is an empty tagged field of a partition in a DeleteRecords request. With it, the leader deletes
// records even if the topic's cleanup.policy lacks delete. It needs AlterConfigs on the topic, like a change of that.
const DeleteCompactedTag = 10_000
