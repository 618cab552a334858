package replica

import (
	"ottla/log"
	"ottla/protocol"
)

// observer is the Partition as its log sees it.
type observer Partition

// Durable runs on the goroutine that has flushed the log.
func (o *observer) Durable(_ *log.Log, end protocol.Offset) {
	p := (*Partition)(o)
	p.noteLeaderEnd(end, true)
	if f := p.follower.Load(); f != nil {
		f.flushed()
	}
}

// Offline wakes the waiting requests. A fetch then finds the storage error, and a produce gets NOT_LEADER_OR_FOLLOWER.
func (o *observer) Offline(l *log.Log, _ error) {
	p := (*Partition)(o)
	p.manager.o.Metrics.offline.Inc()
	p.failWaiters()
	p.detachOffline()
	o.Corrupted(l)
}

// Corrupted has the replica copied again, if another broker has one.
func (o *observer) Corrupted(l *log.Log) { (*Partition)(o).manager.repairs.found(l) }

// LastStable bounds compaction.
func (o *observer) LastStable() protocol.Offset { return o.offsets().LastStable }

// UnderReplicated keeps compaction from removing tombstones and markers.
func (o *observer) UnderReplicated() bool { return !o.flags.has(fullISR) }

// HighWatermark bounds retention.
func (o *observer) HighWatermark() protocol.Offset {
	return leastHighWatermark(o.log, o.offsets().HighWatermark)
}

// offsets first begins a leadership that no client has used yet.
func (o *observer) offsets() log.Offsets {
	p := (*Partition)(o)
	if !p.begun.Load() && p.leaderEpoch.Load() >= 0 {
		_ = p.begin() // the offsets then stay low, and the next use of the partition meets the error
	}
	return p.Offsets()
}
