package consumer

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/group/classic"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
	"ottla/protocol"
)

// A consumer group can have members that use the classic protocol. For them a JoinGroup is a heartbeat
// that reports the owned partitions, the generation is the member epoch, SyncGroup returns the
// assignment, and REBALANCE_IN_PROGRESS asks for the next step. No classic member is the leader.
//
// The methods in this file are for groups that exist.

const (
	versionOfKnownMemberID = 4 // of JoinGroup (KIP-394)
	versionOfManyMembers   = 3 // of LeaveGroup
	maxEmbeddedVersion     = 3 // of the consumer protocol's subscription and assignment
)

// ClassicJoin decides a JoinGroup. The response may be sent once the effects are committed.
func (s *Groups) ClassicJoin(
	now time.Time, client protocol.Client, req *kmsg.JoinGroupRequest,
) (runtime.Effects, *kmsg.JoinGroupResponse, error) {
	s.now = now
	c := s.begin(req.Group, s.group(req.Group))
	metadata, err := c.checkClassicJoin(req)
	if err != nil {
		return runtime.Effects{}, nil, err
	}
	resp := kmsg.NewPtrJoinGroupResponse()
	id, instance := req.MemberID, nullable.OrEmpty(req.InstanceID)
	holder := c.g.static(instance)
	var old *member
	switch {
	case id == "" && instance == "" && req.Version >= versionOfKnownMemberID:
		resp.MemberID, resp.Generation, resp.ErrorCode = s.NewID(), -1, kerr.MemberIDRequired.Code
		return runtime.Effects{}, resp, nil
	case id == "":
		old = c.joiner(s.NewID(), holder)
	case instance == "":
		old = c.joiner(id, nil)
	default:
		if old, err = c.findMember(id, instance); err != nil {
			return runtime.Effects{}, nil, err
		}
	}
	c.accept()
	sub := old.subscription
	sub.instance, sub.rack = cmp.Or(instance, sub.instance), cmp.Or(nullable.OrEmpty(metadata.Rack), sub.rack)
	sub.client, sub.topics, sub.regex = client, sortedSet(metadata.Topics), ""
	sub.classic = &classicMetadata{sessionTimeoutMs: req.SessionTimeoutMillis, protocols: req.Protocols}
	if sub.rebalanceTimeoutMs = req.RebalanceTimeoutMillis; req.Version == 0 {
		sub.rebalanceTimeoutMs = req.SessionTimeoutMillis
	}
	m := c.update(old, &sub, ownedByClassic(c.cluster, metadata), "")
	resp.MemberID, resp.Generation = m.id, m.epoch
	resp.ProtocolType, resp.Protocol = new(classic.ConsumerType), &req.Protocols[0].Name
	if holder != nil && holder.classic == nil && c.mayDowngrade() {
		if e, ok := c.downgradeFor(holder, m, resp); ok {
			return e, resp, nil
		}
	}
	ss := s.heard(c.live, m)
	if c.g.member(m.id) == nil {
		ss.joined = now
	}
	s.watchRevocation(ss, m)
	s.expect(ss, m, syncStep)
	e := c.effects()
	e.Ordered = true
	return e, resp, nil
}

// checkClassicJoin returns the subscription in the member's preferred protocol.
func (c *change) checkClassicJoin(req *kmsg.JoinGroupRequest) (*kmsg.ConsumerMemberMetadata, error) {
	if !c.s.Upgrade && !c.s.Downgrade {
		return nil, kerr.InconsistentGroupProtocol
	}
	if err := c.checkRoom(req.MemberID, nullable.OrEmpty(req.InstanceID)); err != nil {
		return nil, err
	}
	size, shared := 0, false
	for _, p := range req.Protocols {
		users, _ := c.g.protocols.Get(p.Name)
		shared = shared || users == c.g.classicMembers.Get()
		size += len(p.Name) + len(p.Metadata) + 8
	}
	switch {
	case req.ProtocolType != classic.ConsumerType || !shared:
		return nil, kerr.InconsistentGroupProtocol
	case size > maxSubscription || max(len(req.MemberID), len(nullable.OrEmpty(req.InstanceID))) > maxID:
		return nil, kerr.InvalidRequest
	}
	var metadata kmsg.ConsumerMemberMetadata
	if err := metadata.ReadFrom(req.Protocols[0].Metadata); err != nil || metadata.Version < 0 {
		return nil, kerr.UnknownServerError // as in Kafka
	}
	return &metadata, nil
}

// ownedByClassic is never nil: a member that lists nothing has revoked everything before it joined.
func ownedByClassic(topics kind.Topics, metadata *kmsg.ConsumerMemberMetadata) report {
	owned := report{}
	for _, o := range metadata.OwnedPartitions {
		if t, ok := topics.Topic(o.Topic); ok {
			owned = append(owned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.ID, Partitions: o.Partitions})
		}
	}
	return owned
}

