package replica

// This file is the follower's side of one partition: what it asks its leader for, and what it does with the answer.

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/replica/sabotage"
)

// follower is a partition that follows one leader in one leader epoch. A change of either makes a new follower, and
// work that is still running for this one finds that it is no longer current.
type follower struct {
	partition    *Partition
	link         *leaderLink
	epoch        protocol.LeaderEpoch
	hasConsumers atomic.Bool // one has read from this replica
	begun        atomic.Bool // the log is ready for the leader's records
	isAhead      atomic.Bool // the last fetch request has acknowledged nothing: see fetchahead.go
	notBefore    time.Time   // see staggered

	// Only the link's goroutine uses these, or a truncation that it waits for.
	hasCommitted bool // the log reaches the last high watermark that the leader has sent
	last         copyProgress
	awaitsCheck  bool // see refuseUnchecked
	// unexpectedPointers is why the last records were refused, if they held pointer batches before the metadata
	// allowed that. A pointer batch stands for records that are in the object store (log/batch/pointer.go).
	unexpectedPointers error
	// continues says that the last response of this session has appended records of the leader's epoch, so that the
	// log is a prefix of the leader's.
	continues    bool
	askedTwice   bool            // a second copy of the next response may follow, which is dropped during the flush
	acknowledged protocol.Offset // the last offset that the leader was sent as an acknowledgement
	savedStart   protocol.Offset // see reportedStart

	// Guarded by link.mu.
	state         fetchState
	failures      int  // in a row
	acknowledging bool // it is in link.acknowledgements
}

// fetchState is what a follower waits for.
//
//	queued ─▶ awaitingResponse ─▶ queued ─▶ awaitingFlush ─▶ queued ...
//	any state ─ error or throttle ─▶ backingOff ─▶ queued
type fetchState uint8

const (
	awaitingResponse fetchState = iota // the leader knows where the log ends
	queued                             // for the link's next request
	awaitingFlush                      // a fetch offset acknowledges the records below it, so they must be durable
	backingOff
)

func (f *follower) isCurrent() bool { return f.partition.follower.Load() == f }

// nextRequest fills in r, and returns false if that has to wait for a flush.
func (f *follower) nextRequest(r *peer.PartitionRequest, mayFetchAhead bool) (ready bool, err error) {
	p := f.partition
	if !f.begun.Load() {
		if err := f.begin(); err != nil {
			return false, err
		}
	}
	if f.unexpectedPointers != nil && !p.log.Config().Diskless.Pointers {
		return false, f.unexpectedPointers // a leader that is asked for the same records again suspects corruption
	}
	if err := f.corruption(); err != nil {
		return false, err
	}
	end, kind := p.log.LogEndOffset(), peer.FetchAndAcknowledge
	if p.durable.Load() && p.log.DurableEndOffset() < end && !sabotage.On(sabotage.VouchUnflushed) {
		p.log.RequestFlush()
		if !mayFetchAhead {
			return false, nil
		}
		kind = peer.FetchOnly
	}
	f.isAhead.Store(kind == peer.FetchOnly)
	f.fill(r, kind, end)
	return true, nil
}

// begin loads the log, which from then on refuses the appends of earlier leader epochs.
func (f *follower) begin() error {
	p := f.partition
	if !f.beginWrite() {
		return kerr.NotLeaderForPartition
	}
	err := p.log.Follow(f.epoch)
	p.endWrite()
	if err != nil {
		return err
	}
	f.begun.Store(true)
	if sabotage.On(sabotage.CutToHighWatermark) {
		return p.log.Truncate(leastHighWatermark(p.log, protocol.Offset(p.highWatermark.Load())))
	}
	return nil
}

// corruption returns why the replica must not join the ISR before it is repaired, or nil.
func (f *follower) corruption() error {
	if f.partition.flags.has(inISR) {
		return nil
	}
	return f.partition.log.Corruption()
}

