package protocol

// ReportTag is ottla's tagged field in DescribeCluster. In a request it asks for the answering node's
// report on itself in place of the list of nodes; a first byte of 1 asks for the history too. In the
// response it holds the report as JSON. Apache Kafka ignores it.
const ReportTag = 10_000
