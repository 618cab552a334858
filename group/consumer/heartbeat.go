package consumer

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
	"ottla/log/timeline"
	"ottla/protocol"
)

// Outcome is the decision about an accepted heartbeat.
type Outcome struct {
	Effects runtime.Effects
	// Response may be sent once Effects are committed.
	Response *kmsg.ConsumerGroupHeartbeatResponse
	// Resolve, if not nil, is for the caller to run outside the shard's turn and pass to Resolved.
	Resolve *Resolution
}

// Heartbeat decides a ConsumerGroupHeartbeat that has passed Settings.Validate. An error has Kafka's
// code and message, and means that nothing has changed.
func (s *Groups) Heartbeat(
	now time.Time, client protocol.Client, req *kmsg.ConsumerGroupHeartbeatRequest,
) (Outcome, error) {
	s.now = now
	g := s.group(req.Group)
	switch {
	case g != nil && req.MemberEpoch < joinEpoch:
		return s.begin(req.Group, g).leave(req)
	case g != nil:
		return s.begin(req.Group, g).heartbeat(client, req, "")
	case req.MemberEpoch == joinEpoch:
		return s.create(client, req)
	case s.Exists(req.Group):
		return Outcome{}, kind.NotOfType(req.Group, GroupType)
	case req.MemberEpoch < joinEpoch:
		return Outcome{}, kind.NotFound(req.Group)
	}
	return Outcome{}, protocol.Errorf(kerr.GroupIDNotFound, "Consumer group %s not found.", req.Group)
}

// create decides the join of a group's first member that uses this protocol.
func (s *Groups) create(client protocol.Client, req *kmsg.ConsumerGroupHeartbeatRequest) (Outcome, error) {
	tombstones, vacant := s.Vacate(req.Group)
	if !vacant {
		return s.upgrade(client, req)
	}
	c := s.begin(req.Group, newGroup(timeline.New()))
	c.records = tombstones
	c.writeGroupEpoch(firstEpoch, 0)
	return c.heartbeat(client, req, "")
}

// heartbeat decides a join or a regular heartbeat. A reason forces a new group epoch.
func (c *change) heartbeat(
	client protocol.Client, req *kmsg.ConsumerGroupHeartbeatRequest, reason string,
) (Outcome, error) {
	old, err := c.identify(req)
	if err != nil {
		return Outcome{}, err
	}
	if known := c.g.member(old.id); known != nil && known.instance != old.instance {
		// Two members have become one, and the target of the first needs a new owner.
		reason = fmt.Sprintf("member %s took over instance %s", old.id, old.instance)
	}
	sub := updated(old.subscription, client, req)
	if err := c.checkRegexCount(old.regex, sub.regex); err != nil {
		return Outcome{}, err
	}
	c.accept()
	m := c.update(old, &sub, req.Topics, reason)
	ss := c.s.heard(c.live, m)
	ss.client, ss.acknowledged = client, ss.acknowledged || len(req.Topics) > 0
	if req.MemberEpoch == joinEpoch {
		ss.joined, ss.acknowledged, ss.fetched = c.s.now, false, false
	}
	if len(old.revoking) > 0 && !report(req.Topics).mayOwnAny(old.revoking) {
		ss.revokingSince = time.Time{} // any further revocation gets a timeout of its own
		c.s.expectNothing(ss)
	}
	c.s.watchRevocation(ss, m)

	out := Outcome{Effects: c.effects(), Resolve: c.regexesToResolve()}
	out.Response = &kmsg.ConsumerGroupHeartbeatResponse{
		Version: req.Version, MemberID: &m.id, MemberEpoch: m.epoch,
		HeartbeatIntervalMillis: int32(c.heartbeatInterval(m, req.MemberEpoch == joinEpoch).Milliseconds()),
	}
	// A client sends all fields again after an error, when it may have missed an assignment.
	full := req.RebalanceTimeoutMillis != -1 && req.Topics != nil &&
		(req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil)
	if full || m != old && !samePartitions(old.assigned, m.assigned) {
		out.Response.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for topic, indexes := range assign.ByTopic(partitionsOf(m.assigned)) {
			out.Response.Assignment.Topics = append(out.Response.Assignment.Topics,
				kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: topic, Partitions: indexes})
		}
	}
	out.Effects.Ordered = full || m.epoch != req.MemberEpoch
	return out, nil
}