func (f *follower) fill(r *peer.PartitionRequest, kind peer.RequestKind, offset protocol.Offset) {
	*r = peer.PartitionRequest{
		TopicIDPartition: f.partition.id(), LeaderEpoch: f.epoch, Offset: offset,
		LastEpoch: f.partition.log.LatestEpoch(), LogStart: f.reportedStart(), Kind: kind,
	}
	if kind != peer.FetchOnly {
		f.acknowledged = offset
	}
}

// flushed queues the requests that have waited for the disk.
func (f *follower) flushed() {
	if f.isAhead.Load() {
		f.link.queueAcknowledgement(f)
	}
	if l := f.partition.log; l.DurableEndOffset() >= l.LogEndOffset() {
		f.link.resume(f, awaitingFlush)
	}
}

// beginWrite takes the right to change the log, until Partition.endWrite. It fails if the follower is no longer current,
// or its predecessor is still applying a response.
func (f *follower) beginWrite() bool {
	p := f.partition
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.exclusiveWrite || !f.isCurrent() {
		return false
	}
	p.exclusiveWrite = true
	return true
}

func (p *Partition) endWrite() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.exclusiveWrite = false
	if p.writeEnded != nil {
		close(p.writeEnded)
		p.writeEnded = nil
	}
}

// awaitExclusiveWrite returns when no follower changes the log. The partition must have stopped following.
func (p *Partition) awaitExclusiveWrite() {
	for {
		p.mu.Lock()
		if !p.exclusiveWrite {
			p.mu.Unlock()
			return
		}
		if p.writeEnded == nil {
			p.writeEnded = make(chan struct{})
		}
		ended := p.writeEnded
		p.mu.Unlock()
		<-ended
	}
}

// apply does what the leader's response says. After an error the follower backs off.
func (f *follower) apply(resp *peer.PartitionResponse) error {
	l := f.partition.log
	err := kerr.ErrorForCode(resp.ErrorCode)
	start, end := l.LocalStartOffset(), l.LogEndOffset()
	// Only then does a reset cost the replica no record that the leader still has.
	mayReset := resp.LogStart > end || (resp.LogStart >= 0 && start == end)
	switch {
	case resp.Restart != nil:
		err = f.restartTiered(resp)
	case errors.Is(err, kerr.OffsetOutOfRange) && mayReset:
		err = f.resetLog(resp.LogStart)
	case err != nil:
	case resp.DivergingEpoch >= 0:
		err = f.truncate(resp)
	case len(resp.Records) > 0:
		err = f.append(resp)
		if vfs.DiskFull(err) { // retention needs the high watermark to free space
			return errors.Join(err, f.applyOffsets(resp))
		}
	}
	if err != nil {
		return err
	}
	return f.applyOffsets(resp)
}

// applyOffsets adopts the leader's tiered state, high watermark and log start offset, as far as the log reaches.
func (f *follower) applyOffsets(resp *peer.PartitionResponse) error {
	p := f.partition
	if err := f.applyTierState(resp); err != nil {
		return err
	}
	end := p.log.LogEndOffset()
	if resp.HighWatermark != protocol.NoOffset {
		f.hasCommitted = resp.HighWatermark <= end
	}
	if from, to := protocol.Offset(p.highWatermark.Load()), min(resp.HighWatermark, end); to > from {
		p.highWatermark.Store(int64(to))
		p.log.LastStable(to) // lets the log forget the transactions that are committed
		// The high watermark may arrive later than the records, so their size says nothing about it.
		p.wake(to, max(1, p.bytesFor(&p.waiters, from, to)))
		p.manager.checkpoint.markDirty()
	}
	if start := min(resp.LogStart, end); start > p.log.LogStartOffset() {
		return p.log.AdvanceLogStart(start)
	}
	return nil
}

// resetLog empties the log, and lets it begin at the leader's log start offset.
func (f *follower) resetLog(at protocol.Offset) error {
	l := f.partition.log
	f.partition.manager.o.Logger.Info("resetting replica: it has no record from the leader's log start offset on",
		slog.String("partition", l.TopicPartition().String()), slog.Int64("log_end", int64(l.LogEndOffset())),
		slog.Int64("offset", int64(at)))
	f.lowerHighWatermark(at)
	return l.ResetTo(at)
}

