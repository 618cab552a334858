package groupadmin

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/health"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	// deduplicationTime is how much of its log the new leader of a FIFO queue needs.
	deduplicationTime = 5 * time.Minute
	// letterHeaderBytes is for the headers that a dead letter adds to its record.
	letterHeaderBytes = 16 << 10
)

// QueueRetention is the topic configs that give a queue's topic a retention. nil removes a config.
type QueueRetention map[string]*string

// ParseQueueRetention takes "until-finished" or a duration.
func ParseQueueRetention(text string) (QueueRetention, error) {
	if text == config.RetainUntilFinished {
		return QueueRetention{config.Retention: &text, "retention.ms": new("-1"), "retention.bytes": new("-1")}, nil
	}
	d, err := admin.ParseDuration(text)
	if err != nil || d < time.Millisecond {
		return nil, fmt.Errorf("use %s, or a positive duration such as 7d", config.RetainUntilFinished)
	}
	return QueueRetention{config.Retention: nil, "retention.ms": new(strconv.FormatInt(d.Milliseconds(), 10))}, nil
}

// duration is negative for until-finished.
func (r QueueRetention) duration() time.Duration {
	ms, _ := strconv.ParseInt(*r["retention.ms"], 10, 64) // ParseQueueRetention has written it
	return time.Duration(ms) * time.Millisecond
}

// CreateQueue is the function CreateQueue, which also sets the retention unless r is nil. It does that last,
// so that the topic's other queues cannot finish and delete what the new one should get.
func (r QueueRetention) CreateQueue(ctx context.Context, cl *kgo.Client, spec QueueSpec) (*CreatedQueue, error) {
	if r == nil {
		return CreateQueue(ctx, cl, spec)
	}
	if err := r.validate(ctx, cl, spec); err != nil {
		return nil, err
	}
	q, err := CreateQueue(ctx, cl, spec)
	if err != nil {
		return nil, err
	}
	if err := r.set(ctx, cl, q.Topic, false); err != nil {
		return nil, fmt.Errorf("queue %s is set up, except for its retention: %w", q.Name, err)
	}
	if r[config.Retention] == nil {
		if strings.HasSuffix(q.Name, fifoSuffix) && r.duration() < deduplicationTime {
			q.Warnings = append(q.Warnings, "with a retention below 5 minutes, a FIFO queue can accept duplicates "+
				"after a change of leader")
		}
		return q, nil
	}
	if q.DeadLetterTopic != "" && !strings.EqualFold(q.Configs[deadLetterCopyConfig], "true") {
		q.Warnings = append(q.Warnings, "no record is deleted while the queue's dead letters hold only positions; "+
			"set "+deadLetterCopyConfig+"=true")
	}
	if err := q.fitDeadLetters(ctx, cl); err != nil {
		q.Warnings = append(q.Warnings, fmt.Sprintf("a record that is too large for topic %s will hold up later "+
			"dead letters: %v", q.DeadLetterTopic, err))
	}
	if !slices.Contains(q.NewTopics, q.Topic) {
		q.warnOfConsumerGroups(ctx, cl)
	}
	return q, nil
}

// validate refuses a retention that the queue's topic cannot have, before anything is created.
func (r QueueRetention) validate(ctx context.Context, cl *kgo.Client, spec QueueSpec) error {
	plan, err := PlanQueue(ctx, cl, spec)
	if err != nil {
		return err
	}
	switch existing, err := topicLeaders(ctx, cl, plan.Topic); {
	case err != nil:
		return err
	case len(existing) > 0:
		return cmp.Or(r.set(ctx, cl, plan.Topic, true), r.checkBacklog(ctx, cl, plan.Topic))
	case r[config.Retention] == nil:
		return nil
	}
	checked, err := kadm.NewClient(cl).ValidateCreateTopics(ctx, 1, cmp.Or(max(spec.ReplicationFactor, 0), -1), r,
		plan.Topic)
	return admin.ToCreate.Topic(plan.Topic).Cannot("create topic", cmp.Or(err, checked.Error()),
		checked[plan.Topic].ErrMessage)
}

// checkBacklog refuses a duration that would at once delete what until-finished has kept.
func (r QueueRetention) checkBacklog(ctx context.Context, cl *kgo.Client, topic string) error {
	if r.duration() < 0 {
		return nil
	}
	_, configs, err := admin.ReadConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, topic)
	if err != nil || !config.UntilFinished(configs) {
		return admin.ToDescribeConfigs.Topic(topic).Cannot("read the configs of topic", err, "")
	}
	if old, err := HasRecordsArrivedBy(ctx, cl, topic, time.Now().Add(-r.duration()).UnixMilli()); err != nil || !old {
		return err
	}
	return fmt.Errorf("topic %s keeps older records for its queues, which this retention would delete: choose a "+
		`longer one, or give them up with "ottla topic alter %s"`, topic, admin.ShellName(topic,
		"--unset", config.Retention, fmt.Sprint("--set retention.ms=", r.duration().Milliseconds())))
}

