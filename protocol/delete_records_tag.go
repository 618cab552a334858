package protocol

// DeleteCompactedTag is an empty tagged field of a partition in a DeleteRecords request. With it, the leader deletes
// records even if the topic's cleanup.policy lacks delete, or if that aborts a transaction whose outcome only a lost
// object has. It needs AlterConfigs on the topic, like a change of the policy.
const DeleteCompactedTag = 10_000

// SkipTableTag is an empty tagged field of a DeleteTopics request, or of a partition in a DeleteRecords request.
// With it, the deletion does not wait until the topic's Iceberg table has the records.
const SkipTableTag = 10_001

// DeleteRefusalTag, of a partition in a DeleteRecords response, has the text of a POLICY_VIOLATION.
const DeleteRefusalTag = 10_000

// SkipsTable reports whether tags have SkipTableTag.
func SkipsTable(tags interface{ Each(func(uint32, []byte)) }) (found bool) {
	tags.Each(func(tag uint32, _ []byte) { found = found || tag == SkipTableTag })
	return found
}

// DeleteOverrides are the checks that a DeleteRecords request switches off.
type DeleteOverrides struct {
	AcceptLoss bool // DeleteCompactedTag
	SkipTable  bool // SkipTableTag
}

// TableBehindError refuses the deletion of records that a topic's table lacks.
type TableBehindError struct {
	Before Offset // that the deletion has named, or for -1 the high watermark
	Cause  error
}

func (e *TableBehindError) Error() string { return e.Cause.Error() }
func (e *TableBehindError) Unwrap() error { return e.Cause }
