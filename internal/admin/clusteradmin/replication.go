package clusteradmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/remedy"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// ReplicationChange is a plan that gives every partition of some topics the same number of replicas.
type ReplicationChange struct {
	Topics   []string
	Warnings []*remedy.Message // about min.insync.replicas

	factor int
	before *replicaMap
	plan   map[protocol.TopicPartition][]int32
}

// PlanReplicationChange changes nothing. No topics means all of them, including the internal ones.
func PlanReplicationChange(ctx context.Context, cl *kgo.Client, topics []string,
	factor int) (*ReplicationChange, error) {
	before, err := readReplicaMap(ctx, cl)
	if err != nil {
		return nil, err
	}
	known := before.topics()
	if len(topics) == 0 {
		topics = known
	}
	for _, topic := range topics {
		if _, found := slices.BinarySearch(known, topic); !found {
			err := cmp.Or(admin.LookUpTopic(ctx, cl, topic), error(kerr.UnknownTopicOrPartition))
			return nil, admin.ToDescribe.Topic(topic).Cannot("change the replication factor of topic", err, "")
		}
	}
	c := &ReplicationChange{Topics: topics, factor: factor, before: before}
	if c.plan, err = planReplication(before, topics, factor); err != nil {
		return nil, fmt.Errorf("cannot change the replication factor to %d: %v", factor, err)
	}
	err = c.warnOfMinISR(ctx, kadm.NewClient(cl), topics)
	return c, err
}

// Partitions returns how many partitions of a topic the plan knows.
func (c *ReplicationChange) Partitions(topic string) (count int) {
	for _, p := range c.before.partitions {
		if p.Topic == topic {
			count++
		}
	}
	return count
}

// Reassignments returns the partitions that change, sorted, with From and To.
func (c *ReplicationChange) Reassignments() (all []Reassignment) {
	for _, p := range c.before.partitions {
		if to := c.plan[p.TopicPartition]; to != nil {
			all = append(all, Reassignment{TopicPartition: p.TopicPartition, From: p.replicas, To: to})
		}
	}
	return all
}

// Wait returns when the partitions have their new replicas in sync. It follows Start.
func (c *ReplicationChange) Wait(ctx context.Context, cl *kgo.Client, progress func(total, left int)) error {
	read := func(ctx context.Context) (*replicaMap, error) { return readReplicaMap(ctx, cl) }
	return newReplicationWait(c.before, c.Topics, c.plan, c.factor).run(ctx, progress, read)
}

// topics returns the sorted names of all topics.
func (m *replicaMap) topics() (names []string) {
	for i := range m.partitions {
		names = append(names, m.partitions[i].Topic)
	}
	return slices.Compact(names)
}

// warnOfMinISR warns about topics whose min.insync.replicas does not suit the new replication factor.
func (c *ReplicationChange) warnOfMinISR(ctx context.Context, adm *kadm.Client, topics []string) error {
	described, err := adm.DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return admin.ToDescribeConfigs.Topic(topics...).Cannot("read min.insync.replicas of topic", err, "")
	}
	admin.Sort(described, func(a, b kadm.ResourceConfig) int { return strings.Compare(a.Name, b.Name) })
	for _, r := range described {
		if r.Err != nil {
			return admin.ToDescribeConfigs.Topic(r.Name).Cannot("read min.insync.replicas of topic", r.Err, r.ErrMessage)
		}
		at := slices.IndexFunc(r.Configs, func(c kadm.Config) bool { return c.Key == "min.insync.replicas" })
		if at < 0 || r.Configs[at].Source == kmsg.ConfigSourceDefaultConfig { // the default follows the factor
			continue
		}
		minISR, err := strconv.Atoi(strings.TrimSpace(r.Configs[at].MaybeValue()))
		if err != nil {
			return admin.ToDescribeConfigs.Topic(r.Name).Cannot("read min.insync.replicas of topic", err, "")
		}
		if warning := minISRWarning(r.Name, minISR, c.factor); warning != nil {
			c.Warnings = append(c.Warnings, warning)
		}
	}
	return nil
}

