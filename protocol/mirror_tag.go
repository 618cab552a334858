package protocol

// ottla's tagged fields in DescribeCluster for mirrors. A request holds JSON under one of them, and the broker
// answers with JSON under the same tag.
const (
	// MirrorStatusTag asks for the status of mirrors. It needs Describe on the cluster.
	MirrorStatusTag = 10_030
	// MirrorCommandTag creates, changes or deletes a mirror. It needs Alter on the cluster.
	MirrorCommandTag = 10_031
)
