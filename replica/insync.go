package replica

import (
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/replica/sabotage"
)

// insync is what the leader of one partition knows of its replicas, and the high watermark that follows from it: a value without I/O or clock. What an end is
// (of the log, or of its durable part) is the caller's choice; it is the same for all.
//
// The set that counts is the *maximal* one (KIP-497): the committed in-sync set, and whoever was proposed for it, until that proposal is known to be void. So a record is committed only when it is on every
// replica that the controller may take for in sync.
type insync struct {
	high    protocol.Offset // never falls
	local   protocol.Offset // the leader's own end
	size    int32           // of the committed set, the leader included
	need    int32           // in-sync replicas without which nothing is committed
	epoch   protocol.PartitionEpoch
	pending bool     // a change of the set was proposed for epoch, and may yet be decided
	others  []member // every other replica, in the order of the assignment; nil if the leader is alone
}

// member is one other replica.
type member struct {
	broker protocol.BrokerID
	in     bool                 // of the committed set
	inELR  bool                 // an eligible leader replica (KIP-966)
	joins  bool                 // it was proposed, and may be of it by now
	near   bool                 // neither, but it has all that there was when this process of it told its end before
	end    protocol.Offset      // how far it is known to be; -1 until it has told the leader of this epoch
	start  protocol.Offset      // where its log starts
	epoch  protocol.BrokerEpoch // of the process that has told; -1: nobody has

	untrimmed bool // start was below the leader's at the last fetch or deletion

	caught  time.Time       // when it had, last, all that the leader had
	heard   time.Time       // when it told its end last
	thenEnd protocol.Offset // the leader's log end at that time
}

// counts tells whether nothing is committed without it. So it is also with who is about to join, as in Kafka: a leader that commits by itself, all the time, would always be ahead by what comes during a round trip.
func (m *member) counts() bool { return m.in || m.joins || m.near }

// lead begins a leadership, or takes note of a new state within one: what is known of followers is kept only in the latter case. Of replicas fewer than min.insync.replicas all are
// enough, as in Kafka.
func (s *insync) lead(me protocol.BrokerID, state *image.Partition, minInSync int32, newEpoch bool) {
	renewed := newEpoch || state.PartitionEpoch != s.epoch
	var others []member
	for _, b := range state.Replicas {
		if b == me {
			continue
		}
		m := member{broker: b, end: protocol.NoOffset, epoch: -1}
		if old := s.find(b); old != nil && (!newEpoch || sabotage.On(sabotage.KeepOldVouches)) {
			m = *old
		}
		m.in, m.inELR = slices.Contains(state.ISR, b), slices.Contains(state.ELR, b)
		m.joins, m.near = m.joins && !renewed, m.near && !m.in
		others = append(others, m)
	}
	s.others, s.size, s.need = others, int32(len(state.ISR)), int32(state.MinISR(int(minInSync)))
	s.epoch, s.pending = state.PartitionEpoch, s.pending && !renewed
}

func (s *insync) find(b protocol.BrokerID) *member {
	if n := slices.IndexFunc(s.others, func(m member) bool { return m.broker == b }); n >= 0 {
		return &s.others[n]
	}
	return nil
}

// begin is where a new leader stands: it has everything below high, and its own log up to end. Followers have from now on to catch up.
func (s *insync) begin(high, end protocol.Offset, now time.Time) {
	s.high, s.local = high, end
	s.calm(now)
}

// calm says that until now nobody was behind.
func (s *insync) calm(now time.Time) {
	for i := range s.others {
		s.others[i].caught = now
	}
}

// keepUp says that until now those were not behind who have all that there is, up to logEnd: where nothing is appended they have nothing to tell.
func (s *insync) keepUp(logEnd protocol.Offset, now time.Time) {
	for i := range s.others {
		if m := &s.others[i]; m.end >= logEnd {
			m.caught = now
		}
	}
}

// reach says how far the leader's own log is; lower ends than before change nothing.
func (s *insync) reach(end protocol.Offset) { s.local = max(s.local, end) }

// hear takes a follower's word that its log ends at end, where the leader's ends at logEnd. What an earlier process has said is forgotten, and what it still says does not count. False if it is no
// replica, or such a process.
func (s *insync) hear(b protocol.BrokerID, epoch protocol.BrokerEpoch, end, logEnd protocol.Offset, now time.Time) bool {
	m := s.find(b)
	if m == nil || epoch < m.epoch {
		return false
	}
	switch { // as in Kafka's Replica.updateFetchState
	case end >= logEnd:
		m.caught = now
	case m.end >= 0 && end >= m.thenEnd && m.heard.After(m.caught):
		m.caught = m.heard
	}
	if sabotage.On(sabotage.KeepOldVouches) {
		end = max(end, m.end)
	}
	m.near = !m.in && (end >= logEnd || epoch == m.epoch && m.end >= 0 && end >= m.thenEnd)
	m.epoch, m.end, m.heard, m.thenEnd = epoch, end, now, logEnd
	return true
}