// classicAssignment encodes partitions in the version of the member's subscription.
func classicAssignment(topics kind.Topics, m *member, list []assign.Partition) []byte {
	var a kmsg.ConsumerMemberAssignment
	if metadata := m.classic.protocols[0].Metadata; len(metadata) >= 2 {
		a.Version = int16(min(binary.BigEndian.Uint16(metadata), maxEmbeddedVersion))
	}
	for _, t := range described(topics, list).TopicPartitions {
		a.Topics = append(a.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return a.AppendTo(nil)
}

// classicMember finds the sender of a classic Heartbeat or SyncGroup, and extends its session.
func (c *change) classicMember(id string, instance *string, generation int32) (*member, *session, error) {
	m, err := c.findMember(id, nullable.OrEmpty(instance))
	switch {
	case err != nil:
		return nil, nil, err
	case m.classic == nil:
		return nil, nil, kerr.UnknownMemberID
	case m.epoch != generation:
		return nil, nil, kerr.IllegalGeneration
	}
	c.accept()
	return m, c.s.heard(c.live, m), nil
}

// mustRejoin starts the member's rebalance timeout, unless that is running.
func (s *Groups) mustRejoin(ss *session, m *member) error {
	if ss.owes == "" {
		s.expect(ss, m, joinStep)
	}
	return kerr.RebalanceInProgress
}

// ClassicSync decides a SyncGroup. The response may be sent once all earlier records are committed.
func (s *Groups) ClassicSync(now time.Time, req *kmsg.SyncGroupRequest) (*kmsg.SyncGroupResponse, error) {
	s.now = now
	c := s.begin(req.Group, s.group(req.Group))
	m, ss, err := c.classicMember(req.MemberID, req.InstanceID, req.Generation)
	switch {
	case err != nil:
		return nil, err
	case req.ProtocolType != nil && *req.ProtocolType != classic.ConsumerType,
		req.Protocol != nil && *req.Protocol != m.classic.protocols[0].Name:
		return nil, kerr.InconsistentGroupProtocol
	case m.epoch < c.epochs.assignment && m.state != unrevoked:
		return nil, s.mustRejoin(ss, m)
	}
	if ss.owes == syncStep {
		s.expectNothing(ss)
	}
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.ProtocolType, resp.Protocol = req.ProtocolType, req.Protocol
	resp.MemberAssignment = classicAssignment(c.cluster, m, partitionsOf(m.assigned))
	return resp, nil
}

// ClassicHeartbeat decides a Heartbeat. It writes nothing, so when the group needs a new epoch or
// target it asks the member to rejoin: there may be no member whose heartbeat would write them.
func (s *Groups) ClassicHeartbeat(now time.Time, req *kmsg.HeartbeatRequest) error {
	s.now = now
	c := s.begin(req.Group, s.group(req.Group))
	m, ss, err := c.classicMember(req.MemberID, req.InstanceID, req.Generation)
	if err != nil {
		return err
	}
	if version := c.cluster.Versions().Topics; c.live.seen.Topics != version {
		if c.metadataHash() != c.epochs.metadataHash {
			return s.mustRejoin(ss, m)
		}
		c.live.seen.Topics = version
	}
	if m.epoch < c.epochs.assignment || m.state == unrevoked || c.targetDue() ||
		m.state == unreleased && !c.waitsForOthers(m) {
		return s.mustRejoin(ss, m)
	}
	return nil
}

// waitsForOthers reports whether another member still owns a partition of the member's target.
func (c *change) waitsForOthers(m *member) bool {
	target, _ := c.target(m.id)
	return slices.ContainsFunc(target, func(p assign.Partition) bool {
		_, taken := c.g.owners.Get(p)
		return taken && !contains(m.assigned, p)
	})
}

// ClassicLeave decides a LeaveGroup, with which administrators also remove members of either protocol.
// The response may be sent once the effects are committed.
func (s *Groups) ClassicLeave(now time.Time, req *kmsg.LeaveGroupRequest) (runtime.Effects, *kmsg.LeaveGroupResponse) {
	s.now = now
	c := s.begin(req.Group, s.group(req.Group))
	resp := req.ResponseKind().(*kmsg.LeaveGroupResponse)
	leaving := req.Members
	if req.Version < versionOfManyMembers {
		leaving = []kmsg.LeaveGroupRequestMember{{MemberID: req.MemberID}}
	}
	var gone []*member
	for _, l := range leaving {
		id, instance := l.MemberID, nullable.OrEmpty(l.InstanceID)
		if holder := c.g.static(instance); id == "" && holder != nil {
			id = holder.id
		}
		m, err := c.findMember(id, instance)
		if err == nil {
			gone = append(gone, m)
		}
		resp.Members = append(resp.Members, kmsg.LeaveGroupResponseMember{
			MemberID: l.MemberID, InstanceID: l.InstanceID, ErrorCode: protocol.ErrorCode(err),
		})
	}
	if req.Version < versionOfManyMembers {
		resp.ErrorCode, resp.Members = resp.Members[0].ErrorCode, nil
	}
	if len(gone) == 0 {
		return runtime.Effects{}, resp
	}
	return c.removeMembers(gone, fmt.Sprintf("a LeaveGroup request removed member %s", gone[0].id)), resp
}