// fitDeadLetters lets the dead-letter topic take a copy of the largest record of the queue's topic.
func (c *CreatedQueue) fitDeadLetters(ctx context.Context, cl *kgo.Client) error {
	if c.DeadLetterTopic == "" {
		return nil
	}
	largest, err := maxMessageBytes(ctx, cl, c.Topic)
	if err != nil {
		return err
	}
	needed := min(largest+letterHeaderBytes, math.MaxInt32)
	if limit, err := maxMessageBytes(ctx, cl, c.DeadLetterTopic); err != nil || limit >= needed {
		return err
	}
	return SetTopicConfigs(ctx, cl, c.DeadLetterTopic, map[string]*string{"max.message.bytes": new(strconv.Itoa(needed))})
}

func maxMessageBytes(ctx context.Context, cl *kgo.Client, topic string) (int, error) {
	limit, err := retrying(ctx, func() (int, error) { // a broker may not know a new topic yet
		_, configs, err := admin.ReadConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, topic)
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(strings.TrimSpace(configs["max.message.bytes"]))
	})
	return limit, admin.ToAlterConfigs.Topic(topic).Cannot("read max.message.bytes of topic", err, "")
}

func (r QueueRetention) set(ctx context.Context, cl *kgo.Client, topic string, validateOnly bool) error {
	return admin.ToAlterConfigs.Topic(topic).Cannot("configure topic",
		AlterConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, topic, r, validateOnly), "")
}

// warnOfConsumerGroups names the consumer groups of the queue's topic, as far as the caller may see them.
func (c *CreatedQueue) warnOfConsumerGroups(ctx context.Context, cl *kgo.Client) {
	const consequence = "finished records are deleted whether or not a consumer group has read them"
	listed, err := ListGroups(ctx, cl, nil, nil)
	listed = slices.DeleteFunc(listed, func(g ListedGroup) bool { return g.Type == "share" })
	var names []string
	for _, g := range DescribeGroups(ctx, cl, listed...) {
		if err = cmp.Or(err, g.Error()); len(g.Lag[c.Topic]) > 0 {
			names = append(names, g.Group)
		}
	}
	if len(names) > 0 {
		c.Warnings = append(c.Warnings, fmt.Sprintf("topic %s is also read by %s (%s): %s", c.Topic,
			admin.Quantity(len(names), "consumer group"), admin.Abbreviate(names), consequence))
	} else if err != nil || !seesAllGroups(ctx, cl) {
		c.Warnings = append(c.Warnings, fmt.Sprintf("cannot tell whether topic %s has consumer groups: %s", c.Topic,
			consequence))
	}
}

// RetentionFindings says what holds the disk space of the queue's topics.
func (q *Queue) RetentionFindings() (findings []QueueFinding) {
	type cause struct{ topic, reason, group string }
	var causes []cause
	offsets := map[cause]int64{}
	for _, p := range q.Partitions {
		if kept := p.Status.Retention; kept.Offsets > 0 {
			c := cause{p.Topic, kept.Reason, kept.Group}
			if offsets[c] == 0 {
				causes = append(causes, c)
			}
			offsets[c] += kept.Offsets
		}
	}
	for _, c := range causes {
		why, advice := health.ExplainRetention(c.reason, c.group, q.Name)
		findings = append(findings, newFinding(
			fmt.Sprintf("Topic %s keeps %s on disk %s.", c.topic, admin.Quantity(int(offsets[c]), "record"), why),
			"%s", advice))
	}
	return findings
}

// adviceOnLosses is for a queue whose topic has deleted records that the queue had not finished.
const adviceOnLosses = "If the topic has retention.bytes, raise it above the largest backlog. Otherwise they were " +
	"trimmed by hand, or the queue was created or reset too late to keep them."

// FirstUnfinished returns, for each partition that a share group consumes, the lowest start offset of those groups.
func FirstUnfinished(ctx context.Context, cl *kgo.Client) (map[protocol.TopicPartition]int64, error) {
	if !seesAllGroups(ctx, cl) {
		return nil, admin.Cannot("list all queues", kerr.ClusterAuthorizationFailed, "")
	}
	queues, err := ListQueues(ctx, cl)
	first := map[protocol.TopicPartition]int64{}
	for _, g := range DescribeGroups(ctx, cl, queues...) {
		err = cmp.Or(err, g.Error())
		for _, row := range g.Lag.Sorted() {
			p := protocol.TopicPartition{Topic: row.Topic, Partition: row.Partition}
			if lowest, found := first[p]; !found || row.Commit.At < lowest {
				first[p] = row.Commit.At
			}
		}
	}
	return first, err
}
