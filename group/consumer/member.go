package consumer

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/assign"
	"ottla/protocol"
)

// Member epochs with a special meaning.
const (
	joinEpoch        = 0
	leaveEpoch       = -1
	staticLeaveEpoch = -2 // the member is away, and its instance keeps the assignment for a session
)

// member is the replayed state of a member. It is immutable: a change makes a copy.
type member struct {
	id string
	subscription
	progress
}

func newMember(id string) *member {
	return &member{id: id, subscription: subscription{rebalanceTimeoutMs: -1}, progress: progress{previousEpoch: -1}}
}

// subscription is what a member has said about itself. An empty string is an absent value.
type subscription struct {
	instance, rack     string
	client             protocol.Client
	topics             []string // sorted and distinct
	regex, assignor    string
	rebalanceTimeoutMs int32
	classic            *classicMetadata // nil unless the member uses the classic protocol
}

// classicMetadata is what a JoinGroup has and a ConsumerGroupHeartbeat lacks.
type classicMetadata struct {
	sessionTimeoutMs int32
	protocols        []kmsg.JoinGroupRequestProtocol // not empty
}

func (s *subscription) equal(o *subscription) bool {
	return s.instance == o.instance && s.rack == o.rack && s.client == o.client && s.regex == o.regex &&
		s.assignor == o.assignor && s.rebalanceTimeoutMs == o.rebalanceTimeoutMs &&
		sameTopics(s.topics, o.topics) && s.classic.equal(o.classic)
}

// sameTopics is slices.Equal, in constant time for a subscription that a heartbeat left as it was.
func sameTopics(a, b []string) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
}

func (c *classicMetadata) equal(o *classicMetadata) bool {
	if c == nil || o == nil {
		return c == o
	}
	return c.sessionTimeoutMs == o.sessionTimeoutMs &&
		slices.EqualFunc(c.protocols, o.protocols, func(a, b kmsg.JoinGroupRequestProtocol) bool {
			return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
		})
}

// The keys under which a group counts its members.

func topicsOf(m *member) []string   { return m.topics }
func regexOf(m *member) []string    { return nonEmpty(m.regex) }
func assignorOf(m *member) []string { return nonEmpty(m.assignor) }

func protocolsOf(m *member) (names []string) {
	if m.classic != nil {
		for _, p := range m.classic.protocols {
			names = append(names, p.Name)
		}
	}
	return sortedSet(names)
}

func nonEmpty(s string) []string {
	if s == "" {
		return nil
	}
	return []string{s}
}

// sortedSet sorts names in place and drops duplicates.
func sortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// memberState has the values of Kafka's record.
type memberState int8

const (
	stable     memberState = 0 // the member has its target assignment for its epoch
	unrevoked  memberState = 1 // it must revoke partitions before it gets the next epoch
	unreleased memberState = 2 // it waits for partitions that other members still hold
)

// progress is how far a member has come towards its target assignment.
type progress struct {
	epoch, previousEpoch int32
	state                memberState
	assigned, revoking   []held // sorted and disjoint; the member owns both
}

// held is a partition with the member epoch at which the member got it (KIP-1251).
type held struct {
	assign.Partition
	since int32
}

func compareHeld(a, b held) int { return assign.Compare(a.Partition, b.Partition) }

func find(list []held, p assign.Partition) (held, bool) {
	at, ok := slices.BinarySearchFunc(list, held{Partition: p}, compareHeld)
	if !ok {
		return held{}, false
	}
	return list[at], true
}

func contains(list []held, p assign.Partition) bool {
	_, ok := find(list, p)
	return ok
}

func samePartitions(a, b []held) bool {
	return slices.EqualFunc(a, b, func(a, b held) bool { return a.Partition == b.Partition })
}

func (p *progress) equal(o *progress) bool {
	return p.epoch == o.epoch && p.previousEpoch == o.previousEpoch && p.state == o.state &&
		slices.Equal(p.assigned, o.assigned) && slices.Equal(p.revoking, o.revoking)
}

func (p *progress) reconciledTo(epoch int32) bool { return p.state == stable && p.epoch == epoch }

// owned returns the assigned partitions and those pending revocation, sorted.
func (p *progress) owned() []assign.Partition {
	all := partitionsOf(slices.Concat(p.assigned, p.revoking))
	slices.SortFunc(all, assign.Compare)
	return all
}

func partitionsOf(list []held) []assign.Partition {
	out := make([]assign.Partition, len(list))
	for n, h := range list {
		out[n] = h.Partition
	}
	return out
}
