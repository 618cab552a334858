package replica

import (
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/replica/sabotage"
)

// sabotage.On guards the bugs that the simulator must find. It is false except in test builds (-tags sabotage).

// isrState is what a partition's leader knows of its replicas, and the high watermark that follows from it. It has no
// I/O and no clock. A replica's *end* is the offset below which its records are as safe as the topic requires.
//
//	high watermark = min(leaderEnd, end of each follower that is requiredForCommit)
//
// That includes the followers that are only proposed for the ISR (KIP-497). So a committed record is on every replica
// that the controller may take for in sync.
type isrState struct {
	highWatermark  protocol.Offset // never falls
	leaderEnd      protocol.Offset
	size           int32 // of the ISR in the metadata, with the leader
	minSize        int32 // min.insync.replicas, but at most the number of replicas
	partitionEpoch protocol.PartitionEpoch
	pending        bool            // a change was proposed in partitionEpoch, and may yet be decided
	followers      []followerState // in the order of the assignment; nil if the leader is the only replica
}

// followerState is what the leader knows of one follower.
type followerState struct {
	broker   protocol.BrokerID
	inISR    bool // by the metadata
	inELR    bool // an eligible leader replica (KIP-966)
	proposed bool // for the ISR, and the controller may have accepted that
	// aboutToJoin says that it is outside the ISR, but has all that the leader had at its previous fetch.
	aboutToJoin bool
	untrimmed   bool // its log began below the leader's at the last fetch or deletion

	end         protocol.Offset // -1 until it has fetched in this leader epoch
	logStart    protocol.Offset
	brokerEpoch protocol.BrokerEpoch // of the process that has fetched, or -1

	caughtUpAt       time.Time // when it last had all that the leader had
	fetchedAt        time.Time
	leaderEndAtFetch protocol.Offset // the leader's log end offset at fetchedAt
}

// requiredForCommit reports whether the high watermark waits for this follower. As in Kafka, it waits for one that is
// about to join. A leader under load would otherwise always be one round trip ahead of it.
func (f *followerState) requiredForCommit() bool { return f.inISR || f.proposed || f.aboutToJoin }

// update takes the partition's metadata. A new leader epoch forgets what the followers have reported.
func (s *isrState) update(leader protocol.BrokerID, state *image.Partition, minISR int32, newEpoch bool) {
	proposalIsOver := newEpoch || state.PartitionEpoch != s.partitionEpoch
	var followers []followerState
	for _, broker := range state.Replicas {
		if broker == leader {
			continue
		}
		f := followerState{broker: broker, end: protocol.NoOffset, brokerEpoch: -1}
		if known := s.find(broker); known != nil && (!newEpoch || sabotage.On(sabotage.KeepOldVouches)) {
			f = *known
		}
		f.inISR, f.inELR = slices.Contains(state.ISR, broker), slices.Contains(state.ELR, broker)
		f.proposed = f.proposed && !proposalIsOver
		f.aboutToJoin = f.aboutToJoin && !f.inISR
		followers = append(followers, f)
	}
	s.followers, s.size, s.minSize = followers, int32(len(state.ISR)), int32(state.MinISR(int(minISR)))
	s.partitionEpoch, s.pending = state.PartitionEpoch, s.pending && !proposalIsOver
}

// find returns nil if the broker has no replica.
func (s *isrState) find(broker protocol.BrokerID) *followerState {
	for i := range s.followers {
		if s.followers[i].broker == broker {
			return &s.followers[i]
		}
	}
	return nil
}

// begin starts a leadership.
func (s *isrState) begin(highWatermark, leaderEnd protocol.Offset, now time.Time) {
	s.highWatermark, s.leaderEnd = highWatermark, leaderEnd
	s.resetLag(now)
}

// resetLag gives every follower replica.lag.time.max.ms from now on to catch up.
func (s *isrState) resetLag(now time.Time) {
	for i := range s.followers {
		s.followers[i].caughtUpAt = now
	}
}

