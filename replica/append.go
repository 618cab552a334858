package replica

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// acksAll asks for every in-sync replica before the reply.
const acksAll = -1

// Append appends one batch as the leader, patched in place, and tells in info what happened; o.Epoch is set here. With acks -1 the caller answers when Waiters
// reach info.NextOffset, which this call has hastened. In steady state it allocates nothing.
//
// Errors: NOT_LEADER_OR_FOLLOWER; NOT_ENOUGH_REPLICAS (nothing was appended) for acks -1 with an in-sync set below min.insync.replicas; those of log.Log.Append.
func (p *Partition) Append(records []byte, acks int16, o log.AppendOptions, info *log.AppendInfo) error {
	epoch, err := p.leads(protocol.NoLeaderEpoch)
	if err != nil {
		return err
	}
	if closing := p.beginAppend(); closing == nil {
		defer p.endAppend()
	} else if closing.Drained || !p.continuesTransaction(records) {
		return p.closed()
	}
	if o.FollowsRefused && !p.flags.has(belowMinISR) && p.mayOvertakeRefused(records) {
		return errMayOvertake
	}
	if u := p.undo.Load(); u != nil {
		return p.appendRestored(u, epoch, records, acks, o, info)
	}
	return p.appendIn(epoch, records, acks, o, info)
}

// mayOvertakeRefused is mayOvertake for a producer whose sequences the log does not check yet.
func (p *Partition) mayOvertakeRefused(records []byte) bool {
	var h batch.Header
	return batch.ParseHeader(records, &h) == nil && !p.log.KnowsProducer(h.ProducerID) && p.mayOvertake(&h)
}

// appendIn appends in a leader epoch, that of this broker's leadership a moment ago, or in the next one if that goes on.
func (p *Partition) appendIn(epoch protocol.LeaderEpoch, records []byte, acks int16, o log.AppendOptions, info *log.AppendInfo) error {
	if acks == acksAll && p.flags.has(belowMinISR) {
		return p.notEnough()
	}
	o.Epoch, o.Awaited = epoch, acks == acksAll && p.durable.Load()
	if err := p.log.Append(records, o, info); err != nil {
		if now := protocol.LeaderEpoch(p.epoch.Load()); now != epoch && p.leadsSince(epoch, now) {
			return p.appendIn(now, records, acks, o, info)
		}
		return p.failed(epoch, err)
	}
	p.countAppended(info)
	p.appended(info)
	if acks != acksAll {
		p.waiters.Touch() // a fetch that finds the records asks for their flush
	}
	if acks == acksAll || p.awaited() {
		p.flush(o.Settles)
	}
	return nil
}

// leadsSince tells whether this broker has led from one epoch until now, the epoch that it was seen to lead in after that, with nobody in between.
func (p *Partition) leadsSince(epoch, now protocol.LeaderEpoch) bool {
	since := protocol.LeaderEpoch(p.since.Load())
	return since != protocol.NoLeaderEpoch && since <= epoch && epoch <= now
}

// awaited tells whether a consumer waits for more bytes, or anybody for an offset.
func (p *Partition) awaited() bool {
	offsets, bytes := p.waiters.Waiting()
	return offsets || bytes
}

func (p *Partition) notEnough() error {
	p.mu.Lock()
	size, need := p.sync.size, p.sync.need
	p.mu.Unlock()
	return protocol.Errorf(kerr.NotEnoughReplicas, "the ISR of %s has %d replicas, but min.insync.replicas requires %d",
		p.log.TopicPartition(), size, need)
}

// DeleteRecords makes before the first offset that can be read, -1 the high watermark, and returns what the first one is now: lower ones than it is already
// change nothing.
//
// Errors: OFFSET_OUT_OF_RANGE beyond the high watermark, POLICY_VIOLATION for a topic that is mirrored, or
// compacted and never deletes, or whose Iceberg table lacks the records, NOT_LEADER_OR_FOLLOWER,
// KAFKA_STORAGE_ERROR.
func (p *Partition) DeleteRecords(before protocol.Offset) (low protocol.Offset, err error) {
	return p.DeleteRecordsWith(before, protocol.DeleteOverrides{})
}

// DeleteRecordsWith is DeleteRecords without some of its checks.
func (p *Partition) DeleteRecordsWith(
	before protocol.Offset, o protocol.DeleteOverrides,
) (low protocol.Offset, err error) {
	held, end := p.awaitsDeletion()
	if _, err := p.leads(protocol.NoLeaderEpoch); err != nil && held == nil {
		return 0, err
	}
	if mirror := p.log.Config().Mirror.Name; mirror != "" {
		return 0, protocol.Errorf(kerr.PolicyViolation, "records of %[1]s cannot be deleted while mirror %[2]s copies "+
			"it: delete them on the source, or run `ottla mirror promote %[2]s`", p.log.TopicPartition(), mirror)
	}
	if c := p.log.Config(); c.Compact && !c.Delete && !o.AcceptLoss {
		return 0, protocol.Errorf(kerr.PolicyViolation, "records of %s can not be deleted due to its cleanup.policy", p.log.TopicPartition())
	}
	if held != nil {
		return end, held.deleteRecords(before, end, o)
	}
	high := protocol.Offset(p.high.Load())
	if (before == protocol.NoOffset || before > high) && p.Promised() > high {
		if err := p.log.Flush(); err != nil {
			return 0, err
		}
		p.reached(p.end(), p.durable.Load()) // another flush may have come first, and not have said so yet
		high = protocol.Offset(p.high.Load())
	}
	if before == protocol.NoOffset {
		before = high
	}
	if before < 0 || before > high {
		return 0, protocol.Errorf(kerr.OffsetOutOfRange, "records of %s before %d can not be deleted: the high watermark is %d", p.log.TopicPartition(), before, high)
	}
	if before > p.log.LogStartOffset() {
		if !o.SkipTable && before > p.log.HeldFrom() {
			return 0, p.tableBehind(before)
		}
		if err := p.log.AdvanceLogStart(before); err != nil {
			return 0, err
		}
		p.waiters.Touch()
		if p.log.Config().UntilFinished { // no caller awaits the followers, and no more records may come
			p.urge()
		}
	}
	return p.log.LogStartOffset(), nil
}
