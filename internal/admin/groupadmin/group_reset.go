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
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/meta/offsetreset"
	"ottla/protocol"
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
	// Members counts those that the reset makes rejoin.
	Members int
	// NeverJoined says that the group exists, but no consumer has joined it.
	NeverJoined bool
	// Uncommitted has the offsets for the other partitions of a running group that has no valid offset there.
	Uncommitted Uncommitted

	exists bool
	// skippedFrom is set by a skip in a partition without a committed offset. Its undo goes back there.
	skippedFrom *int64
	reads       []string // the topics of members that may have auto.offset.reset=latest
}

// Disruption says what the reset does to a running group, by the offsets that it has now.
func (p ResetPlan) Disruption() string {
	var again, skipped int64
	var uncounted string
	p.After.Each(func(o kadm.Offset) {
		if before := p.Previous(o.Topic, o.Partition).At; before >= 0 && o.At >= 0 {
			again, skipped = again+max(before-o.At, 0), skipped+max(o.At-before, 0)
		} else {
			uncounted = ", and an unknown number where it has no committed offset"
		}
	})
	return fmt.Sprintf("the group is running with %s; it will read %s again, and skip %d%s",
		admin.Quantity(p.Members, "member"), admin.Quantity(int(again), "record"), skipped, uncounted)
}

// Reach says which consumers the reset reaches.
func (p ResetPlan) Reach() string {
	if p.Members == 0 {
		return "The group has no members. A consumer that assigns its partitions itself cannot be reached: " +
			"unless it is stopped, it keeps its position and overwrites the new offset."
	}
	return fmt.Sprintf("The group's %s must rejoin, and will get again what is not committed. "+
		"A consumer that no longer polls needs a restart.", admin.Quantity(p.Members, "member"))
}

// ErrNoOffsets means that a reset names no topics and the group has committed no offsets.
var ErrNoOffsets = errors.New("the group does not exist or has no committed offsets; name the topics to reset")

// PlanReset resolves a position for every partition of the topics, or without topics for those in
// which the group has offsets. If partitions are given, it takes only those of each topic. It changes nothing.
// uncommitted is the position for the plan's Uncommitted.
func PlanReset(
	ctx context.Context, cl *kgo.Client, group string, topics []string, to, uncommitted admin.Position,
	partitions ...int32,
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
	err = plan.placeUncommitted(ctx, cl, uncommitted)
	return plan, err
}

// PlanExactReset is PlanReset for given offsets. It takes those outside the log too, since a group can have had them.
// A queue cannot have been past the end.
func PlanExactReset(
	ctx context.Context, cl *kgo.Client, group string, offsets kadm.Offsets, uncommitted admin.Position,
) (ResetPlan, error) {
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
		logs, err := LogStart.Resolve(ctx, kadm.NewClient(cl), topic, partitions)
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
	err = plan.placeUncommitted(ctx, cl, uncommitted)
	return plan, err
}

// beginPlan returns a plan without new offsets.
func beginPlan(ctx context.Context, cl *kgo.Client, group string) (ResetPlan, error) {
	plan, err := describeForReset(ctx, cl, group)
	if err != nil {
		return ResetPlan{}, err
	}
	if plan.IsQueue {
		var starts kadm.ShareOffsets
		starts, err = shareOffsets(ctx, cl, group)
		plan.Before = asCommits(starts)
	} else {
		plan.Before, err = kadm.NewClient(cl).FetchOffsets(ctx, group)
	}
	if err := cmp.Or(err, plan.Before.Error()); err != nil {
		return ResetPlan{}, admin.ToDescribe.Group(group).Cannot("fetch the offsets of group", err, "")
	}
	plan.ServesLeases = plan.IsQueue && QueueServesLeases(ctx, cl, group)
	return plan, nil
}