// markCaughtUp is resetLag for the followers that have the whole log. They send no request while nothing is appended.
func (s *isrState) markCaughtUp(logEnd protocol.Offset, now time.Time) {
	for i := range s.followers {
		if f := &s.followers[i]; f.end >= logEnd {
			f.caughtUpAt = now
		}
	}
}

func (s *isrState) raiseLeaderEnd(end protocol.Offset) { s.leaderEnd = max(s.leaderEnd, end) }

// recordFetch takes a follower's request of any kind. It returns false if that broker has no replica, or has restarted
// since it sent the request.
func (s *isrState) recordFetch(from *Subscription, r *peer.PartitionRequest, logEnd protocol.Offset, now time.Time) bool {
	f := s.find(from.broker)
	if f == nil || r.Kind == peer.FetchOnly {
		return f != nil && from.epoch == f.brokerEpoch
	}
	before := *f
	if !s.recordOffset(from.broker, from.epoch, r.Offset, logEnd, now) {
		return false
	}
	// The follower's next flush may have begun before this acknowledgement arrived, so it may not reach the leader's
	// present log end. Keep measuring its lag against the leader's log end at its previous fetch, until it reaches that.
	if r.Kind == peer.AcknowledgeOnly && r.Offset < before.leaderEndAtFetch {
		f.fetchedAt, f.leaderEndAtFetch = before.fetchedAt, before.leaderEndAtFetch
	}
	return true
}

// recordOffset stores the end that a follower has acknowledged. Its result is that of recordFetch.
func (s *isrState) recordOffset(
	broker protocol.BrokerID, brokerEpoch protocol.BrokerEpoch, end, logEnd protocol.Offset, now time.Time,
) bool {
	f := s.find(broker)
	if f == nil || brokerEpoch < f.brokerEpoch {
		return false
	}
	if sabotage.On(sabotage.KeepOldVouches) {
		end = max(end, f.end)
	}
	hasWholeLog := end >= logEnd
	hasLogOfLastFetch := f.end >= 0 && end >= f.leaderEndAtFetch
	switch { // as in Kafka's Replica.updateFetchState
	case hasWholeLog:
		f.caughtUpAt = now
	case hasLogOfLastFetch && f.fetchedAt.After(f.caughtUpAt):
		f.caughtUpAt = f.fetchedAt
	}
	f.aboutToJoin = !f.inISR && (hasWholeLog || (hasLogOfLastFetch && brokerEpoch == f.brokerEpoch))
	f.brokerEpoch, f.end, f.fetchedAt, f.leaderEndAtFetch = brokerEpoch, end, now, logEnd
	return true
}

func (s *isrState) recordLogStart(broker protocol.BrokerID, start, leaderStart protocol.Offset) {
	if f := s.find(broker); f != nil {
		f.logStart, f.untrimmed = start, start < leaderStart
	}
}

// hasMinISR does not count proposed followers. If the proposal were refused, the members of the ELR would be taken to
// have records that they lack (KIP-966).
func (s *isrState) hasMinISR() bool { return s.size >= s.minSize }

// commitsAlone reports whether the high watermark depends on the leader only.
func (s *isrState) commitsAlone() bool {
	return s.hasMinISR() && !slices.ContainsFunc(s.followers, func(f followerState) bool { return f.requiredForCommit() })
}

// advanceHighWatermark applies the formula of isrState. Below min.insync.replicas nothing is committed.
func (s *isrState) advanceHighWatermark() (from, to protocol.Offset) {
	from = s.highWatermark
	if !s.hasMinISR() {
		return from, from
	}
	lowest := s.leaderEnd
	for i := range s.followers {
		f := &s.followers[i]
		counts := f.requiredForCommit() && !sabotage.On(sabotage.AckUnreplicated)
		if counts || (f.end >= 0 && sabotage.On(sabotage.HighWatermarkFalls)) {
			lowest = min(lowest, f.end)
		}
	}
	if lowest > from || sabotage.On(sabotage.HighWatermarkFalls) {
		s.highWatermark = lowest
	}
	return from, s.highWatermark
}