// truncate removes what the leader does not have. It may take several rounds until both histories meet (KIP-279).
func (f *follower) truncate(resp *peer.PartitionResponse) error {
	l := f.partition.log
	to := resp.DivergingEnd
	if epoch, end := l.EpochEnd(resp.DivergingEpoch); epoch != protocol.NoLeaderEpoch {
		to = min(to, end)
	}
	if to < l.LocalStartOffset() {
		to = min(to, l.LogStartOffset()) // no local record is left: the empty log then starts at the tiered end
	}
	f.lowerHighWatermark(to)
	return l.Truncate(to)
}

// lowerHighWatermark precedes a truncation. It has something to do only after an unclean election.
func (f *follower) lowerHighWatermark(to protocol.Offset) {
	p := f.partition
	if high := protocol.Offset(p.highWatermark.Load()); to < high {
		p.manager.o.Logger.Warn("truncating below the high watermark: the leader does not have these committed records",
			slog.String("partition", p.log.TopicPartition().String()), slog.Int64("high_watermark", int64(high)),
			slog.Int64("offset", int64(to)))
		p.highWatermark.Store(int64(to))
		p.rewindWaiters(to)
	}
}

// append adds the leader's records, and marks the log for the flush that follows the whole response.
func (f *follower) append(resp *peer.PartitionResponse) error {
	l := f.partition.log
	if err := f.refuseUnchecked(resp); err != nil {
		return err
	}
	var info log.AppendInfo
	o := log.AppendOptions{
		Origin: log.Replica, AckAfterFlush: f.partition.durable.Load(), Lag: f.lag(resp),
		Standby: !f.hasConsumers.Load(), Arrival: log.ArrivalFromAge(resp.Age),
	}
	err := l.Append(resp.Records, o, &info)
	if errors.Is(err, kerr.OffsetOutOfRange) && l.LogStartOffset() == l.LogEndOffset() {
		// The leader's log starts inside a batch, so that begins before this empty log does.
		var first batch.Header
		if err := batch.ParseHeader(resp.Records, &first); err != nil {
			return err
		}
		if err := l.ResetTo(first.BaseOffset); err != nil {
			return err
		}
		err = l.Append(resp.Records, o, &info)
	}
	if errors.Is(err, kerr.NotEnoughReplicas) {
		f.unexpectedPointers = err
	}
	f.link.hasMemoryRecords = f.link.hasMemoryRecords || !o.AckAfterFlush
	if err == nil && f.partition.durable.Load() {
		l.RequestInlineFlush()
		if o.Lag == log.Current {
			f.link.awaitedLog = l
		}
	}
	return err
}

// refuseUnchecked refuses, once, records that show a gap or an epoch newer than the leader's at or above
// the high watermark. The leader sends such records unchecked, and neither field is under the CRC. It
// checks what it is asked for again, so a gap that comes twice is one that compaction has left.
func (f *follower) refuseUnchecked(resp *peer.PartitionResponse) error {
	next := f.partition.log.LogEndOffset()
	if f.awaitsCheck || next < resp.HighWatermark {
		f.awaitsCheck = false
		return nil
	}
	var h batch.Header
	for rest := resp.Records; batch.ParseHeader(rest, &h) == nil && h.Size() <= len(rest); rest = rest[h.Size():] {
		if (h.BaseOffset > next && !f.partition.expectsGaps()) || h.LeaderEpoch > f.epoch {
			f.awaitsCheck = true
			return protocol.Errorf(kerr.CorruptMessage,
				"the leader of epoch %d sent a batch at offset %d of epoch %d, where offset %d was expected",
				f.epoch, h.BaseOffset, h.LeaderEpoch, next)
		}
		next = h.NextOffset()
	}
	return nil
}

// backoff doubles with each failure in a row, up to a second.
func backoff(first time.Duration, failures int) time.Duration {
	return min(first<<min(failures, 10), time.Second)
}