// ApplyReset commits exactly the plan's offsets, and makes the group's members rejoin. A queue must have none.
func ApplyReset(ctx context.Context, cl *kgo.Client, group string, plan ResetPlan) error {
	offsets := plan.After
	described, err := describeForReset(ctx, cl, group)
	if err != nil {
		return err
	}
	if described.IsQueue {
		err = setShareOffsets(ctx, cl, group, offsets)
	} else {
		err = sendReset(ctx, cl, plan.request(group), "stop its consumers first")
	}
	if err != nil {
		return plan.needsRead(err)
	}
	err = deleteUnset(ctx, cl, group, described.IsQueue, offsets)
	if errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.GroupSubscribedToTopic) {
		return nil // a reset needs neither Delete on the group nor an empty one, and consumers take -1 for no offset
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

// describeForReset returns a plan without offsets. It refuses members that a reset cannot make rejoin.
func describeForReset(ctx context.Context, cl *kgo.Client, group string) (plan ResetPlan, _ error) {
	described, err := kadm.NewClient(cl).DescribeGroups(ctx, group)
	d := described[group]
	state, members, err := d.State, d.Members, cmp.Or(err, d.Err)
	plan.reads = classicTopics(d)
	if notClassic(state, err) {
		var listed ListedGroup
		if listed, err = FindGroup(ctx, cl, group); err == nil {
			g := DescribeMembers(ctx, cl, listed)
			state, members, plan.IsQueue, err = g.State, g.Members, g.Type == "share", g.DescribeErr
			if g.Type == "consumer" { // Streams resets to the earliest offset
				plan.reads = g.subscribed
			}
		}
	} else {
		plan.NeverJoined = d.ProtocolType == ""
	}
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return plan, admin.ToDescribe.Group(group).Cannot("describe group", err, "")
	}
	plan.Members, plan.exists = len(members), err == nil
	if plan.Members > 0 && (plan.IsQueue || HasOtherProtocol(d.ProtocolType)) {
		return plan, fmt.Errorf("cannot reset the offsets of group %s: it has %s (state %s); stop its consumers "+
			"first, or they would overwrite the new offsets",
			group, admin.Quantity(len(members), "active member"), state)
	}
	return plan, nil
}

// request is a plain commit for a broker that does not know the tag, so that one accepts it only without members.
// The topics of After come first, and so do its partitions.
func (p ResetPlan) request(group string) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	req.UnknownTags.Set(offsetreset.Tag, nil)
	index := map[string]int{}
	isReset := func(o kadm.Offset) bool {
		_, found := p.After.Lookup(o.Topic, o.Partition)
		return found
	}
	for _, o := range slices.Concat(p.After.Sorted(), slices.DeleteFunc(p.Uncommitted.offsets.Sorted(), isReset)) {
		partition := kmsg.NewOffsetCommitRequestTopicPartition()
		partition.Partition, partition.Offset = o.Partition, o.At
		partition.LeaderEpoch, partition.Metadata = o.LeaderEpoch, &o.Metadata
		if !isReset(o) { // a member may commit there meanwhile
			offsetreset.SetInt64(&partition.UnknownTags, offsetreset.ExpectedTag, p.Previous(o.Topic, o.Partition).At)
		}
		if _, found := index[o.Topic]; !found {
			index[o.Topic] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: o.Topic})
		}
		t := &req.Topics[index[o.Topic]]
		t.Partitions = append(t.Partitions, partition)
	}
	return req
}

// Previous returns the group's offset in a partition before the reset. Its At is -1 if there is none.
func (p ResetPlan) Previous(topic string, partition int32) kadm.Offset {
	if before, found := p.Before.Lookup(topic, partition); found {
		return before.Offset
	}
	return kadm.Offset{Topic: topic, Partition: partition, At: -1}
}

// needsRead names the right that a denied request lacks.
func (p ResetPlan) needsRead(err error) error {
	topics := slices.AppendSeq(slices.Collect(maps.Keys(p.After)), maps.Keys(p.Uncommitted.offsets))
	slices.Sort(topics)
	return admin.Needs(err, "read", "topic", slices.Compact(topics)...)
}

// resetRefusal is the failure of a reset that has changed nothing.
type resetRefusal struct{ error }

// MayHaveReset reports whether offsets may have changed although ApplyReset or ApplySkip has failed.
func MayHaveReset(err error) bool {
	_, refused := errors.AsType[resetRefusal](err)
	return !refused && !errors.Is(err, kerr.GroupAuthorizationFailed)
}

// sendReset takes the advice for a coordinator that does not offer the request.
func sendReset(ctx context.Context, cl *kgo.Client, req *kmsg.OffsetCommitRequest, advice string) error {
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	var cause string
	switch err {
	case kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.UnsupportedVersion:
		cause = "its coordinator does not offer this, because it is Apache Kafka or an older ottla, or the cluster's " +
			"upgrade is not finalized; " + advice
	case offsetreset.ErrMoved:
		cause = "its offset has just changed; check whether it still has to be moved"
	case kerr.UnstableOffsetCommit:
		cause = "an open transaction holds its offset in that partition; try again when that has ended"
	default:
		return admin.ToRead.Group(req.Group).Cannot("commit the offsets of group", err, "")
	}
	return resetRefusal{
		fmt.Errorf("cannot move group %s, and nothing was changed: %s", protocol.Printable(req.Group), cause),
	}
}