// minISRWarning is nil if min.insync.replicas can be met with one replica to spare, or is 1.
func minISRWarning(topic string, minISR, factor int) *remedy.Message {
	text := fmt.Sprintf("topic %s has min.insync.replicas=%d: ", topic, minISR)
	switch {
	case minISR < factor || minISR == 1:
		return nil
	case factor == 1:
		return remedy.Sprintf("%swith 1 replica, ottla acknowledges acks=all writes that are on that replica only",
			text)
	case minISR > factor:
		text += fmt.Sprintf("ottla caps it at the %d replicas, and ", factor)
	default:
		text += fmt.Sprintf("with %d replicas, ", factor)
	}
	return remedy.Sprintf("%sacks=all writes fail while any replica is down; to allow them, %s", text,
		remedy.AlterTopic.On(topic, "min.insync.replicas", factor-1))
}

// Start begins the reassignments, which the cluster then completes by itself.
func (c *ReplicationChange) Start(ctx context.Context, cl *kgo.Client) error {
	if len(c.plan) == 0 {
		return nil
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.UnknownTags.Set(protocol.KeepBalancingTag, nil)
	for _, tp := range slices.SortedFunc(maps.Keys(c.plan), admin.ComparePartitions) {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != tp.Topic {
			req.Topics = append(req.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: tp.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: tp.Partition, Replicas: c.plan[tp]})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return admin.ToAlter.Cannot("start the reassignment", err, "")
	}
	if err := admin.ToAlter.CannotCode("start the reassignment", resp.ErrorCode, resp.ErrorMessage); err != nil {
		return err
	}
	var failed []error
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				operation := fmt.Sprintf("reassign partition %s-%d", t.Topic, p.Partition)
				failed = append(failed, admin.ToAlter.Cannot(operation, err, *cmp.Or(p.ErrorMessage, new(""))))
			}
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("%w\n%d of %s were rejected; the others continue in the cluster",
			failed[0], len(failed), admin.Quantity(len(c.plan), "reassignment"))
	}
	return nil
}

const (
	replicationPoll = 250 * time.Millisecond
	// staleMetadata is how long a broker may go on showing a partition as it was before the change.
	staleMetadata = 15 * time.Second
)

// replicationWait follows reassignments until they are complete.
type replicationWait struct {
	factor int
	// pending holds the replicas that each unfinished partition had at the start. Any other replica
	// has to be in sync before the partition counts as finished.
	pending map[protocol.TopicPartition][]int32
}

// newReplicationWait waits for the plan, and for the topics' reassignments that were running already.
func newReplicationWait(before *replicaMap, topics []string, plan map[protocol.TopicPartition][]int32,
	factor int) *replicationWait {
	w := &replicationWait{factor: factor, pending: map[protocol.TopicPartition][]int32{}}
	for _, p := range before.partitions {
		if plan[p.TopicPartition] != nil || p.reassigning && slices.Contains(topics, p.Topic) {
			w.pending[p.TopicPartition] = p.replicas
		}
	}
	return w
}

func (w *replicationWait) run(ctx context.Context, progress func(total, left int),
	read func(context.Context) (*replicaMap, error)) error {
	total, reported, consistent := len(w.pending), 0, time.Now()
	for len(w.pending) > 0 {
		if len(w.pending) != reported {
			reported = len(w.pending)
			progress(total, reported)
		}
		if !retry.Sleep(ctx, replicationPoll) {
			return ctx.Err()
		}
		m, err := read(ctx)
		if err == nil {
			err = w.update(m)
		}
		if err == nil {
			consistent = time.Now()
		} else if time.Since(consistent) > staleMetadata {
			return fmt.Errorf("stopped waiting for the reassignment: %w; run the command again", err)
		}
	}
	return nil
}

// update drops the finished partitions. It returns an error if one is not on its way to the new
// factor, which may also mean that m is stale.
func (w *replicationWait) update(m *replicaMap) (err error) {
	missing := len(w.pending)
	for _, p := range m.partitions {
		old, pending := w.pending[p.TopicPartition]
		if !pending {
			continue
		}
		missing--
		copying := func(id int32) bool { return !slices.Contains(old, id) && !slices.Contains(p.isr, id) }
		switch {
		case len(p.replicas) != w.factor:
			err = fmt.Errorf("partition %s has %s, so its reassignment was cancelled or replaced",
				p.TopicPartition, admin.Quantity(len(p.replicas), "replica"))
		case !p.reassigning && !slices.ContainsFunc(p.replicas, copying):
			delete(w.pending, p.TopicPartition)
		}
	}
	if missing > 0 {
		return errors.New("a topic was deleted")
	}
	return err
}
