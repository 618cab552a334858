package replica

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// DeleteRecords raises the log start offset to before, or for -1 to the high watermark, and returns it.
//
// Errors: OFFSET_OUT_OF_RANGE beyond the high watermark; POLICY_VIOLATION for a topic that is mirrored, or only
// compacted, or whose Iceberg table lacks the records; NOT_LEADER_OR_FOLLOWER; KAFKA_STORAGE_ERROR.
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
		return 0, protocol.Errorf(kerr.PolicyViolation, "records of %s can not be deleted due to its cleanup.policy",
			p.log.TopicPartition())
	}
	if held != nil {
		return end, held.deleteRecords(before, end, o)
	}
	high := protocol.Offset(p.highWatermark.Load())
	if (before == protocol.NoOffset || before > high) && p.Promised() > high {
		if err := p.log.Flush(); err != nil {
			return 0, err
		}
		p.noteLeaderEnd(p.safeEnd(), p.durable.Load()) // a concurrent flush may have yet to report its end
		high = protocol.Offset(p.highWatermark.Load())
	}
	if before == protocol.NoOffset {
		before = high
	}
	if before < 0 || before > high {
		return 0, protocol.Errorf(kerr.OffsetOutOfRange, "records of %s before %d can not be deleted: the high watermark is %d",
			p.log.TopicPartition(), before, high)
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
			p.announceLogStart()
		}
	}
	return p.log.LogStartOffset(), nil
}

// drops are the DeleteRecords requests that wait for the followers. A follower that still has the records would bring
// them back if it were elected.
type drops struct {
	count atomic.Int32 // of all; spares each follower's fetch the lock

	mu  sync.Mutex
	all map[*Partition][]drop
}

type drop struct {
	before protocol.Offset
	done   func(error)
}

// AwaitDeleted calls done once, when no crash or clean election can bring back a record before an
// offset, or when this broker leads no more. It may do so before it returns.
func (p *Partition) AwaitDeleted(before protocol.Offset, done func(error)) {
	d := &p.manager.drops
	d.mu.Lock()
	d.all[p] = append(d.all[p], drop{before, done})
	d.count.Add(1)
	d.mu.Unlock()
	p.announceLogStart()
	p.checkDeletions()
}

// checkDeletions completes the requests whose records every replica has deleted, or all if the leadership is over.
func (p *Partition) checkDeletions() {
	d := &p.manager.drops
	if d.count.Load() == 0 {
		return
	}
	d.mu.Lock()
	waits := len(d.all[p]) > 0
	d.mu.Unlock()
	if !waits {
		return
	}
	var over []drop
	err := error(nil)
	if p.currentEpoch() == protocol.NoLeaderEpoch {
		err = p.notLeader()
	}
	low := p.lowest()
	d.mu.Lock()
	kept := d.all[p][:0]
	for _, w := range d.all[p] {
		if err != nil || w.before <= low {
			over = append(over, w)
		} else {
			kept = append(kept, w)
		}
	}
	if d.all[p] = kept; len(kept) == 0 {
		delete(d.all, p)
	}
	d.count.Add(-int32(len(over)))
	d.mu.Unlock()
	for _, w := range over {
		w.done(err)
	}
}

// checkDeletions follows a change of the brokers, because requests do not wait for a fenced one.
func (m *Manager) checkDeletions() {
	m.drops.mu.Lock()
	waiting := slices.Collect(maps.Keys(m.drops.all))
	m.drops.mu.Unlock()
	for _, p := range waiting {
		p.checkDeletions()
	}
}

// lowest returns the lowest durable log start offset of the replicas that are in service or may be
// elected. Any other replica has to follow the leader's start before it joins the ISR.
func (p *Partition) lowest() protocol.Offset {
	img := p.manager.image.Load()
	start, low := p.log.LogStartOffset(), p.durableStart()
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.isr.followers {
		o := &p.isr.followers[i]
		o.untrimmed = o.logStart < start
		if b := img.Broker(o.broker); b != nil && !b.Fenced || o.inISR || o.inELR || o.proposed {
			low = min(low, o.logStart)
		}
	}
	return low
}

// durableStart returns the log start offset that survives a crash. If the log's is higher, it has
// that checkpointed, and startSaved follows.
func (p *Partition) durableStart() protocol.Offset {
	durable := p.log.DurableLogStart()
	if durable < p.log.LogStartOffset() {
		p.log.SaveLogStart(p.startSaved)
	}
	return durable
}

// startSaved ends the leader's waits, or has the follower report its new start.
func (p *Partition) startSaved() {
	p.checkDeletions()
	if f := p.follower.Load(); f != nil {
		f.link.resume(f, awaitingResponse)
	}
}

// reportedStart returns the log start offset for a fetch request. It is the durable one, because the
// leader acknowledges DeleteRecords by it. Replication does not wait for the checkpoint.
func (f *follower) reportedStart() protocol.Offset {
	l := f.partition.log
	start := l.LogStartOffset()
	if start == f.savedStart || l.LatestEpoch() == protocol.NoLeaderEpoch { // a log without epochs was reset
		return start
	}
	f.savedStart = f.partition.durableStart()
	f.askedTwice = true // startSaved repeats a request that may have been answered
	return f.savedStart
}

// announceLogStart sends the log start offset to the followers now, and not with the next records.
func (p *Partition) announceLogStart() {
	for _, at := range p.currentSubscribers() {
		at.subscription.queueOffsets(at)
		at.subscription.wake()
	}
}