// stopAwaitingJoiners ends aboutToJoin for the followers that have lagged since before lagLimit, or may not join.
func (s *isrState) stopAwaitingJoiners(lagLimit time.Time, mayJoin func(protocol.BrokerID, protocol.BrokerEpoch) bool) {
	for i := range s.followers {
		f := &s.followers[i]
		f.aboutToJoin = f.aboutToJoin && !f.caughtUpAt.Before(lagLimit) && mayJoin(f.broker, f.brokerEpoch)
	}
}

// isQuiet reports whether time alone cannot change the ISR: all its members have the whole log, and no other follower
// could join.
func (s *isrState) isQuiet(logEnd protocol.Offset, mayJoin func(protocol.BrokerID) bool) bool {
	for i := range s.followers {
		f := &s.followers[i]
		hasWholeLog := f.end >= logEnd
		if f.aboutToJoin || (f.inISR && !hasWholeLog) || (!f.inISR && hasWholeLog && mayJoin(f.broker)) {
			return false
		}
	}
	return true
}

// hasCaughtUp reports whether a follower outside the ISR has the committed records and the start of this leader epoch.
// It must also have deleted what the leader has, or those records would come back if it were elected.
func (s *isrState) hasCaughtUp(f *followerState, epochStart protocol.Offset) bool {
	return !f.inISR && f.end >= s.highWatermark && f.end >= epochStart && !f.untrimmed
}

// lacksCommitted reports whether a follower has fetched below the high watermark. For a member of the ISR that means
// that its disk has lost records.
func (s *isrState) lacksCommitted(f *followerState) bool {
	return f.end >= 0 && f.end < s.highWatermark
}

// propose returns the followers that the ISR should have, if they differ from its members and no proposal is pending.
//
//   - A member leaves if it was last caught up before lagLimit, or at once if it has lost committed records.
//   - Another follower joins once it has caught up.
//
// Until the metadata shows the outcome, the high watermark waits for the old members and the new ones.
func (s *isrState) propose(
	epochStart protocol.Offset, lagLimit time.Time, mayJoin func(protocol.BrokerID) bool,
) (members []Member, differs bool) {
	if s.pending {
		return nil, false
	}
	for i := range s.followers {
		f := &s.followers[i]
		stays := f.inISR && !f.caughtUpAt.Before(lagLimit) && !s.lacksCommitted(f)
		joins := s.hasCaughtUp(f, epochStart) && mayJoin(f.broker)
		if stays || joins {
			members = append(members, Member{f.broker, f.brokerEpoch})
		}
		differs = differs || f.inISR != (stays || joins)
	}
	if !differs {
		return nil, false
	}
	s.pending = true
	for _, m := range members {
		f := s.find(m.Broker)
		f.proposed = !f.inISR
	}
	s.sabotageProposal(members)
	return members, true
}

// sabotageProposal does nothing unless a test has planted one of its bugs.
func (s *isrState) sabotageProposal(members []Member) {
	if sabotage.On(sabotage.JoinWithoutEpoch) {
		for i := range members {
			members[i].Epoch = -1
		}
	}
	if sabotage.On(sabotage.CountProposed) {
		s.size = int32(len(members)) + 1
		for i := range s.followers {
			f := &s.followers[i]
			f.inISR, f.proposed = slices.ContainsFunc(members, func(m Member) bool { return m.Broker == f.broker }), false
		}
	}
}

// members returns the followers that are in the ISR by the metadata.
func (s *isrState) members() (members []Member) {
	for i := range s.followers {
		if f := &s.followers[i]; f.inISR {
			members = append(members, Member{f.broker, -1})
		}
	}
	return members
}
