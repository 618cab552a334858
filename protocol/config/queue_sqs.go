package config

import "strings"

// SQSPrefix starts the group and topic configs that hold what only the SQS API knows of a queue.
const SQSPrefix = "ottla.sqs."

// SQSMoveOrder names the group config from which a broker resumes a message move task with its starter's rights.
const SQSMoveOrder = "ottla.sqs.move.order"

// SQSWriterType is the type of the principal with which a broker writes the SQS API's own configs. No client has it.
const SQSWriterType = "SQS"

// sqsGroupRows do not make a group a queue.
var sqsGroupRows = []groupRow{
	extension("ottla.sqs.created.ms", Long, "0", atLeast(0),
		"When the SQS API created the queue, which consumes the topic of its own name. Unix milliseconds."),
	extension("ottla.sqs.modified.ms", Long, "0", atLeast(0),
		"When the SQS API last set the queue's attributes. Unix milliseconds."),
	extension("ottla.sqs.purged.ms", Long, "0", atLeast(0),
		"When the SQS API last purged the FIFO queue. A change ends its deduplication ids. Unix milliseconds."),
	extension("ottla.sqs.visibility.timeout.ms", Int, "-1", between(-1, maxQueueLockMs),
		"A VisibilityTimeout below the shortest record lock, or -1. It applies unless the group sets "+
			lockDurationName+". Milliseconds."),
	extension("ottla.sqs.receive.wait.ms", Int, "0", between(0, 20_000),
		"How long a ReceiveMessage without WaitTimeSeconds waits. Milliseconds."),
	extension("ottla.sqs.max.message.bytes", Int, "1048576", between(1024, mebi),
		"Largest message that the SQS API takes, if the topic's max.message.bytes allows it."),
	extension("ottla.sqs.deduplication.by.content", Boolean, "false", nil,
		"In a FIFO queue, a message without a deduplication id takes the hash of its body."),
	extension("ottla.sqs.deduplication.scope", String, "queue", oneOf("queue", "messageGroup"),
		"Where a FIFO queue looks for duplicates. With several partitions it is always the message group."),
	extension("ottla.sqs.throughput.limit", String, "perQueue", oneOf("perQueue", "perMessageGroupId"),
		"The FifoThroughputLimit that the SQS API reports. It limits nothing."),
	extension("ottla.sqs.redrive.target", String, "", nil,
		"TOPIC:QUEUE, the dead-letter queue of a RedrivePolicy. It applies while TOPIC is the group's "+dlqTopicName+"."),
	extension("ottla.sqs.redrive.allow.policy", String, "", nil,
		"Which queues may name this one in a new RedrivePolicy, as JSON."),
	extension("ottla.sqs.policy", String, "", nil, "The Policy that the SQS API reports. It grants and denies nothing."),
	extension("ottla.sqs.tags", String, "", nil, "The queue's tags, as a JSON object."),
	extension("ottla.sqs.move.tasks", String, "", nil, "Progress of the latest message move tasks. Brokers write it."),
	extension("ottla.sqs.move.cancel", String, "", nil, "Id of the message move task that has to stop."),
	extension(SQSMoveOrder, Password, null, nil,
		"Who started the active message move task, and what it moves. Only brokers can set it."),
	extension(SQSEarlierDelays, String, "", parsedBy(ParseEarlierDelays),
		"Default delays from before DelaySeconds changed, as TIMESTAMP:DELAY in milliseconds, separated by spaces. "+
			"Each applies to the records up to its timestamp."),
}

var sqsTopicRows = []topicRow{
	{row{"ottla.sqs.owned", Boolean, "false", ClusterWide, applied, nil,
		"The SQS API created the topic for the queue of its name, and deletes it with that queue."}, ""},
	{row{"ottla.sqs.redrive.enable", Boolean, "false", ClusterWide, applied, nil,
		"The topic takes the dead letters of a RedrivePolicy even if its name lacks " + dlqTopicName + ".prefix."}, ""},
}

// RedriveTarget returns the queue that a group's RedrivePolicy names, or "" if something other than the SQS API
// has chosen its dead-letter topic.
func RedriveTarget(group Values) string {
	topic, queue, _ := strings.Cut(group.String("ottla.sqs.redrive.target"), ":")
	if topic != group.String(dlqTopicName) {
		return ""
	}
	return queue
}

// DeduplicatesWholeQueue reports whether a group with these configs is a FIFO queue that is set to find duplicates
// among all its message groups. That needs a topic with one partition.
func DeduplicatesWholeQueue(group string, overrides map[string]string) bool {
	isFIFO := strings.HasSuffix(group, ".fifo") && overrides["ottla.share.order"] == "key"
	return isFIFO && overrides["ottla.sqs.deduplication.scope"] != "messageGroup"
}
