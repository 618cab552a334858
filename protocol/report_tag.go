package protocol

// ReportTag is ottla's tagged field in DescribeCluster. In a request it asks for the answering node's
// report on itself in place of the list of nodes; a first byte of 1 asks for the history too. In the
// response it holds the report as JSON. Apache Kafka ignores it.
const ReportTag = 10_000

// These tagged fields of DescribeCluster hold a query as JSON, and in the response one broker's answer.
// They need Describe on the cluster. Apache Kafka and releases before level 7 ignore them.
const (
	// SeriesTag asks for the last hour of a topic, a group or a queue, or for the rates of topics.
	SeriesTag = 10_006
	// ClientsTag asks for the connections of clients.
	ClientsTag = 10_007
)