// heartbeatInterval is shorter while the group rebalances, because each step of a rebalance waits for
// a heartbeat. That lasts for two normal intervals at most, so a stuck member causes no lasting load.
// The response to a join has the normal interval; the member acknowledges it at once in any case.
func (c *change) heartbeatInterval(m *member, joining bool) time.Duration {
	t := c.live.timing
	_, resolved := c.matching(m.regex)
	rebalancing := c.s.now.Sub(c.live.began) < 2*t.heartbeat && !c.isStable()
	if !joining && (rebalancing || m.regex != "" && !resolved && c.live.regexes.running != nil) {
		return t.rebalanceHeartbeat
	}
	return t.heartbeat
}

// identify finds the sender of a heartbeat and checks its epoch. A member that joins may be new.
func (c *change) identify(req *kmsg.ConsumerGroupHeartbeatRequest) (*member, error) {
	id, instance := req.MemberID, nullable.OrEmpty(req.InstanceID)
	if err := c.checkRoom(id, instance); err != nil {
		return nil, err
	}
	if req.MemberEpoch != joinEpoch {
		m, err := c.findMember(id, instance)
		if err != nil {
			return nil, err
		}
		return m, checkEpoch(m, req)
	}
	if id == "" {
		id = c.s.NewID()
	}
	// The holder itself may join again, for example because the first response was lost.
	holder := c.g.static(instance)
	if holder != nil && holder.classic == nil && holder.epoch != staticLeaveEpoch && holder.id != id {
		return nil, protocol.Errorf(kerr.UnreleasedInstanceID,
			"Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.",
			id, instance, holder.id)
	}
	return c.joiner(id, holder), nil
}

func (c *change) checkRoom(id, instance string) error {
	if c.g.members.Len() >= c.s.MaxSize && c.g.member(id) == nil && c.g.static(instance) == nil {
		return kind.GroupFull(GroupType, c.s.MaxSize)
	}
	return nil
}

// findMember returns an existing member. instance is empty if the request has none.
func (c *change) findMember(id, instance string) (*member, error) {
	if instance == "" {
		if m := c.g.member(id); m != nil {
			return m, nil
		}
		return nil, kind.UnknownMember(c.id, id)
	}
	switch m := c.g.static(instance); {
	case m == nil:
		return nil, protocol.Errorf(kerr.UnknownMemberID, "Instance id %s is unknown.", instance)
	case m.id != id:
		return nil, protocol.Errorf(kerr.FencedInstanceID,
			"Static member %s with instance id %s was fenced by member %s.", id, instance, m.id)
	default:
		return m, nil
	}
}

// checkEpoch also accepts the previous epoch, if the response with the current one may have been lost.
func checkEpoch(m *member, req *kmsg.ConsumerGroupHeartbeatRequest) error {
	if req.MemberEpoch == m.epoch ||
		req.MemberEpoch < m.epoch && req.MemberEpoch == m.previousEpoch && report(req.Topics).within(m.assigned) {
		return nil
	}
	return kind.FencedEpoch(GroupType, req.MemberEpoch, m.epoch, "")
}

// joiner returns the member that joins with an id. If holder has the same instance id, the joiner
// takes over its subscription and its assignments, so the other members notice nothing.
func (c *change) joiner(id string, holder *member) *member {
	if holder == nil {
		if m := c.g.member(id); m != nil {
			return m
		}
		return newMember(id)
	}
	m := &member{id: id, subscription: holder.subscription, progress: holder.progress}
	m.epoch, m.previousEpoch = joinEpoch, joinEpoch
	target, _ := c.target(holder.id)
	c.writeRemoval(holder.id)
	c.writeSubscription(m)
	c.writeTarget(id, target)
	c.writeProgress(m)
	return m
}

