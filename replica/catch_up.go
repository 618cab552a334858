package replica

// This file decides how much of the disk's time a follower gets while it copies old records.

import (
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// smallFlushBytes is what a flush writes at next to no extra cost.
const smallFlushBytes = 64 << 10

// lag classifies the records of a response. The last few old ones count as new, because they let the follower join
// the ISR.
func (f *follower) lag(resp *peer.PartitionResponse) log.Lag {
	p, speed := f.partition, &f.link.copySpeed
	now := copyProgress{
		lags: p.log.LogEndOffset() < resp.HighWatermark, bytes: int64(len(resp.Records)), remaining: resp.Remaining,
	}
	if f.last.lags {
		speed.note(f.last, now, time.Now())
	}
	f.last = now
	switch {
	case !now.lags || now.bytes <= smallFlushBytes:
		return log.Current
	case speed.tooSlow, p.flags.has(throttledCopy) && p.inboundThrottle().isExplicit():
		return log.Urgent
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.spare {
		return log.Moving
	}
	return log.Returning
}

// isSpare reports whether a broker's replica is a new one that the ISR does not need. The replacement of a dead
// broker's replica is needed.
func isSpare(state *image.Partition, broker protocol.BrokerID) bool {
	return isCopy(state, broker) && reassignsWithFullISR(state)
}

// reassignsWithFullISR reports whether a partition is being reassigned and has a full ISR meanwhile.
func reassignsWithFullISR(state *image.Partition) bool {
	r := state.Reassignment
	return r != nil && len(state.ISR) >= len(state.Replicas)-len(r.Removing)
}

// All brokers learn of a reassignment at once, and each copy creates a directory and fetches once before any pause
// slows it. So the copies begin in several steps.
const (
	staggerSteps = 16
	staggerStep  = 10 * time.Millisecond
)

// staggered returns when a replica first fetches. That is the zero time if anything may wait for it.
func staggered(state *image.Partition, broker protocol.BrokerID, id protocol.TopicIDPartition) time.Time {
	if !isSpare(state, broker) || slices.Contains(state.ISR, broker) {
		return time.Time{}
	}
	return time.Now().Add(time.Duration((int(id.ID[0])+int(id.Partition))%staggerSteps) * staggerStep)
}

// copyProgress is where a replica was when a response came.
type copyProgress struct {
	lags             bool  // it lacked committed records
	bytes, remaining int64 // of the response, and after it in the leader's log
}

const copySpeedWindow = 10 * time.Second

// copySpeed measures whether the lagging replicas of one leader are copied at least twice as fast as producers write to
// them. Otherwise they would join the ISR late, or never. They count together, because most of them fall behind while
// they wait for their turn.
type copySpeed struct {
	since, last     time.Time // of the first and the last response in the window
	copied, written int64     // bytes, because old records may differ in size from new ones
	tooSlow         bool      // until one of the replicas has caught up
}

// note counts what has happened to a replica between two responses.
func (s *copySpeed) note(before, after copyProgress, now time.Time) {
	if now.Sub(s.last) > copySpeedWindow {
		*s = copySpeed{since: now}
	}
	s.last, s.tooSlow = now, s.tooSlow && after.lags
	if after.lags {
		s.copied += after.bytes
		s.written += max(0, after.bytes+after.remaining-before.remaining) // compaction can make it negative
	}
	if now.Sub(s.since) >= copySpeedWindow {
		*s = copySpeed{since: now, last: now, tooSlow: s.tooSlow || s.copied < 2*s.written}
	}
}
