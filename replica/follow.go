package replica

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

// follow is one partition that follows its leader, in one leader epoch: when either changes there is another one, and what is still under way for this one finds that it is over.
type follow struct {
	part      *Partition
	link      *link
	epoch     protocol.LeaderEpoch
	read      atomic.Bool // a consumer has come here
	begun     atomic.Bool // the log is ready for the leader's records
	isAhead   atomic.Bool // the last fetch request has acknowledged nothing: see fetchahead.go
	notBefore time.Time   // see staggered

	// The link's goroutine's.
	near bool // it has all that is committed, as far as the leader has told
	last stand
	// questioned says that the last records were refused, so that the leader checks them.
	questioned bool
	// early is why the last records were refused, if they held pointers before the metadata allowed that.
	early error
	// continues says that the last response of this session has appended records of the leader's epoch, so that the
	// log is a prefix of the leader's.
	continues    bool
	askedTwice   bool            // a second copy of the next response may follow, which is dropped during the flush
	acknowledged protocol.Offset // the last offset that the leader was sent as an acknowledgement
	savedStart   protocol.Offset // see reportedStart

	// Guarded by link.mu.
	state         followState
	tries         int  // without success, one after the other
	acknowledging bool // it is in link.acknowledgements
}

// followState is what a follow waits for.
type followState uint8

const (
	told    followState = iota // the leader: it knows where this log ends
	telling                    // the next call: in the link's queue
	syncing                    // the disk: nothing is told before the log is as safe as the topic wants
	pausing                    // a moment, after an error
)

// current tells whether the partition still follows so.
func (f *follow) current() bool { return f.part.follows.Load() == f }

// want fills w with the next fetch request, and returns false if that has to wait for a flush. The first one of a
// leadership loads the log.
func (f *follow) want(w *peer.Want, mayFetchAhead bool) (ready bool, err error) {
	p := f.part
	if !f.begun.Load() {
		if !f.enter() {
			return false, kerr.NotLeaderForPartition // another follow is at its last portion
		}
		err := p.log.Follow(f.epoch)
		f.exit()
		if err != nil {
			return false, err
		}
		f.begun.Store(true)
		if sabotage.On(sabotage.CutToHighWatermark) {
			if err := p.log.Truncate(floor(p.log, protocol.Offset(p.high.Load()))); err != nil {
				return false, err
			}
		}
	}
	if f.early != nil && !p.log.Config().Diskless.Pointers {
		return false, f.early // a leader that is asked for the same records again and again suspects corruption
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
	f.fill(w, kind, end)
	return true, nil
}

// corruption returns why the replica must not join the ISR before it is repaired, or nil.
func (f *follow) corruption() error {
	if f.part.flags.has(inISR) {
		return nil
	}
	return f.part.log.Damage()
}

func (f *follow) fill(w *peer.Want, kind peer.WantKind, offset protocol.Offset) {
	l := f.part.log
	*w = peer.Want{
		TopicIDPartition: protocol.TopicIDPartition{ID: l.TopicID(), Partition: l.TopicPartition().Partition},
		LeaderEpoch:      f.epoch, Offset: offset, LastEpoch: l.LatestEpoch(), LogStart: f.reportedStart(), Kind: kind,
	}
	if kind != peer.FetchOnly {
		f.acknowledged = offset
	}
}

// flushed queues the requests that have waited for the disk.
func (f *follow) flushed() {
	if f.isAhead.Load() {
		f.link.queueAcknowledgement(f)
	}
	if f.part.log.DurableEndOffset() >= f.part.log.LogEndOffset() {
		f.link.resume(f, syncing)
	}
}

// enter takes the right to change the log as a follower; false if it does not follow so any more, or another follow is still at it.
func (f *follow) enter() bool {
	p := f.part
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.written || !f.current() {
		return false
	}
	p.written = true
	return true
}

func (f *follow) exit() { f.part.endWrite() }

// endWrite gives up the right to change the log.
func (p *Partition) endWrite() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.written = false
	if p.free != nil {
		close(p.free)
		p.free = nil
	}
}

// awaitFree waits until nobody changes the log as a follower. Nobody begins to any more: the partition follows no one.
func (p *Partition) awaitFree() {
	for {
		p.mu.Lock()
		if !p.written {
			p.mu.Unlock()
			return
		}
		if p.free == nil {
			p.free = make(chan struct{})
		}
		free := p.free
		p.mu.Unlock()
		<-free
	}
}

// take does what the leader says. An error is one after which a pause is due.
func (f *follow) take(o *peer.Portion) error {
	p := f.part
	err := kerr.ErrorForCode(o.ErrorCode)
	start, end := p.log.LocalStartOffset(), p.log.LogEndOffset()
	switch {
	case o.Restart != nil:
		err = f.restartTiered(o)
	case errors.Is(err, kerr.OffsetOutOfRange) && (o.LogStart > end || o.LogStart >= 0 && start == end): // nothing less costs a replica all that it has
		err = f.restart(o.LogStart)
	case err != nil:
		return err
	case o.DivergingEpoch >= 0:
		err = f.cut(o)
	case len(o.Records) > 0:
		if err = f.append(o); vfs.DiskFull(err) { // retention needs the high watermark to free space
			return errors.Join(err, f.takeOffsets(o))
		}
	}
	if err != nil {
		return err
	}
	return f.takeOffsets(o)
}

