package groupadmin

// This file keeps a reset from losing records in the partitions that it does not name. It makes the members rejoin, and
// with auto.offset.reset=latest they would then start at the end wherever the group has no offset.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
)

// LogStart is the position that skips nothing.
var LogStart = admin.Position{Text: "start"}

// Uncommitted has a first offset for each partition that a running group reads, and in which it would have none after
// the reset, or one below the log start.
type Uncommitted struct {
	offsets     kadm.Offsets
	withRecords []string // the names of the partitions that are not empty
	records     int64    // from the offsets on
}

// IsInDoubt reports whether the right offsets depend on the consumers' auto.offset.reset, which only a person knows.
func (u Uncommitted) IsInDoubt() bool { return len(u.withRecords) > 0 }

// Partitions names those that are in doubt.
func (u Uncommitted) Partitions() string { return admin.Abbreviate(u.withRecords) }

// Outcome says in a sentence what the offsets that are in doubt mean for the group.
func (u Uncommitted) Outcome() string {
	return fmt.Sprintf("The group has no valid offset in %s, and goes on there with %s left to read.",
		u.Partitions(), admin.Quantity(int(u.records), "record"))
}

// placeUncommitted sets Uncommitted to a position.
func (p *ResetPlan) placeUncommitted(ctx context.Context, cl *kgo.Client, at admin.Position) error {
	topics := slices.Compact(slices.Sorted(slices.Values(p.reads)))
	if len(topics) == 0 {
		return nil
	}
	adm := kadm.NewClient(cl)
	described, describeErr := adm.ListTopics(ctx, topics...)
	starts, err := adm.ListStartOffsets(ctx, topics...)
	if _, isPartial := errors.AsType[*kadm.ShardErrors](err); isPartial {
		err = nil // a broker that is down matters only for a partition without an offset, and add then fails
	}
	if err := cmp.Or(describeErr, err); err != nil {
		return admin.ToDescribe.Topic(topics...).Cannot("check the group's offsets in topic", err, "")
	}
	for _, t := range described.Sorted() { // one that does not exist has no partitions
		partitions := slices.DeleteFunc(slices.Sorted(maps.Keys(t.Partitions)), func(n int32) bool {
			return p.hasOffset(t.Topic, n, starts[t.Topic][n].Offset)
		})
		if err := p.Uncommitted.add(ctx, adm, t.Topic, partitions, at); err != nil {
			return err
		}
	}
	p.Uncommitted.offsets.Each(func(o kadm.Offset) {
		if _, isRemoved := p.After.Lookup(o.Topic, o.Partition); isRemoved {
			p.After[o.Topic][o.Partition] = o
		}
	})
	return nil
}

// hasOffset reports whether the group has an offset after the reset, so that auto.offset.reset does not apply.
func (p *ResetPlan) hasOffset(topic string, partition int32, logStartOffset int64) bool {
	if after, isReset := p.After.Lookup(topic, partition); isReset {
		return after.At >= 0
	}
	return p.Previous(topic, partition).At >= max(logStartOffset, 0)
}

func (u *Uncommitted) add(
	ctx context.Context, adm *kadm.Client, topic string, partitions []int32, at admin.Position,
) error {
	if len(partitions) == 0 {
		return nil
	}
	logs, err := LogStart.Resolve(ctx, adm, topic, partitions)
	unread := logs
	if err == nil && at != LogStart {
		unread, err = at.Resolve(ctx, adm, topic, partitions)
	}
	if err != nil {
		return err
	}
	for _, n := range partitions {
		u.offsets.Add(kadm.Offset{Topic: topic, Partition: n, At: unread[n].Next, LeaderEpoch: -1})
		u.records += unread[n].End - unread[n].Next
		if logs[n].Next < logs[n].End {
			u.withRecords = append(u.withRecords, admin.PartitionName(topic, n))
		}
	}
	return nil
}

// classicTopics returns the topics of a classic group's members. During a rebalance a group shows no subscriptions, but
// it still shows the last assignment.
func classicTopics(g kadm.DescribedGroup) []string {
	return append(g.JoinTopics(), g.AssignedPartitions().Topics()...)
}
