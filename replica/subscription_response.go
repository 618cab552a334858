package replica

// This file builds the leader's response to a follower, one partition at a time.

import (
	"time"

	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// Next fills in the next partition of a response that has maxBytes left for records. It returns false if there is none
// that fits; the first always does. The caller releases r.Source once, if there is one.
func (s *Subscription) Next(maxBytes int, first bool, resp *peer.PartitionResponse, r *log.Range) bool {
	for {
		*r = log.Range{}
		s.mu.Lock()
		sub, budget := s.queues.popAnswer(maxBytes, first)
		if sub == nil {
			isUrgent := first && s.queues.hasUrgentOffsets
			s.mu.Unlock()
			return isUrgent && s.NextOffsets(resp)
		}
		read := followerRead{sub.epoch, sub.fetchOffset, budget, first, sub.repeats > 0}
		err, diverging := sub.err, sub.diverging
		sub.beginAnswer(resp)
		s.mu.Unlock()

		if err == nil && diverging.Found {
			resp.DivergingEpoch, resp.DivergingEnd = diverging.Epoch, diverging.EndOffset
			return true
		}
		if err == nil && s.throttle(sub) {
			continue
		}
		isAnswered, isPostponed := sub.answer(read, err, resp, r)
		if isAnswered {
			return true
		}
		if hasMore := s.keepWaiting(sub, first); hasMore && !isPostponed {
			return false
		}
	}
}

// beginAnswer is called under Subscription.mu.
func (sub *subscriber) beginAnswer(resp *peer.PartitionResponse) {
	sub.waiting, sub.sentFrom = false, sub.fetchOffset
	if !sub.catchingUp && sub.err == nil {
		sub.sentAt = time.Now()
	}
	sub.beginResponse(resp)
	if sub.partition == nil {
		sub.subscription.drop(sub)
	}
}

// beginResponse resets resp to one that says nothing. The caller holds Subscription.mu.
func (sub *subscriber) beginResponse(resp *peer.PartitionResponse) {
	*resp = peer.PartitionResponse{
		TopicIDPartition: sub.id, LeaderEpoch: sub.epoch, HighWatermark: protocol.NoOffset, LogStart: protocol.NoOffset,
		DivergingEpoch: protocol.NoLeaderEpoch, DivergingEnd: protocol.NoOffset,
	}
}

// answer completes resp with a restart at the tiered end, records or an error. err is that of the request. isPostponed
// says that the records must first be read from the disk.
func (sub *subscriber) answer(
	read followerRead, err error, resp *peer.PartitionResponse, r *log.Range,
) (isAnswered, isPostponed bool) {
	s, p := sub.subscription, sub.partition
	if p != nil {
		sub.addOffsets(resp) // before the read, so that its records reach the high watermark
	}
	replacesLog := sub.outOfTieredRange(err)
	restarts := (err == nil || replacesLog) && sub.answerWithRestart(read.from, resp)
	if replacesLog || resp.Restart != nil {
		s.endResponse()
	}
	if restarts {
		return true, false
	}
	if err == nil {
		err = p.readForFollower(read, r, func() bool {
			isPostponed = s.prefetch(sub, r)
			return isPostponed
		})
	}
	if r.Size > 0 {
		p.chargeThrottle(s.broker, r.Size)
		resp.Age = p.log.Age(p.log.Arrival(read.from, r.Next))
		if read.from < resp.HighWatermark {
			resp.Remaining = p.log.Remaining(r)
		}
	}
	resp.ErrorCode, resp.Size = protocol.ErrorCode(err), r.Size
	return err != nil || r.Size > 0, isPostponed
}

// prefetch reports whether r, old records, must first be read from the disk. The follower's other old records wait
// meanwhile, and its new ones do not.
func (s *Subscription) prefetch(sub *subscriber, r *log.Range) bool {
	s.mu.Lock()
	mayWait := sub.fetchesOldRecords() && !sub.prefetched
	s.mu.Unlock()
	if !mayWait {
		return false
	}
	done := sub.partition.log.Prefetch(r)
	if done == nil {
		return false
	}
	s.mu.Lock()
	sub.prefetched, s.queues.awaitsDisk = true, true
	s.mu.Unlock()
	go func() {
		<-done
		s.mu.Lock()
		s.queues.awaitsDisk = false
		s.mu.Unlock()
		s.wake()
	}()
	return true
}

// keepWaiting takes back a request that has got no answer, and reports whether it has records that did not fit. They go
// into the next response, which may already be waiting.
func (s *Subscription) keepWaiting(sub *subscriber, first bool) (hasMore bool) {
	s.mu.Lock()
	sub.waiting = true
	hasMore = sub.partition.log.LogEndOffset() > sub.fetchOffset && !s.ended.Load()
	if hasMore && sub.queue == nil {
		s.queues.pushAnswer(sub)
	}
	s.mu.Unlock()
	if hasMore && !first {
		s.wake()
	}
	return hasMore
}

// NextOffsets fills in the next partition that has only new offsets, or returns false. These join a response that
// leaves anyway, and hasten one only for a diskless topic.
func (s *Subscription) NextOffsets(resp *peer.PartitionResponse) bool {
	for {
		s.mu.Lock()
		sub := s.queues.offsets.pop()
		if sub == nil {
			s.queues.hasUrgentOffsets = false
			s.mu.Unlock()
			return false
		}
		sub.beginResponse(resp)
		s.mu.Unlock()
		sub.addOffsets(resp)
		if resp.HighWatermark != protocol.NoOffset {
			return true
		}
	}
}

// addOffsets adds the high watermark, the log start offset and the state of tiered storage to resp.
func (sub *subscriber) addOffsets(resp *peer.PartitionResponse) {
	p := sub.partition
	state := p.announcement() // first, so that the check of the epoch covers it
	resp.HighWatermark, resp.LogStart = p.offsetsIn(resp.LeaderEpoch)
	stillLeads := resp.HighWatermark != protocol.NoOffset
	if state != nil && stillLeads {
		resp.Tier = peer.Tier{Announced: true, End: state.End, Cleaned: state.Cleaned}
	}
	// Read last, so that a high watermark without the flag is one from before tiering was switched on.
	resp.Tier.Enabled = stillLeads && p.log.Config().Tiering.Enabled
	sub.subscription.mu.Lock()
	sub.knownHighWatermark, sub.knownLogStart, sub.tiered.told = resp.HighWatermark, resp.LogStart, state
	sub.subscription.mu.Unlock()
}
