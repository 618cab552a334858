package replica

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
)

// acksAll makes a producer wait for every in-sync replica.
const acksAll = -1

// Append appends one batch as the leader, and fills in info. It changes the batch's header in place, and sets o.Epoch.
// With acks=all it requests a flush, and the caller answers once Waiters has reached info.NextOffset. It allocates
// nothing in steady state.
//
// Errors: NOT_LEADER_OR_FOLLOWER; NOT_ENOUGH_REPLICAS for acks=all below min.insync.replicas, and then nothing is
// appended; those of log.Log.Append.
func (p *Partition) Append(records []byte, acks int16, o log.AppendOptions, info *log.AppendInfo) error {
	epoch, err := p.leads(protocol.NoLeaderEpoch)
	if err != nil {
		return err
	}
	// A topic that feeds an Iceberg table is closed before its deletion, so that the table can catch up. Only open
	// transactions may still append, and not even those once the table has every record (Drained).
	if closing := p.beginAppend(); closing == nil {
		defer p.endAppend()
	} else if closing.Drained || !p.continuesTransaction(records) {
		return p.closed()
	}
	o.HadOtherLeader = epoch > 0 && o.Origin == log.Client
	// Another topic may have had this name, or a restored one is about to take it. The producer may have counted
	// its sequences in that other topic.
	if u := p.undo.Load(); u != nil {
		return p.appendRestored(u, epoch, records, acks, o, info)
	}
	return p.appendIn(epoch, records, acks, o, info) // the normal case
}

// appendIn appends in a leader epoch, or in a later one of the same leadership if that has begun meanwhile.
func (p *Partition) appendIn(
	epoch protocol.LeaderEpoch, records []byte, acks int16, o log.AppendOptions, info *log.AppendInfo,
) error {
	if acks == acksAll && p.flags.has(belowMinISR) {
		return p.errNotEnoughReplicas()
	}
	o.Epoch, o.AckAfterFlush = epoch, acks == acksAll && p.durable.Load()
	if err := p.log.Append(records, o, info); err != nil {
		if now := p.currentEpoch(); now != epoch && p.leadsSince(epoch, now) {
			return p.appendIn(now, records, acks, o, info)
		}
		return p.failed(epoch, err)
	}
	p.countAppended(info)
	p.noteAppend(info)
	if acks != acksAll {
		// These records are flushed only when somebody needs them. Touch keeps the next fetch from skipping the
		// partition as idle, and that fetch then requests the flush.
		p.waiters.Touch()
	}
	if acks == acksAll || p.hasWaiters() {
		p.requestFlush(o.CallerFlushes)
	}
	return nil
}

// leadsSince reports whether this broker has led without a break from epoch to now, a later value of leaderEpoch.
func (p *Partition) leadsSince(epoch, now protocol.LeaderEpoch) bool {
	since := protocol.LeaderEpoch(p.firstEpoch.Load())
	return since != protocol.NoLeaderEpoch && since <= epoch && epoch <= now
}

// hasWaiters reports whether a producer or a consumer waits for the high watermark.
func (p *Partition) hasWaiters() bool {
	offsets, bytes := p.waiters.Waiting()
	return offsets || bytes
}

func (p *Partition) errNotEnoughReplicas() error {
	p.mu.Lock()
	size, need := p.isr.size, p.isr.minSize
	p.mu.Unlock()
	return protocol.Errorf(kerr.NotEnoughReplicas, "the ISR of %s has %d replicas, but min.insync.replicas requires %d",
		p.log.TopicPartition(), size, need)
}
