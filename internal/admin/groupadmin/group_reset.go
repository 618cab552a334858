package groupadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
)

// ResetPlan is a group's committed offsets before and after a reset.
type ResetPlan struct {
	Before  kadm.OffsetResponses
	After   kadm.Offsets // -1 removes an offset
	IsQueue bool
	// OutOfRange names the partitions whose logs do not hold the new offset.
	OutOfRange []string
	// ServesLeases says that SQS workers or push use the group, which does not prevent a reset.
	ServesLeases bool
}

// ErrNoOffsets means that a reset names no topics and the group has committed no offsets.
var ErrNoOffsets = errors.New("the group does not exist or has no committed offsets; name the topics to reset")

// PlanReset resolves a position for every partition of the topics, or without topics for those in
// which the group has offsets. If partitions are given, it takes only those of each topic. It changes nothing.
func PlanReset(
	ctx context.Context, cl *kgo.Client, group string, topics []string, to admin.Position, partitions ...int32,
) (ResetPlan, error) {
	plan, err := beginPlan(ctx, cl, group)
	if err != nil {
		return ResetPlan{}, err
	}
	if len(topics) == 0 {
		topics = slices.Sorted(maps.Keys(plan.Before))
	}
	if len(topics) == 0 {
		return ResetPlan{}, ErrNoOffsets
	}
	if err := admin.CheckNotRestoring(ctx, cl, topics...); err != nil {
		return ResetPlan{}, err
	}
	for _, topic := range topics {
		spans, err := to.Resolve(ctx, kadm.NewClient(cl), topic, partitions)
		if err != nil {
			return ResetPlan{}, err
		}
		for partition, s := range spans {
			plan.After.Add(kadm.Offset{Topic: topic, Partition: partition, At: s.Next, LeaderEpoch: -1})
		}
	}
	return plan, nil
}

// PlanExactReset is PlanReset for given offsets. It takes those outside the log too, since a group can have had them.
// A queue cannot have been past the end.
func PlanExactReset(ctx context.Context, cl *kgo.Client, group string, offsets kadm.Offsets) (ResetPlan, error) {
	plan, err := beginPlan(ctx, cl, group)
	if err != nil {
		return ResetPlan{}, err
	}
	plan.After = offsets
	topics := slices.Sorted(maps.Keys(offsets))
	if err := admin.CheckNotRestoring(ctx, cl, topics...); err != nil {
		return ResetPlan{}, err
	}
	for _, topic := range topics {
		partitions := slices.Sorted(maps.Keys(offsets[topic]))
		logs, err := admin.Position{Text: "start"}.Resolve(ctx, kadm.NewClient(cl), topic, partitions)
		if err != nil {
			return ResetPlan{}, err
		}
		for _, p := range partitions {
			at := offsets[topic][p].At
			if plan.IsQueue && at > logs[p].End {
				return ResetPlan{}, fmt.Errorf("offset %d is past the end of partition %s, whose end offset is %d",
					at, admin.PartitionName(topic, p), logs[p].End)
			}
			if at >= 0 && (at < logs[p].Next || at > logs[p].End) {
				plan.OutOfRange = append(plan.OutOfRange, admin.PartitionName(topic, p))
			}
		}
	}
	return plan, nil
}

// beginPlan returns a plan without new offsets.
func beginPlan(ctx context.Context, cl *kgo.Client, group string) (ResetPlan, error) {
	share, err := checkNoMembers(ctx, cl, group)
	if err != nil {
		return ResetPlan{}, err
	}
	adm := kadm.NewClient(cl)
	var before kadm.OffsetResponses
	if share {
		var starts kadm.ShareOffsets
		starts, err = shareOffsets(ctx, cl, group)
		before = asCommits(starts)
	} else {
		before, err = adm.FetchOffsets(ctx, group)
	}
	if err := cmp.Or(err, before.Error()); err != nil {
		return ResetPlan{}, admin.ToDescribe.Group(group).Cannot("fetch the offsets of group", err, "")
	}
	return ResetPlan{Before: before, IsQueue: share, ServesLeases: share && QueueServesLeases(ctx, cl, group)}, nil
}

// ApplyReset commits exactly the given offsets, unless the group has members by now.
func ApplyReset(ctx context.Context, cl *kgo.Client, group string, offsets kadm.Offsets) error {
	share, err := checkNoMembers(ctx, cl, group)
	if err != nil {
		return err
	}
	if share {
		err = setShareOffsets(ctx, cl, group, offsets)
	} else {
		committed, failure := kadm.NewClient(cl).CommitOffsets(ctx, group, offsets)
		err = admin.ToRead.Group(group).Cannot("commit the offsets of group", cmp.Or(failure, committed.Error()), "")
	}
	if err != nil {
		return admin.Needs(err, "read", "topic", slices.Sorted(maps.Keys(offsets))...)
	}
	err = deleteUnset(ctx, cl, group, share, offsets)
	if errors.Is(err, kerr.GroupAuthorizationFailed) {
		return nil // a reset does not need Delete on the group, and consumers take -1 for no offset
	}
	return admin.ToDelete.Group(group).Cannot("delete offsets of group", err, "")
}

// deleteUnset removes the offsets that were set to -1. A share group can only give up whole topics.
func deleteUnset(ctx context.Context, cl *kgo.Client, group string, share bool, offsets kadm.Offsets) error {
	var unset kadm.TopicsSet
	offsets.Each(func(o kadm.Offset) {
		if o.At < 0 {
			unset.Add(o.Topic, o.Partition)
		}
	})
	if len(unset) == 0 {
		return nil
	}
	if !share {
		deleted, err := kadm.NewClient(cl).DeleteOffsets(ctx, group, unset)
		return cmp.Or(err, deleted.Error())
	}
	starts, err := shareOffsets(ctx, cl, group)
	asCommits(starts).Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 || o.Err != nil {
			delete(unset, o.Topic)
		}
	})
	if err != nil || len(unset) == 0 {
		return err
	}
	deleted, err := kadm.NewClient(cl).DeleteShareGroupOffsets(ctx, group, unset.Topics()...)
	return cmp.Or(err, deleted.Error())
}

// checkNoMembers passes a group that is empty or does not exist, and reports if it is a share group.
func checkNoMembers(ctx context.Context, cl *kgo.Client, group string) (share bool, _ error) {
	described, err := kadm.NewClient(cl).DescribeGroups(ctx, group)
	d := described[group]
	state, members, err := d.State, d.Members, cmp.Or(err, d.Err)
	if notClassic(state, err) {
		var listed ListedGroup
		if listed, err = FindGroup(ctx, cl, group); err == nil {
			g := DescribeMembers(ctx, cl, listed)
			state, members, share, err = g.State, g.Members, g.Type == "share", g.DescribeErr
		}
	}
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return false, admin.ToDescribe.Group(group).Cannot("describe group", err, "")
	}
	if len(members) > 0 {
		return false, fmt.Errorf("cannot reset the offsets of group %s: it has %s (state %s); stop its consumers first, "+
			"or they would overwrite the new offsets", group, admin.Quantity(len(members), "active member"), state)
	}
	return share, nil
}
