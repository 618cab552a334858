package replica

// This file commits records on the leader. The high watermark advances with the leader's own flush (or its append, for a
// memory topic), with a follower's fetch (leader_fetch.go), and when the ISR shrinks or a leadership begins
// (partition.go). Each ends in unlockAndCommit, which wakes the producers that wait with acks=all, and the consumers.

import (
	"ottla/log"
	"ottla/protocol"
)

// safeEnd returns the offset below which this replica's records are as safe as the topic requires.
func (p *Partition) safeEnd() protocol.Offset {
	if p.durable.Load() {
		return p.log.DurableEndOffset()
	}
	return p.log.LogEndOffset()
}

// requestFlush asks for a flush, unless the topic commits without one. With callerFlushes it leaves the flush to the
// caller's log.Store.RunFlush, and otherwise it wakes the flusher.
func (p *Partition) requestFlush(callerFlushes bool) {
	switch {
	case !p.durable.Load():
	case callerFlushes:
		p.log.RequestInlineFlush()
	default:
		p.log.RequestFlush()
	}
}

// noteLeaderEnd takes the durable end of the leader's log, or its log end offset. It ignores the one that is not the
// topic's safeEnd.
func (p *Partition) noteLeaderEnd(end protocol.Offset, isDurable bool) {
	p.mu.Lock()
	if !p.begun.Load() || isDurable != p.durable.Load() {
		p.mu.Unlock()
		return
	}
	p.isr.raiseLeaderEnd(end)
	p.unlockAndCommit(0)
}

// noteAppend counts an append's bytes, and announces its records to the followers. The flusher may have committed them
// already.
func (p *Partition) noteAppend(info *log.AppendInfo) {
	p.mu.Lock()
	if !p.durable.Load() {
		p.isr.raiseLeaderEnd(info.NextOffset)
	}
	p.uncommittedBytes += int64(info.Bytes)
	needsMonitor := p.startMonitoring()
	p.unlockAndCommit(info.NextOffset)
	if needsMonitor {
		p.manager.monitor(p)
	}
	p.announceRecords()
}

// unlockAndCommit advances the high watermark, releases mu, and then wakes the requests that wait. appendedEnd is the
// end of the records that the caller has just added to uncommittedBytes, or 0.
func (p *Partition) unlockAndCommit(appendedEnd protocol.Offset) {
	from, to := p.isr.advanceHighWatermark()
	if from == to && (p.uncommittedBytes == 0 || appendedEnd > to) {
		p.mu.Unlock()
		return
	}
	bytes := p.takeCommittedBytes(from, to)
	firstEpoch, sourceStart := p.firstEpoch.Load(), p.sourceStart
	p.highWatermark.Store(int64(to))
	p.mu.Unlock()
	if sourceStart > from {
		_ = p.followSourceStart(min(sourceStart, to)) // fails only if the log is offline or has a new leader
	}
	p.wake(to, bytes)
	if from < to {
		p.manager.checkpoint.markDirty()
		p.announceOffsets()
	}
	if p.firstEpoch.Load() != firstEpoch {
		p.failWaiters() // the leadership has ended meanwhile, and wake has undone its failWaiters
	}
}

// takeCommittedBytes returns how many bytes a move of the high watermark has made visible, for a fetch's min.bytes.
// Short of the log end that is an estimate by offsets, which a later call makes up for.
func (p *Partition) takeCommittedBytes(from, to protocol.Offset) int64 {
	bytes := p.uncommittedBytes
	if end := p.log.LogEndOffset(); to < end && from < end {
		bytes = int64(float64(p.uncommittedBytes) * float64(to-from) / float64(end-from))
	}
	p.uncommittedBytes -= bytes
	if to > from {
		bytes = max(bytes, 1) // a fetch with min.bytes=1 must return
	}
	return bytes
}
