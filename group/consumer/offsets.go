package consumer

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/assign"
	"ottla/group/kind"
	"ottla/internal/base/nullable"
	"ottla/protocol"
)

const versionOfMemberEpoch = 9 // of OffsetCommit

// CheckCommit implements kind.Offsets. A member may commit with an older epoch if it has owned the
// partition since then (KIP-1251), so a commit that races with a heartbeat does not fail.
func (s *Groups) CheckCommit(_ time.Time, c kind.Commit) (kind.PartitionCheck, error) {
	g := s.group(c.Group)
	anonymous := c.Epoch == -1 && c.Member == "" && c.Instance == nil
	if c.Epoch < 0 && g.members.Len() == 0 || c.Transactional && anonymous {
		return nil, nil
	}
	m := g.member(c.Member)
	switch {
	case m == nil:
		return nil, kerr.UnknownMemberID
	case !c.Transactional && m.classic == nil && c.Version < versionOfMemberEpoch:
		return nil, kerr.UnsupportedVersion
	case c.Epoch == m.epoch:
		return nil, nil
	case c.Epoch > m.epoch:
		return nil, wrongEpoch(m)
	}
	epoch := c.Epoch
	return func(_ string, id protocol.TopicID, index int32) error {
		p := assign.Partition{Topic: id, Index: index}
		h, ok := find(m.assigned, p)
		if !ok {
			h, ok = find(m.revoking, p)
		}
		if !ok || epoch < h.since {
			return wrongEpoch(m)
		}
		return nil
	}, nil
}

// RebalanceTimeout returns a member's max.poll.interval.ms. found is false for a classic member too.
func (s *Groups) RebalanceTimeout(group, member string) (timeout time.Duration, found bool) {
	g := s.group(group)
	if g == nil {
		return 0, false
	}
	m := g.member(member)
	if m == nil || m.classic != nil {
		return 0, false
	}
	return time.Duration(m.rebalanceTimeoutMs) * time.Millisecond, true
}

func wrongEpoch(m *member) error {
	if m.classic != nil {
		return kerr.IllegalGeneration
	}
	return kerr.StaleMemberEpoch
}

// CheckFetch implements kind.Offsets.
func (s *Groups) CheckFetch(committed protocol.Offset, group string, member *string, epoch int32) error {
	g, ok := s.groups.GetAt(int64(committed), group)
	if !ok || member == nil && epoch < 0 {
		return nil
	}
	m, ok := g.members.GetAt(int64(committed), nullable.OrEmpty(member))
	switch {
	case !ok:
		return kerr.UnknownMemberID
	case epoch != m.epoch:
		return wrongEpoch(m)
	}
	return nil
}

// Subscriptions implements kind.Offsets.
func (s *Groups) Subscriptions(group string) (func(topic string) bool, error) {
	return s.group(group).subscribed, nil
}

// SubscribedTopics implements kind.Offsets.
func (s *Groups) SubscribedTopics(group string) []string {
	g := s.group(group)
	topics := slices.Collect(kind.Keys(g.topics))
	for _, matched := range g.matches.All() {
		topics = append(topics, matched...)
	}
	return topics
}

// EmptySince implements kind.Offsets. The records do not say when the last member left, so retention
// counts from each commit, as in Kafka.
func (s *Groups) EmptySince(group string) (time.Time, bool) {
	return time.Time{}, s.group(group).members.Len() == 0
}
