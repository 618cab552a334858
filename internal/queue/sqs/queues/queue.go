package queues

import (
	"cmp"
	"maps"
	"strings"
	"time"

	"ottla/controller/image"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Configs of a group.
const (
	createdConfig         = "ottla.sqs.created.ms"
	modifiedConfig        = "ottla.sqs.modified.ms"
	purgedConfig          = "ottla.sqs.purged.ms"
	shortVisibilityConfig = "ottla.sqs.visibility.timeout.ms"
	receiveWaitConfig     = "ottla.sqs.receive.wait.ms"
	messageBytesConfig    = "ottla.sqs.max.message.bytes"
	byContentConfig       = "ottla.sqs.deduplication.by.content"
	scopeConfig           = "ottla.sqs.deduplication.scope"
	throughputConfig      = "ottla.sqs.throughput.limit"
	redriveTargetConfig   = "ottla.sqs.redrive.target"
	redriveAllowConfig    = "ottla.sqs.redrive.allow.policy"
	policyConfig          = "ottla.sqs.policy"
	tagsConfig            = "ottla.sqs.tags"
	moveTasksConfig       = "ottla.sqs.move.tasks"
	moveCancelConfig      = "ottla.sqs.move.cancel"

	offsetResetConfig     = "share.auto.offset.reset"
	lockConfig            = "share.record.lock.duration.ms"
	deliveryLimitConfig   = "share.delivery.count.limit"
	delayHeadersConfig    = "ottla.share.delay.enable"
	delayConfig           = "ottla.share.delay.ms"
	ttlConfig             = "ottla.share.ttl.ms"
	ttlActionConfig       = "ottla.share.ttl.action"
	orderConfig           = "ottla.share.order"
	deadLetterTopicConfig = "errors.deadletterqueue.topic.name"
	deadLetterCopyConfig  = "errors.deadletterqueue.copy.record.enable"
)

// Configs of a topic.
const (
	ownedConfig            = "ottla.sqs.owned"
	redriveEnableConfig    = "ottla.sqs.redrive.enable"
	deadLetterEnableConfig = "errors.deadletterqueue.group.enable"
	batchBytesConfig       = "max.message.bytes"
	retentionConfig        = "retention.ms"
)

const (
	fifoSuffix = ".fifo"
	perGroup   = "messageGroup" // a DeduplicationScope
	// headerBytes is what a message's batch takes beyond its size by SQS's count, and letterBytes what its dead
	// letter takes beyond that.
	headerBytes = 16 << 10
	letterBytes = 80 << 10

	newTopicBatchBytes = api.MaxMessageBytes + headerBytes + letterBytes
)

// queue is a queue at one version of the metadata. It does not change.
type queue struct {
	api.Queue
	version      protocol.Offset
	layout       *image.Topic // without partitions if the topic is yet to be created
	group, topic config.Values
}

func newQueue(name string, t *image.Topic, group, topic config.Values) *queue {
	q := &queue{layout: t, group: group, topic: topic, Queue: api.Queue{
		Name: name, Topic: t.Name, TopicID: t.ID,
		VisibilityTimeout: group.Millis(lockConfig),
		ReceiveWait:       group.Millis(receiveWaitConfig),
		MaxMessageBytes:   int(min(group.Int(messageBytesConfig), max(topic.Int(batchBytesConfig)-headerBytes, 1024))),
		DelayHeaders:      group.Bool(delayHeadersConfig),
		FIFO:              strings.HasSuffix(name, fifoSuffix) && group.String(orderConfig) == "key",
	}}
	if ms := group.Int(shortVisibilityConfig); ms >= 0 && group.Override[lockConfig] == "" {
		q.VisibilityTimeout = time.Duration(ms) * time.Millisecond
	}
	if q.FIFO {
		q.CreatedMs = cmp.Or(group.Int(createdConfig), config.PredecessorOf(group.Override).DeletedMs)
		q.PurgedMs = group.Int(purgedConfig)
		q.ContentDeduplication = group.Bool(byContentConfig)
		q.DeduplicatePerGroup = group.String(scopeConfig) == perGroup || len(t.Partitions) > 1
	}
	return q
}

// with returns the queue after some changes of its configs.
func (q *queue) with(group, topic map[string]*string) *queue {
	return newQueue(q.Name, q.layout, changed(q.group, group), changed(q.topic, topic))
}

func changed(v config.Values, changes map[string]*string) config.Values {
	v.Override = maps.Collect(maps.All(v.Override))
	for name, value := range changes {
		if delete(v.Override, name); value != nil {
			v.Override[name] = *value
		}
	}
	return v
}

func madeBySQS(group config.Values) bool { return group.Int(createdConfig) > 0 }

// deadLetterQueue returns the name under which the SQS API shows where a group's dead letters go, or "".
func deadLetterQueue(group config.Values) string {
	return cmp.Or(config.RedriveTarget(group), group.String(deadLetterTopicConfig))
}

// nameInARN returns the queue's name in arn:PARTITION:sqs:REGION:ACCOUNT:NAME.
func nameInARN(arn string) (name string, ok bool) {
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) < 6 || parts[0] != "arn" || parts[2] != "sqs" || parts[5] == "" {
		return "", false
	}
	return parts[5], true
}
