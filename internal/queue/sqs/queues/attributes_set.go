package queues

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol/config"
)

// retentionMargin keeps a record in the log while a lease that began before its expiry can last.
const retentionMargin = lease.MaxDuration + time.Hour

type setAttributesRequest struct {
	queueURL
	Attributes map[string]string
}

func (d *Directory) setQueueAttributes(ctx context.Context, c *api.Call, r *setAttributesRequest) (api.Empty, error) {
	if r.Attributes == nil {
		return api.Empty{}, api.Missing("Attributes")
	}
	return api.Empty{}, d.alter(ctx, c, r.QueueURL, func(e *edit) error {
		e.set(modifiedConfig, time.Now().UnixMilli())
		// A client that writes back what it has read has not asked for expiry, or for dropping instead of dead letters.
		return e.setAttributes(ctx, withoutPeriod(r.Attributes, e.q.retention()))
	})
}

// withoutPeriod returns the attributes without a MessageRetentionPeriod that has this value.
func withoutPeriod(attributes map[string]string, period time.Duration) map[string]string {
	attributes = maps.Clone(attributes)
	if attributes["MessageRetentionPeriod"] == seconds(period) {
		delete(attributes, "MessageRetentionPeriod")
	}
	return attributes
}

func (e *edit) setAttributes(ctx context.Context, attributes map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		if err := e.setAttribute(ctx, name, attributes[name]); err != nil {
			return err
		}
	}
	q := e.result()
	if q.FIFO && !q.DeduplicatePerGroup && q.group.String(throughputConfig) != "perQueue" {
		return invalidValue("FifoThroughputLimit", "perMessageGroupId needs the DeduplicationScope messageGroup")
	}
	if attributes["MaximumMessageSize"] != "" || attributes["RedrivePolicy"] != "" {
		e.fitLetters(q.group.String(deadLetterTopicConfig), int64(q.MaxMessageBytes)+headerBytes+letterBytes)
	}
	return nil
}

func (e *edit) setAttribute(ctx context.Context, name, value string) error {
	duration := func(least, most time.Duration, set func(time.Duration)) error {
		n, err := parseNumber(name, value, int64(least.Seconds()), int64(most.Seconds()))
		if err == nil {
			set(time.Duration(n) * time.Second)
		}
		return err
	}
	switch name {
	case "VisibilityTimeout":
		return duration(0, lease.MaxDuration, e.setVisibility)
	case "MessageRetentionPeriod":
		return cmp.Or(duration(time.Minute, maxRetention, e.setRetention), e.checkRetention())
	case "DelaySeconds":
		seconds, err := parseNumber(name, value, 0, int64(api.MaxDelay.Seconds()))
		if err != nil {
			return err
		}
		return e.setDelay(ctx, time.Duration(seconds)*time.Second)
	case "ReceiveMessageWaitTimeSeconds":
		return duration(0, api.MaxWait, func(d time.Duration) { e.set(receiveWaitConfig, d.Milliseconds()) })
	case "MaximumMessageSize":
		return e.setMessageSize(value)
	case "RedrivePolicy":
		return e.setRedrivePolicy(ctx, value)
	case "RedriveAllowPolicy":
		return e.setRedriveAllowPolicy(value)
	case "Policy":
		return e.setPolicy(value)
	case "SqsManagedSseEnabled", "KmsMasterKeyId", "KmsDataKeyReusePeriodSeconds":
		return checkEncryption(name, value)
	}
	switch {
	case slices.Contains(fifoAttributes, name) && e.result().FIFO:
		return e.setFIFOAttribute(name, value)
	case name == "DeduplicationScope", name == "FifoThroughputLimit":
		return api.InvalidAttributeName.Errorf("You can specify the %s only when FifoQueue is set to true.", name)
	}
	return unknownAttribute(name)
}

