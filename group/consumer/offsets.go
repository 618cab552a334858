package consumer

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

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

// Unpositioned is a member that may still have the positions from before it joined. The application has finished the
// old records when it polls again. Only then does Java's consumer fetch offsets by itself, and its newer versions
// acknowledge an assignment.
type Unpositioned struct {
	RebalanceTimeout time.Duration // its max.poll.interval.ms
	JoinedElsewhere  bool          // this coordinator has not seen it join
}

// Unpositioned finds no classic member, and none that has acknowledged an assignment and passed NoteFetch.
func (s *Groups) Unpositioned(group, member string) (_ Unpositioned, found bool) {
	g, l := s.group(group), s.live[group]
	if g == nil || l == nil {
		return Unpositioned{}, false
	}
	m, ss := g.member(member), l.sessions[member]
	if m == nil || ss == nil || m.classic != nil || (ss.acknowledged && ss.fetched) {
		return Unpositioned{}, false
	}
	return Unpositioned{millis(m.rebalanceTimeoutMs), ss.joined.IsZero()}, true
}

// LongestRebalanceTimeout is how long some member may process the records of one poll. It is 0 without members.
func (s *Groups) LongestRebalanceTimeout(group string) (longest time.Duration) {
	if g := s.group(group); g != nil {
		for _, m := range g.members.All() {
			longest = max(longest, millis(m.rebalanceTimeoutMs))
		}
	}
	return longest
}

// NoteFetch takes an OffsetFetch. librdkafka names no member, so the client stands for it.
func (s *Groups) NoteFetch(committed protocol.Offset, client protocol.Client, req kmsg.OffsetFetchRequestGroup) {
	l := s.live[req.Group]
	if l == nil || s.CheckFetch(committed, req.Group, req.MemberID, req.MemberEpoch) != nil {
		return
	}
	if req.MemberID == nil {
		for _, ss := range l.sessions {
			ss.fetched = ss.fetched || ss.client == client
		}
	} else if ss := l.sessions[*req.MemberID]; ss != nil {
		ss.fetched = true
	}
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