// updated returns a subscription with the fields that a heartbeat sets.
func updated(s subscription, client protocol.Client, req *kmsg.ConsumerGroupHeartbeatRequest) subscription {
	set := func(field, to *string) {
		if to != nil {
			*field = *to
		}
	}
	set(&s.instance, req.InstanceID)
	set(&s.rack, req.RackID)
	set(&s.regex, req.SubscribedTopicRegex)
	set(&s.assignor, req.ServerAssignor)
	if req.SubscribedTopicNames != nil {
		s.topics = req.SubscribedTopicNames
	}
	if req.RebalanceTimeoutMillis != -1 {
		s.rebalanceTimeoutMs = req.RebalanceTimeoutMillis
	}
	s.client, s.classic = client, nil
	return s
}

// update runs the steps of a heartbeat or a classic join: it stores the subscription, updates the
// group epoch and the target assignment, and reconciles the member.
func (c *change) update(old *member, sub *subscription, owned report, reason string) *member {
	m, resubscribed := c.subscribe(old, sub, reason)
	c.updateTarget()
	return c.reconcile(m, owned, resubscribed)
}

// subscribe stores a member's subscription and updates the group epoch. resubscribed means that the
// member's topic names or regex have changed.
func (c *change) subscribe(old *member, sub *subscription, reason string) (m *member, resubscribed bool) {
	m = old
	if known := c.g.member(old.id) != nil || c.members[old.id] != nil; !known || !old.subscription.equal(sub) {
		m = &member{id: old.id, subscription: *sub, progress: old.progress}
		c.writeSubscription(m)
		c.dropUnusedRegexes()
		// A new regex gets its epoch when it has been resolved.
		_, resolved := c.matching(m.regex)
		renamed, rematched := !sameTopics(old.topics, m.topics), old.regex != m.regex
		resubscribed = renamed || rematched
		switch affected := renamed || rematched && (resolved || m.regex == "" || old.regex != ""); {
		case affected && !known:
			reason = fmt.Sprintf("member %s joined", m.id)
		case affected:
			reason = fmt.Sprintf("member %s changed its subscription", m.id)
		case c.assignorChanged():
			reason = fmt.Sprintf("member %s asked for the %s assignor", m.id, m.assignor)
		}
	}
	c.updateEpoch(reason)
	return m, resubscribed
}

func (c *change) assignorChanged() bool {
	before := (&change{g: c.g}).tally(c.g.assignors, assignorOf)
	return c.s.preferredAssignor(before) != c.s.preferredAssignor(c.tally(c.g.assignors, assignorOf))
}

// leave decides a heartbeat with a negative epoch.
func (c *change) leave(req *kmsg.ConsumerGroupHeartbeatRequest) (Outcome, error) {
	m, err := c.findMember(req.MemberID, nullable.OrEmpty(req.InstanceID))
	if err != nil {
		return Outcome{}, err
	}
	resp := &kmsg.ConsumerGroupHeartbeatResponse{Version: req.Version, MemberID: &m.id, MemberEpoch: req.MemberEpoch}
	if req.MemberEpoch == leaveEpoch {
		return Outcome{Effects: c.removeMembers([]*member{m}, fmt.Sprintf("member %s left", m.id)), Response: resp}, nil
	}
	c.accept()
	away := *m
	away.epoch, away.revoking, away.assigned = staticLeaveEpoch, nil, slices.Clone(m.assigned)
	for n := range away.assigned {
		away.assigned[n].since = joinEpoch // its successor starts there
	}
	c.writeProgress(&away)
	if ss := c.live.sessions[m.id]; ss != nil {
		c.s.watchRevocation(ss, &away)
	}
	return Outcome{Effects: c.effects(), Response: resp}, nil
}

// removeMembers removes members, which may be listed twice, and ends the change. If only classic
// members remain, the group may become a classic group.
func (c *change) removeMembers(gone []*member, reason string) runtime.Effects {
	c.accept()
	for _, m := range gone {
		if _, removed := c.members[m.id]; !removed {
			c.writeRemoval(m.id)
		}
	}
	if c.mayDowngrade() {
		if e, ok := c.downgrade(gone[0].id, reason); ok {
			return e
		}
	}
	c.dropUnusedRegexes()
	c.updateEpoch(reason)
	if c.size() == 0 {
		c.writeTargetEpoch(0) // the next member need not wait for the assignment interval
	}
	return c.effects()
}
