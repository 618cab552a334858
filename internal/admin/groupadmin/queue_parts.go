package groupadmin

// This file has the steps of creating and deleting a queue, for a caller that plans them itself.

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/protocol"
	"ottla/protocol/config"
)

// CreateTopic creates a topic with the cluster's replication factor, and with its partitions for -1.
func CreateTopic(ctx context.Context, cl *kgo.Client, topic string, partitions int32, configs map[string]*string) error {
	resp, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, -1, configs, topic)
	return admin.ToCreate.Topic(topic).Cannot("create topic", err, resp.ErrMessage)
}

// SetTopicConfigs sets configs of a topic, and deletes those whose value is nil.
func SetTopicConfigs(ctx context.Context, cl *kgo.Client, topic string, configs map[string]*string) error {
	return admin.ToAlterConfigs.Topic(topic).Cannot("configure topic",
		AlterConfigs(ctx, cl, kmsg.ConfigResourceTypeTopic, topic, configs, false), "")
}

// CheckGroupConfigs returns the error that SetGroupConfigs would return.
func CheckGroupConfigs(ctx context.Context, cl *kgo.Client, group string, configs map[string]*string) error {
	return alterGroupConfigs(ctx, cl, group, configs, true)
}

// HasRecordsBefore reports whether a partition of a topic starts with a record whose timestamp or
// arrival is before a time. A queue's TTL counts from one of the two.
func HasRecordsBefore(ctx context.Context, cl *kgo.Client, topic string, t time.Time) (found bool, err error) {
	oldest, err := kadm.NewClient(cl).ListOffsetsAfterMilli(ctx, 0, topic)
	oldest.Each(func(o kadm.ListedOffset) { found = found || o.Timestamp >= 0 && o.Timestamp < t.UnixMilli() })
	if err = cmp.Or(err, oldest.Error()); err != nil || found {
		return found, admin.ToDescribe.Topic(topic).Cannot("list the offsets of topic", err, "")
	}
	return HasRecordsArrivedBy(ctx, cl, topic, t.UnixMilli())
}

// StartQueue gives a share group its first offsets in a topic, by a value of share.auto.offset.reset, but not
// before its predecessor's end. A group that has members or offsets is left alone.
func StartQueue(ctx context.Context, cl *kgo.Client, name, topic, offsetReset string, p config.Predecessor) error {
	c := CreatedQueue{Name: name, Topic: topic, Predecessor: p}
	c.Configs = map[string]string{offsetResetConfig: offsetReset}
	return c.ensureGroup(ctx, cl)
}

// initializeShareOffsets is setShareOffsets for the partitions that have no state yet.
func initializeShareOffsets(ctx context.Context, cl *kgo.Client, group, topic string, starts kadm.ListedOffsets) error {
	t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
	for partition, start := range starts[topic] {
		t.Partitions = append(t.Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: partition, StartOffset: start.Offset})
	}
	req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
	req.GroupID, req.Topics = group, append(req.Topics, t)
	req.UnknownTags.Set(protocol.KeepShareOffsetsTag, nil)
	_, err := retrying(ctx, func() (kmsg.Response, error) {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil {
			return nil, err
		}
		code := resp.ErrorCode
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
		return resp, kerr.ErrorForCode(code)
	})
	return admin.ToRead.Group(group).Cannot("set the offsets of share group", err, "")
}

// QueueParts is what to delete of a queue.
type QueueParts struct {
	Name    string
	Configs map[string]string
	Topic   string // empty if the topic stays
	Redrive bool   // the position of its redrive
}

// RedriveGroup names the share group that holds the position of the queue's redrive.
func (p QueueParts) RedriveGroup() string { return protocol.RedrivePrefix + p.Name }

// IsRedriveGroup reports whether a group only holds the position of some queue's redrive.
func IsRedriveGroup(group string) bool { return strings.HasPrefix(group, protocol.RedrivePrefix) }

// Delete deletes the parts that still exist, the configs last. The group must have no members.
func (p QueueParts) Delete(ctx context.Context, cl *kgo.Client) error {
	// Configs can outlive their share group, and a group of another type can then take the name.
	g, err := FindGroup(ctx, cl, p.Name)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	isShare := err == nil && g.Type == "share"
	if isShare && g.State != "Empty" { // the coordinator refuses that
		if err := deleteShareGroup(ctx, cl, p.Name); err != nil {
			return err
		}
		isShare = false
	}
	if p.Topic != "" { // first, so that the queue stays whole if the topic's Iceberg table refuses
		resp, err := kadm.NewClient(cl).DeleteTopic(ctx, p.Topic)
		if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return admin.ToDelete.Topic(p.Topic).Cannot("delete topic", err, resp.ErrMessage)
		}
	}
	if isShare {
		if err := deleteShareGroup(ctx, cl, p.Name); err != nil {
			return err
		}
	}
	if p.Redrive {
		if err := deleteShareGroup(ctx, cl, p.RedriveGroup()); err != nil {
			return err
		}
	}
	return SetGroupConfigs(ctx, cl, p.Name, config.QueueRemoval(p.Configs))
}
