package protocol

// ReportTag is ottla's tagged field in DescribeCluster. In a request it asks for the answering node's
// report on itself in place of the list of nodes; a first byte of 1 asks for the history too. In the
// response it holds the report as JSON. Apache Kafka ignores it.
const ReportTag = 10_000

// SeriesTag is a tagged field of DescribeCluster that asks for the last hour of a topic, a group or a
// queue, or for the rates of topics. It holds the query as JSON, and in the response one broker's answer.
// It needs Describe on the cluster. Apache Kafka and releases before level 7 ignore it.
//
// Tag 10007 stays unused, because consoles before 1.0 send it.
const SeriesTag = 10_006
