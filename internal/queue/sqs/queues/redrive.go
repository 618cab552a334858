package queues

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"slices"

	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	unlimitedDeliveries = math.MaxInt32
	maxReceiveCount     = 1000
	maxAllowedSources   = 10
)

type redrivePolicy struct {
	Target string      `json:"deadLetterTargetArn"`
	Count  json.Number `json:"maxReceiveCount"` // clients send a number or a string
}

func (q *queue) redrivePolicy(c *api.Call) string {
	target := deadLetterQueue(q.group)
	if target == "" {
		return ""
	}
	return encode(redrivePolicy{c.QueueARN(target), json.Number(encode(q.group.Int(deliveryLimitConfig)))})
}

func (q *queue) takesLettersOf(group config.Values) bool {
	return group.String(deadLetterTopicConfig) == q.Topic
}

func (e *edit) setRedrivePolicy(ctx context.Context, value string) error {
	if value == "" {
		e.set(deadLetterTopicConfig, "")
		e.set(deliveryLimitConfig, unlimitedDeliveries)
		e.group[redriveTargetConfig] = nil
		return e.checkNoLetterWaits(ctx)
	}
	invalid := func(reason string) error { return api.Invalid("RedrivePolicy", value, reason) }
	var policy redrivePolicy
	if json.Unmarshal([]byte(value), &policy) != nil {
		return invalid("Redrive policy is not a valid JSON map of deadLetterTargetArn and a numeric maxReceiveCount")
	}
	name, isARN := nameInARN(policy.Target)
	count, err := policy.Count.Int64()
	switch {
	case policy.Target == "":
		return invalid("Redrive policy does not contain mandatory attribute: deadLetterTargetArn")
	case policy.Count == "":
		return invalid("Redrive policy does not contain mandatory attribute: maxReceiveCount")
	case !isARN:
		return invalid("deadLetterTargetArn is not the ARN of a queue")
	case err != nil || count < 1 || count > maxReceiveCount:
		return invalid("Invalid value for maxReceiveCount, valid values are from 1 to 1000 both inclusive")
	}
	e.set(deliveryLimitConfig, count)
	if name == deadLetterQueue(e.q.group) {
		// Naming the config makes the caller the user with whose rights the letters are written.
		e.set(deadLetterTopicConfig, e.q.group.String(deadLetterTopicConfig))
		return nil
	}
	return e.setRedriveTarget(ctx, name, invalid)
}

// checkNoLetterWaits refuses to remove a RedrivePolicy while messages wait for their dead-letter queue. They cannot
// return to their own queue, and would be dropped.
func (e *edit) checkNoLetterWaits(ctx context.Context) error {
	if e.q.group.String(deadLetterTopicConfig) == "" {
		return nil
	}
	partitions, err := e.d.depth(ctx, &e.q.Queue)
	for _, p := range partitions {
		if p.DeadLettering > 0 {
			return invalidValue("RedrivePolicy", "Messages are on their way to the dead-letter queue, and would be "+
				"lost. Try again. If that queue is gone, first create it again or name another one")
		}
	}
	return err
}

func (e *edit) setRedriveTarget(ctx context.Context, name string, invalid func(reason string) error) error {
	target, err := e.d.open(ctx, e.call, name)
	switch {
	case errors.Is(err, api.ErrNoQueue):
		return invalid("Dead letter target does not exist")
	case err != nil:
		return err
	case target.FIFO != e.result().FIFO:
		return invalid("Dead-letter queue must be same type of queue as the source")
	case target.Topic == e.q.Topic && target.Name != e.q.Name:
		return invalid("The dead-letter queue consumes the same topic as the source")
	case !target.allowsSource(e.q.Name):
		return invalid("The RedriveAllowPolicy of the dead-letter queue does not allow this source queue")
	}
	if err := e.d.require(e.call, protocol.OpRead, onTopic(e.q.Topic)); err != nil {
		return err
	}
	if err := e.d.require(e.call, protocol.OpWrite, onTopic(target.Topic)); err != nil {
		return err
	}
	if !target.topic.Bool(deadLetterEnableConfig) || !target.topic.Bool(redriveEnableConfig) {
		if err := e.d.require(e.call, protocol.OpAlterConfigs, onTopic(target.Topic)); err != nil {
			return err
		}
		e.acceptDeadLetters(target.Topic)
	}
	e.set(deadLetterTopicConfig, target.Topic)
	e.set(deadLetterCopyConfig, true)
	e.set(redriveTargetConfig, target.Topic+":"+target.Name)
	return nil
}

func (e *edit) acceptDeadLetters(topic string) {
	e.setOnTopic(topic, deadLetterEnableConfig, true)
	e.setOnTopic(topic, redriveEnableConfig, true)
}

type redriveAllowPolicy struct {
	Permission string   `json:"redrivePermission"`
	Sources    []string `json:"sourceQueueArns,omitempty"`
}

func (e *edit) setRedriveAllowPolicy(value string) error {
	invalid := func(reason string) error { return api.Invalid("RedriveAllowPolicy", value, reason) }
	var policy redriveAllowPolicy
	switch err := json.Unmarshal([]byte(value), &policy); {
	case value == "":
	case err != nil:
		return invalid("It is not a valid JSON map")
	case !slices.Contains([]string{"allowAll", "denyAll", "byQueue"}, policy.Permission):
		return invalid("redrivePermission must be allowAll, denyAll or byQueue")
	case (policy.Permission == "byQueue") != (len(policy.Sources) > 0), len(policy.Sources) > maxAllowedSources:
		return invalid("byQueue needs 1 to 10 sourceQueueArns, and the other permissions take none")
	case slices.ContainsFunc(policy.Sources, func(arn string) bool { _, ok := nameInARN(arn); return !ok }):
		return invalid("One of sourceQueueArns is not the ARN of a queue")
	default:
		value = encode(policy)
	}
	e.setOrDelete(redriveAllowConfig, value)
	return nil
}

// allowsSource applies the queue's RedriveAllowPolicy. A malformed one allows nothing.
func (q *queue) allowsSource(source string) bool {
	var policy redriveAllowPolicy
	if stored := q.group.String(redriveAllowConfig); json.Unmarshal([]byte(stored), &policy) != nil {
		return stored == ""
	}
	return policy.Permission == "allowAll" || policy.Permission == "byQueue" &&
		slices.ContainsFunc(policy.Sources, func(arn string) bool { name, _ := nameInARN(arn); return name == source })
}
