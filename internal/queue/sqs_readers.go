package queue

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group"
	"ottla/protocol"
)

const groupsPerOffsetFetch = 100

func (b *queueBrokers) Readers(ctx context.Context, topic string) ([]string, error) {
	img := b.Image()
	offsets := img.Topic(group.Topic)
	if offsets == nil {
		return nil, nil
	}
	shareGroups, err := b.Trimmer.GroupsOf(ctx, img, []string{topic})
	if err != nil {
		return nil, protocol.Errorf(kerr.CoordinatorNotAvailable, "%v", err)
	}
	readers, coordinators := shareGroups[topic], map[protocol.BrokerID]bool{}
	for _, p := range offsets.Partitions {
		coordinators[p.Leader] = true
	}
	for coordinator := range coordinators {
		groups, err := b.committersOf(ctx, coordinator, topic)
		if err != nil {
			return nil, err
		}
		readers = append(readers, groups...)
	}
	return readers, nil
}

// committersOf returns the groups of one coordinator that have committed an offset in a topic.
func (b *queueBrokers) committersOf(
	ctx context.Context, coordinator protocol.BrokerID, topic string,
) (groups []string, _ error) {
	resp, err := b.askCoordinator(ctx, coordinator, &kmsg.ListGroupsRequest{Version: 5})
	if err != nil {
		return nil, err
	}
	listed := resp.(*kmsg.ListGroupsResponse)
	var candidates []kmsg.OffsetFetchRequestGroup
	for _, g := range listed.Groups {
		if g.GroupType != "share" {
			candidates = append(candidates, kmsg.OffsetFetchRequestGroup{Group: g.Group, MemberEpoch: -1})
		}
	}
	code, isTopic := listed.ErrorCode, func(t kmsg.OffsetFetchResponseGroupTopic) bool { return t.Topic == topic }
	for some := range slices.Chunk(candidates, groupsPerOffsetFetch) {
		resp, err := b.askCoordinator(ctx, coordinator, &kmsg.OffsetFetchRequest{Version: 9, Groups: some})
		if err != nil {
			return nil, err
		}
		for _, g := range resp.(*kmsg.OffsetFetchResponse).Groups {
			if code = cmp.Or(code, g.ErrorCode); slices.ContainsFunc(g.Topics, isTopic) {
				groups = append(groups, g.Group)
			}
		}
	}
	return groups, kerr.ErrorForCode(code)
}
