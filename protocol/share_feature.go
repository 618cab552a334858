package protocol

// ShareFeature is Kafka's feature that enables share groups.
const ShareFeature = "share.version"

// The levels of ShareFeature.
const (
	ShareGroupsLevel int16 = 1 // share groups (KIP-932)
	DeadLettersLevel int16 = 2 // their dead-letter topics (KIP-1191)
)

// From level QueueStateLevel of the feature MetadataFeature, queues may store that a failing record rests, the
// earlier values of DelaySeconds, and the order of a move task.
const (
	MetadataFeature       = "ottla.metadata"
	QueueStateLevel int16 = 8
)