func (e *edit) setFIFOAttribute(name, value string) error {
	choose := func(config, value string, choices ...string) error {
		if !slices.Contains(choices, value) {
			return invalidValue(name, "It must be "+strings.Join(choices, " or "))
		}
		e.set(config, value)
		return nil
	}
	switch name {
	case "ContentBasedDeduplication":
		return choose(byContentConfig, strings.ToLower(value), "true", "false")
	case "FifoThroughputLimit":
		return choose(throughputConfig, value, "perQueue", "perMessageGroupId")
	case "DeduplicationScope":
		if value != perGroup && len(e.q.layout.Partitions) > 1 {
			return invalidValue(name, "It must be messageGroup, because the queue's topic has several partitions")
		}
		return choose(scopeConfig, value, "queue", perGroup)
	}
	if !strings.EqualFold(value, "true") {
		return invalidValue(name, "Modifying queue type is not supported")
	}
	return nil
}

func parseNumber(attribute, value string, least, most int64) (int64, error) {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < least || n > most {
		return 0, invalidValue(attribute, fmt.Sprintf("It must be an integer from %d to %d", least, most))
	}
	return n, nil
}

// setVisibility stores the timeout as the lock duration, unless it is too short for that.
func (e *edit) setVisibility(timeout time.Duration) {
	used, unused := lockConfig, shortVisibilityConfig
	if timeout < e.q.group.Millis("group.share.min.record.lock.duration.ms") {
		used, unused = unused, used
	}
	e.set(used, timeout.Milliseconds())
	e.group[unused] = nil
}

func (e *edit) setRetention(period time.Duration) {
	e.set(ttlConfig, period.Milliseconds())
	e.set(ttlActionConfig, "drop")
	e.keepRecordsFor(period)
}

// keepRecordsFor never shortens the retention of a topic that exists: other groups may read it.
func (e *edit) keepRecordsFor(period time.Duration) {
	delete(e.topics[e.q.Topic], retentionConfig) // that of the default period
	kept := e.q.topic.Int(retentionConfig)
	tooShort := kept >= 0 && kept < period.Milliseconds() && !config.UntilFinished(e.q.topic.Override)
	if e.topicIsNew() || tooShort {
		e.setOnTopic(e.q.Topic, retentionConfig, (period + retentionMargin).Milliseconds())
	}
}

// checkRetention refuses a new period that the topic would not keep. Lifting its limits is the operator's choice.
func (e *edit) checkRetention() error {
	q := e.result()
	limited := q.topic.Int("retention.bytes") >= 0 && !config.UntilFinished(q.topic.Override)
	if q.retention() != e.q.retention() && (limited || slices.Contains(q.topic.List("cleanup.policy"), "compact")) {
		return invalidValue("MessageRetentionPeriod",
			"The retention.bytes or the cleanup.policy of topic "+q.Topic+" can remove messages earlier")
	}
	return nil
}

func (e *edit) setMessageSize(value string) error {
	size, err := parseNumber("MaximumMessageSize", value, 1024, api.MaxMessageBytes)
	if err == nil {
		e.set(messageBytesConfig, size)
		e.fit(e.q.Topic, size+headerBytes)
	}
	return err
}

// fitLetters is fit for a dead-letter topic, whose default holds every letter. A topic that begins to take letters
// returns to that default from the limit that CreateQueue gave it.
func (e *edit) fitLetters(topic string, bytes int64) {
	own := e.d.o.Metadata.Image().Config(config.Topic, topic)
	switch limit := own[batchBytesConfig]; {
	case limit == strconv.Itoa(newTopicBatchBytes) && own[ownedConfig] != "" && len(e.topics[topic]) > 0:
		e.topics[topic][batchBytesConfig] = nil
	case limit != "":
		e.fit(topic, bytes)
	}
}

// fit raises a topic's limit on a batch, if the topic exists and needs that.
func (e *edit) fit(topic string, bytes int64) {
	img := e.d.o.Metadata.Image()
	if img.Topic(topic) != nil && e.d.o.Metadata.ConfigIn(img, config.Topic, topic).Int(batchBytesConfig) < bytes {
		e.setOnTopic(topic, batchBytesConfig, bytes)
	}
}