// takeOffsets adopts the leader's tiered state, high watermark and log start offset, as far as the log reaches.
func (f *follow) takeOffsets(o *peer.Portion) error {
	p := f.part
	if err := f.takeTierState(o); err != nil {
		return err
	}
	if o.HighWatermark != protocol.NoOffset {
		f.near = o.HighWatermark <= p.log.LogEndOffset()
	}
	if from, high := protocol.Offset(p.high.Load()), min(o.HighWatermark, p.log.LogEndOffset()); high > from {
		p.high.Store(int64(high))
		p.log.LastStable(high) // as a leader does
		// The high watermark may arrive later than the records, so their size says nothing about it.
		p.wake(high, max(1, p.bytesFor(&p.waiters, from, high)))
		p.manager.checkpoint.moved()
	}
	if start := min(o.LogStart, p.log.LogEndOffset()); start > p.log.LogStartOffset() {
		return p.log.AdvanceLogStart(start)
	}
	return nil
}

// restart resets the log to the leader's log start offset. It has no record from there on.
func (f *follow) restart(at protocol.Offset) error {
	l := f.part.log
	f.part.manager.logger.Info("resetting replica: it has no record from the leader's log start offset on",
		slog.String("partition", l.TopicPartition().String()), slog.Int64("log_end", int64(l.LogEndOffset())),
		slog.Int64("offset", int64(at)))
	f.lower(at)
	return l.ResetTo(at)
}

// cut removes what the leader does not have. It may take several rounds until both histories meet (KIP-279).
func (f *follow) cut(o *peer.Portion) error {
	l := f.part.log
	to := o.DivergingEnd
	if epoch, end := l.EpochEnd(o.DivergingEpoch); epoch != protocol.NoLeaderEpoch {
		to = min(to, end)
	}
	if to < l.LocalStartOffset() {
		to = min(to, l.LogStartOffset()) // no local record is left: the empty log then starts at the tiered end
	}
	f.lower(to)
	return l.Truncate(to)
}

// lower has the high watermark follow a log that is cut below it: committed records are lost, which only an unclean election does.
func (f *follow) lower(to protocol.Offset) {
	p := f.part
	if high := protocol.Offset(p.high.Load()); to < high {
		p.manager.logger.Warn("truncating below the high watermark: the leader does not have these committed records",
			slog.String("partition", p.log.TopicPartition().String()), slog.Int64("high_watermark", int64(high)),
			slog.Int64("offset", int64(to)))
		p.high.Store(int64(to))
		p.rewindWaiters(to)
	}
}

// append adds what the leader has sent. Its first batch may begin before an empty log does: where the leader's log starts inside a batch.
func (f *follow) append(o *peer.Portion) error {
	l := f.part.log
	if err := f.questionUnchecked(o); err != nil {
		return err
	}
	var info log.AppendInfo
	as := log.AppendOptions{Origin: log.Replica, Awaited: f.part.durable.Load(), Lag: f.lag(o), Standby: !f.read.Load()}
	as.Arrival = log.ArrivalFromAge(o.Age)
	err := l.Append(o.Records, as, &info)
	if errors.Is(err, kerr.OffsetOutOfRange) && l.LogStartOffset() == l.LogEndOffset() {
		var first batch.Header
		if err := batch.ParseHeader(o.Records, &first); err != nil {
			return err
		}
		if err := l.ResetTo(first.BaseOffset); err != nil {
			return err
		}
		err = l.Append(o.Records, as, &info)
	}
	if errors.Is(err, kerr.NotEnoughReplicas) {
		f.early = err
	}
	f.link.inMemory = f.link.inMemory || !as.Awaited
	if err == nil && f.part.durable.Load() {
		l.WantFlush()
		if as.Lag == log.Current {
			f.link.awaited = l
		}
	}
	return err
}

// questionUnchecked refuses, once, records that show a gap or an epoch newer than the leader's at or above
// the high watermark. The leader sends such records unchecked, and neither field is under the CRC. It
// checks what it is asked for again, so a gap that comes twice is one that compaction has left.
func (f *follow) questionUnchecked(o *peer.Portion) error {
	next := f.part.log.LogEndOffset()
	if f.questioned || next < o.HighWatermark {
		f.questioned = false
		return nil
	}
	var h batch.Header
	for rest := o.Records; batch.ParseHeader(rest, &h) == nil && h.Size() <= len(rest); rest = rest[h.Size():] {
		if h.BaseOffset > next && !f.part.expectsGaps() || h.LeaderEpoch > f.epoch {
			f.questioned = true
			return protocol.Errorf(kerr.CorruptMessage,
				"the leader of epoch %d sent a batch at offset %d of epoch %d, where offset %d was expected",
				f.epoch, h.BaseOffset, h.LeaderEpoch, next)
		}
		next = h.NextOffset()
	}
	return nil
}

// pause is how long something waits after so many errors in a row: twice as long each time, a second at most.
func pause(first time.Duration, tries int) time.Duration {
	return min(first<<min(tries, 10), time.Second)
}