// starts notes where a follower's log starts.
func (s *insync) starts(b protocol.BrokerID, at, leaderStart protocol.Offset) {
	if m := s.find(b); m != nil {
		m.start, m.untrimmed = at, at < leaderStart
	}
}

// enough tells whether the committed set is large enough to commit (KIP-966). What is only proposed does not count: were it refused, members of the ELR would be taken to have everything.
func (s *insync) enough() bool { return s.size >= s.need }

// alone tells whether the leader commits by itself.
func (s *insync) alone() bool {
	return s.enough() && !slices.ContainsFunc(s.others, func(m member) bool { return m.counts() })
}

// advance moves the high watermark up to the lowest end of the maximal set, if the committed one is large enough, and tells by how much.
func (s *insync) advance() (from, to protocol.Offset) {
	from = s.high
	if !s.enough() {
		return from, from
	}
	lowest := s.local
	for i := range s.others {
		if m := &s.others[i]; m.counts() && !sabotage.On(sabotage.AckUnreplicated) || m.end >= 0 && sabotage.On(sabotage.HighWatermarkFalls) {
			lowest = min(lowest, m.end)
		}
	}
	if s.high = max(s.high, lowest); sabotage.On(sabotage.HighWatermarkFalls) {
		s.high = lowest
	}
	return from, s.high
}

// leave has nobody wait for who was about to join and has been behind since before late, or is not the process that serves.
func (s *insync) leave(late time.Time, serves func(protocol.BrokerID, protocol.BrokerEpoch) bool) {
	for i := range s.others {
		m := &s.others[i]
		m.near = m.near && !m.caught.Before(late) && serves(m.broker, m.epoch)
	}
}

// settled tells whether there is nothing to look after: all that are in sync have everything up to logEnd, and nobody has, or is about to, who could join them.
func (s *insync) settled(logEnd protocol.Offset, active func(protocol.BrokerID) bool) bool {
	for i := range s.others {
		m := &s.others[i]
		if m.near || m.in != (m.end >= logEnd) && (m.in || active(m.broker)) {
			return false
		}
	}
	return true
}

// joiner tells whether a follower may be proposed for the set: it has all that is committed, and the beginning of this leadership (Kafka's isFollowerInSync).
// It must also have deleted what the leader has, or those records would come back if it were elected.
func (s *insync) joiner(m *member, begun protocol.Offset) bool {
	return !m.in && m.end >= s.high && m.end >= begun && !m.untrimmed
}

// lacks tells whether a follower has said that it does not have all that is committed. Of one in sync that means that its disk has lost records.
func (s *insync) lacks(m *member) bool { return m.end >= 0 && m.end < s.high }

// propose gives the set as it should be, without the leader, if that differs from the committed one and nothing is proposed yet: without those who have been behind since before late or have lost records, with those who
// may join. From then on all of both count.
func (s *insync) propose(begun protocol.Offset, late time.Time, active func(protocol.BrokerID) bool) (set []Member, differs bool) {
	if s.pending {
		return nil, false
	}
	for i := range s.others {
		m := &s.others[i]
		stays := m.in && !m.caught.Before(late) && !s.lacks(m)
		joins := s.joiner(m, begun) && active(m.broker)
		if stays || joins {
			set = append(set, Member{m.broker, m.epoch})
			if sabotage.On(sabotage.JoinWithoutEpoch) {
				set[len(set)-1].Epoch = -1
			}
		}
		differs = differs || m.in != (stays || joins)
	}
	if !differs {
		return nil, false
	}
	s.pending = true
	for _, p := range set {
		m := s.find(p.Broker)
		m.joins = !m.in
	}
	if sabotage.On(sabotage.CountProposed) {
		s.size = int32(len(set)) + 1
		for i := range s.others {
			s.others[i].in, s.others[i].joins = slices.ContainsFunc(set, func(p Member) bool { return p.Broker == s.others[i].broker }), false
		}
	}
	return set, true
}

// committed gives the committed set without the leader: proposed again it voids what was proposed before.
func (s *insync) committed() (set []Member) {
	for i := range s.others {
		if m := &s.others[i]; m.in {
			set = append(set, Member{m.broker, -1})
		}
	}
	return set
}
