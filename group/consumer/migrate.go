package consumer

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/group/classic"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
	"ottla/log/timeline"
	"ottla/protocol"
)

// maxMigrationBytes bounds the records of a migration, which must be written at once, together with those of the
// heartbeat that causes it.
func (s *Groups) maxMigrationBytes() int { return s.MaxWrite() / 3 * 2 }

func sizeOf(records []runtime.Record) (size int) {
	for _, r := range records {
		size += kind.RecordSize(r)
	}
	return size
}

// upgrade converts a classic group with members for a member that joins with the consumer protocol.
func (s *Groups) upgrade(client protocol.Client, req *kmsg.ConsumerGroupHeartbeatRequest) (Outcome, error) {
	from, ok := s.Classic.Export(req.Group)
	if !ok {
		return Outcome{}, kind.NotOfType(req.Group, GroupType)
	}
	c, obstacle := s.convert(req.Group, from)
	if obstacle != "" {
		return Outcome{}, protocol.Errorf(kerr.GroupIDNotFound,
			"Cannot upgrade classic group %s to consumer group because %s.", req.Group, obstacle)
	}
	reason := ""
	if from.Rebalance != "" {
		reason = "the classic group was rebalancing when it was upgraded"
	}
	converted := c.allMembers()
	out, err := c.heartbeat(client, req, reason)
	if err != nil {
		return Outcome{}, err
	}
	for _, m := range converted {
		if _, changed := c.members[m.id]; !changed {
			s.heard(c.live, m)
			c.members[m.id] = m // so that the effects look after its session
		}
	}
	out.Effects = runtime.Join(s.Classic.Evict(req.Group), c.effects())
	return out, nil
}

// convert returns a change that has written a classic group as a consumer group, or the obstacle.
func (s *Groups) convert(id string, from classic.Snapshot) (c *change, obstacle string) {
	switch {
	case !s.Upgrade:
		return nil, "online upgrade is disabled"
	case from.ProtocolType != classic.ConsumerType:
		return nil, "the group does not use the consumer embedded protocol"
	case len(from.Members) > s.MaxSize:
		return nil, "the group size exceeds the consumer group maximum size"
	}
	c = s.begin(id, newGroup(timeline.New()))
	members, obstacle := c.convertMembers(from)
	if obstacle != "" {
		return nil, obstacle
	}
	for _, m := range members {
		c.writeSubscription(m)
	}
	c.writeGroupEpoch(max(from.Generation, firstEpoch), c.metadataHash())
	for _, m := range members {
		c.writeTarget(m.id, partitionsOf(m.assigned))
	}
	c.writeTargetEpoch(0)
	for _, m := range members {
		c.writeProgress(m)
	}
	if limit := s.maxMigrationBytes(); sizeOf(c.records) > limit {
		return nil, fmt.Sprintf("its members and assignments take more than %d bytes", limit)
	}
	// The heartbeat is decided on a scratch group that has these records applied.
	for _, m := range members {
		c.g.setMember(m.id, m)
		c.g.targets.Set(m.id, c.targets[m.id])
	}
	clear(c.members)
	return c, ""
}

func (c *change) convertMembers(from classic.Snapshot) (members []*member, obstacle string) {
	const malformed = "the embedded consumer protocol is malformed"
	taken := map[assign.Partition]bool{}
	claim := func(m *member, topic string, indexes []int32) {
		t, _ := c.cluster.Topic(topic)
		for _, index := range indexes {
			if p := (assign.Partition{Topic: t.ID, Index: index}); index >= 0 && index < t.Partitions && !taken[p] {
				taken[p] = true
				m.assigned = append(m.assigned, held{p, m.epoch})
			}
		}
	}
	metadata := make([]kmsg.ConsumerMemberMetadata, len(from.Members))
	for n, old := range from.Members {
		var a kmsg.ConsumerMemberAssignment
		if len(old.ID) > maxID || len(old.Subscription) > maxSubscription || metadata[n].ReadFrom(old.Subscription) != nil ||
			len(old.Assignment) > 0 && a.ReadFrom(old.Assignment) != nil {
			return nil, malformed
		}
		if len(a.UserData) > 0 {
			return nil, "an unsupported custom assignor is in use. Please refer to the documentation " +
				"or switch to a default assignor before re-attempting the upgrade"
		}
		m := &member{id: old.ID, progress: progress{epoch: from.Generation, previousEpoch: from.Generation}}
		m.subscription = subscription{
			instance: nullable.OrEmpty(old.Instance), rack: nullable.OrEmpty(metadata[n].Rack), client: old.Client,
			topics: sortedSet(metadata[n].Topics), rebalanceTimeoutMs: int32(old.RebalanceTimeout.Milliseconds()),
			classic: &classicMetadata{int32(old.SessionTimeout.Milliseconds()), old.Protocols},
		}
		for _, t := range a.Topics {
			claim(m, t.Topic, t.Partitions)
		}
		members = append(members, m)
	}
	// During a cooperative rebalance a member still consumes partitions that no assignment lists.
	for n, m := range members {
		for _, t := range metadata[n].OwnedPartitions {
			claim(m, t.Topic, t.Partitions)
		}
		slices.SortFunc(m.assigned, compareHeld)
	}
	return members, ""
}

// mayDowngrade reports whether the change leaves only classic members, and they may form a classic group.
func (c *change) mayDowngrade() bool {
	size := c.size()
	return c.s.Downgrade && size > 0 && size <= c.s.Classic.MaxSize &&
		size == c.count(c.g.classicMembers.Get(), func(m *member) bool { return m.classic != nil })
}

// downgradeFor converts the group because the classic member m has replaced the last static member
// that used the consumer protocol. A stable group goes on without a rebalance.
func (c *change) downgradeFor(replaced, m *member, resp *kmsg.JoinGroupResponse) (runtime.Effects, bool) {
	reason := ""
	if !c.isStable() {
		reason = fmt.Sprintf("static member %s returned with the classic protocol during a rebalance", m.instance)
	}
	e, ok := c.downgrade(replaced.id, reason)
	if ok {
		resp.Generation, resp.Protocol = c.epochs.group, new(c.s.Classic.Protocol(c.id))
	}
	return e, ok
}

// downgrade ends the change by converting the group to a classic group, in place of the records so
// far. With a reason the classic group rebalances at once. ok is false if the group is too large.
func (c *change) downgrade(departed, reason string) (e runtime.Effects, ok bool) {
	to := classic.Snapshot{
		ProtocolType: classic.ConsumerType, Generation: c.epochs.group, Rebalance: reason, Departed: departed,
	}
	tombstones := c.s.Delete(c.id)
	size := sizeOf(tombstones)
	for _, m := range c.allMembers() {
		classicMember := classic.MemberSnapshot{
			ID: m.id, Instance: nullable.String(m.instance), Client: m.client, Protocols: m.classic.protocols,
			SessionTimeout: millis(m.classic.sessionTimeoutMs), RebalanceTimeout: millis(m.rebalanceTimeoutMs),
			Assignment: classicAssignment(c.cluster, m, m.owned()),
		}
		to.Members = append(to.Members, classicMember)
		size += len(m.id) + len(encodeSubscription(&m.subscription)) + len(classicMember.Assignment)
	}
	if size > c.s.maxMigrationBytes() {
		return runtime.Effects{}, false
	}
	c.records = tombstones
	maps.Insert(c.members, c.g.members.All()) // so that the effects end all sessions
	return runtime.Join(c.effects(), c.s.Classic.Import(c.s.now, c.id, to)), true
}
