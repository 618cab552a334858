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
	Before kadm.OffsetResponses
	After  kadm.Offsets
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
		return ResetPlan{}, admin.Cannot("fetch the offsets of group "+group, err, "")
	}
	if len(topics) == 0 {
		topics = slices.Sorted(maps.Keys(before))
	}
	if len(topics) == 0 {
		return ResetPlan{}, ErrNoOffsets
	}
	after := kadm.Offsets{}
	for _, topic := range topics {
		spans, err := to.Resolve(ctx, adm, topic, partitions)
		if err != nil {
			return ResetPlan{}, err
		}
		for partition, s := range spans {
			after.Add(kadm.Offset{Topic: topic, Partition: partition, At: s.Next, LeaderEpoch: -1})
		}
	}
	return ResetPlan{before, after, share && QueueServesLeases(ctx, cl, group)}, nil
}

// ApplyReset commits exactly the given offsets, unless the group has members by now.
func ApplyReset(ctx context.Context, cl *kgo.Client, group string, offsets kadm.Offsets) error {
	share, err := checkNoMembers(ctx, cl, group)
	if err != nil {
		return err
	}
	topics := slices.Sorted(maps.Keys(offsets))
	if share {
		return admin.Needs(setShareOffsets(ctx, cl, group, offsets), "read", "topic", topics...)
	}
	committed, err := kadm.NewClient(cl).CommitOffsets(ctx, group, offsets)
	err = admin.Cannot("commit the offsets of group "+group, cmp.Or(err, committed.Error()), "")
	return admin.Needs(err, "read", "topic", topics...)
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
		return false, admin.Cannot("describe group "+group, err, "")
	}
	if len(members) > 0 {
		return false, fmt.Errorf("cannot reset the offsets of group %s: it has %s (state %s); stop its consumers first, "+
			"or they would overwrite the new offsets", group, admin.Quantity(len(members), "active member"), state)
	}
	return share, nil
}
