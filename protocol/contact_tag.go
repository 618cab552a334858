package protocol

// ContactTag is ottla's tagged field in DescribeCluster. Empty in a request, it asks whether the
// answering broker is in contact with the metadata quorum, which the broker knows without asking
// another node. Apache Kafka ignores it. In the response it holds, big-endian:
//
//	int32      the broker's id
//	int64      the milliseconds for which it has been out of contact; 0 if it is in contact
//	int32 ...  the ids of the controllers, only out of contact and with Describe on the cluster
const ContactTag = 10_001
