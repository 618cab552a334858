package deadletter

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/share/state"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Cluster is the writer's view of the metadata. Only CreateTopic blocks.
type Cluster interface {
	// GroupConfig returns a group's configs on top of this broker's.
	GroupConfig(group string) config.Values
	Topic(name string) (Topic, bool)
	TopicName(id protocol.TopicID) (string, bool)
	// CreateTopic returns nil once Topic finds the topic, whoever created it.
	CreateTopic(ctx context.Context, t kmsg.CreateTopicsRequestTopic) error
}

// Topic describes a dead-letter topic.
type Topic struct {
	Partitions int32
	Config     config.Values
}

// Logs gives access to partitions. Its methods block.
type Logs interface {
	// ReadBatch returns the first batch that ends at or after an offset, from a partition that this
	// broker leads. It returns nothing if there is no such batch.
	ReadBatch(source protocol.TopicIDPartition, at protocol.Offset) ([]byte, error)
	// Produce appends a batch as a producer with acks=all does, on this broker or another.
	Produce(ctx context.Context, to protocol.TopicPartition, batch []byte) error
}

// destination is where and how the letters of a share partition are written.
type destination struct {
	protocol.TopicPartition
	maxBytes      int // of a batch
	copies        bool
	origins       bool // letters that are no copies get queueheader.DeadLetterOrigin
	chained       bool // the source is a dead-letter topic too, so it can be part of a cycle
	redrive       bool // a RedrivePolicy of the SQS API has chosen the topic
	deletesSource bool // the source topic deletes a record once it is finished
	deliveryLimit int16
}

var errNoTopicConfigured = errors.New("the group has no dead-letter topic")

// destination makes Kafka's checks of a group's dead-letter topic, and creates it if that is allowed.
func (w *Writer) destination(ctx context.Context, key state.Key) (destination, error) {
	v := w.o.Cluster.GroupConfig(key.Group)
	name := strings.TrimSpace(v.String("errors.deadletterqueue.topic.name"))
	prefix := v.String("errors.deadletterqueue.topic.name.prefix")
	topic, exists := w.o.Cluster.Topic(name)
	redrive := config.RedriveTarget(v) != ""
	switch {
	case name == "":
		return destination{}, errNoTopicConfigured
	case strings.HasPrefix(name, "__"):
		return destination{}, fmt.Errorf("dead-letter topic %q must not start with '__': "+
			"change the group's errors.deadletterqueue.topic.name", name)
	case redrive && !exists:
		return destination{}, fmt.Errorf("dead-letter queue %q does not exist: "+
			"create it, or change the RedrivePolicy", config.RedriveTarget(v))
	case redrive && topic.Config.Bool("ottla.sqs.redrive.enable"): // the group and the topic both waive the prefix
	case !strings.HasPrefix(name, prefix):
		return destination{}, fmt.Errorf("dead-letter topic %q does not start with %q: change the group's "+
			"errors.deadletterqueue.topic.name or the broker's errors.deadletterqueue.topic.name.prefix", name, prefix)
	}
	source, copies := w.sourceName(key), v.Bool("errors.deadletterqueue.copy.record.enable")
	if w.o.Authorizer != nil {
		if err := w.o.Authorizer.CheckDeadLetters(key.Group, source, name, copies); err != nil {
			return destination{}, err
		}
	}
	if !exists && v.Bool("errors.deadletterqueue.auto.create.topics.enable") {
		if err := w.createTopic(ctx, name); err != nil {
			return destination{}, fmt.Errorf("create dead-letter topic %q: %w", name, err)
		}
		topic, exists = w.o.Cluster.Topic(name)
	}
	switch {
	case !exists:
		return destination{}, fmt.Errorf("dead-letter topic %q does not exist: "+
			"create it with errors.deadletterqueue.group.enable=true", name)
	case !topic.Config.Bool("errors.deadletterqueue.group.enable"):
		return destination{}, fmt.Errorf("topic %q does not accept dead letters: "+
			"set errors.deadletterqueue.group.enable=true on it", name)
	}
	from, _ := w.o.Cluster.Topic(source)
	return destination{
		TopicPartition: protocol.TopicPartition{Topic: name, Partition: key.Partition % topic.Partitions},
		maxBytes:       int(topic.Config.Int("max.message.bytes")),
		copies:         copies,
		origins:        config.IsQueue(v.Override),
		chained:        from.Config.Bool("errors.deadletterqueue.group.enable"),
		redrive:        redrive,
		deletesSource:  config.UntilFinished(from.Config.Override),
		deliveryLimit:  int16(min(v.Int("share.delivery.count.limit"), math.MaxInt16)),
	}, nil
}

func (w *Writer) createTopic(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, -1, -1
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "errors.deadletterqueue.group.enable", Value: new("true")},
		{Name: "message.timestamp.type", Value: new("CreateTime")},
	}
	return w.o.Cluster.CreateTopic(ctx, t)
}

// sourceName returns the name of a share partition's topic, or its id once it is deleted.
func (w *Writer) sourceName(key state.Key) string {
	if name, exists := w.o.Cluster.TopicName(key.TopicID); exists {
		return name
	}
	return key.TopicID.String()
}
