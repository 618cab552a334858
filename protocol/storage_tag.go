package protocol

// ottla's tagged fields in DescribeCluster for tiered storage. A request holds JSON under one of them,
// and the broker answers with JSON under the same tag.
const (
	// StorageStatusTag asks what the broker knows. It needs Describe on the cluster.
	StorageStatusTag = 10_002
	// StorageCommandTag has the broker use the object store. It needs Alter on the cluster.
	StorageCommandTag = 10_003
	// TieredTopicsTag has a list of topics, and the answer those that are tiered or have a table. It is empty for
	// a caller without Describe on the cluster, which is no denial: tools ask before they try StorageStatusTag.
	TieredTopicsTag = 10_004
)
