package log

import (
	"errors"
	"log/slog"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/segment"
	"ottla/protocol"
)

// AdvanceLogStart makes to the first offset that may be read (DeleteRecords, KIP-107); one that is not above the present start changes nothing. Files go with the next
// retention check; the new start is durable within five seconds, or after SaveLogStart.
// Errors: OFFSET_OUT_OF_RANGE beyond the log's end.
func (l *Log) AdvanceLogStart(to protocol.Offset) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	l.mu.Lock()
	start, end := l.start.log(), protocol.Offset(l.end.Load())
	if to > start && to <= end {
		l.start.raiseLog(to)
		l.trimEpochs()
	}
	l.mu.Unlock()
	if to > end {
		return protocol.Errorf(kerr.OffsetOutOfRange, "log start offset of %s cannot move to %d: the log ends at %d", l.tp, to, end)
	}
	if to > start {
		l.dir().checkpoints.markDirty()
		if l.config.Load().UntilFinished {
			l.dir().store.localChecks.schedule(l, nowMs())
		}
	}
	return nil
}

// Roll starts a new segment, unless the active one is empty.
func (l *Log) Roll() error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	l.mu.Lock()
	active := l.active()
	l.mu.Unlock()
	if active == nil || active.Size() == 0 {
		return nil
	}
	return retention{l}.roll(active, nowMs())
}

// Erase is AdvanceLogStart, and has the closed segments below deleted without waiting for the next retention check.
func (l *Log) Erase(to protocol.Offset) error {
	err := l.AdvanceLogStart(to)
	if err == nil {
		l.dir().store.localChecks.schedule(l, nowMs())
	}
	return err
}

// minReclaimBytes keeps frequent small trims from causing tiny segments.
const minReclaimBytes = 1 << 20

// reclaimTrimmed has retention checked at once, and the active segment rolled if it has trimmed records. That segment
// would otherwise keep them until appends have filled it, and a team at its limit of bytes cannot append.
func (l *Log) reclaimTrimmed() {
	if start := int64(l.LogStartOffset()); l.reclaimBelow.Swap(start) != start {
		l.CheckLocalRetention()
	}
}

// retention deletes the oldest segments of one log, in three steps: advance moves the start offsets past
// them, the caller checkpoints that, and drop removes the files.
type retention struct {
	log *Log
}

// advance applies the topic's retention and then its local retention. It returns the segments that lie
// below the local start offset afterwards.
func (r retention) advance() ([]*segment.Segment, error) {
	l := r.log
	if err := l.ensureLoaded(); err != nil {
		return nil, err
	}
	// On a full disk a roll fails, and the older segments must go all the same.
	rollErr := errors.Join(r.rollIfFinished(), r.rollIfExpiring())
	old, err := r.advanceLogStart()
	if c := l.config.Load(); c.Tiering.Enabled && err == nil {
		err = localRetention{l, c.Tiering, nowMs()}.advance()
		if l.start.split() {
			old = r.released(r.belowLocalStart())
		}
	}
	old, keptErr := pointers{l}.deletable(old)
	if len(old) > 0 {
		l.dir().checkpoints.dirty.Store(true)
	}
	return old, errors.Join(err, rollErr, keptErr)
}

// rollIfFinished rolls the active segment once the queues have finished a part of it, reclaimTrimmed has asked for
// that, or all its records are deleted or compacted in the bucket, because only whole segments can be deleted.
func (r retention) rollIfFinished() error {
	l := r.log
	emptied := l.start.local() >= protocol.Offset(l.end.Load()) && l.tp != metadataLog
	below := min(protocol.Offset(l.reclaimBelow.Load()), l.start.local())
	if l.config.Load().UntilFinished || emptied {
		below = l.start.local()
	}
	if below == 0 {
		return nil
	}
	l.mu.Lock()
	active := l.active()
	l.mu.Unlock()
	if active == nil || active.Size() == 0 || active.Base() >= below {
		return nil
	}
	return r.roll(active, nowMs())
}

// rollIfExpiring rolls the active segment once its first record has passed retention.ms. A trickle of
// appends would otherwise keep that record until segment.ms has passed too.
func (r retention) rollIfExpiring() error {
	c := r.log.config.Load()
	if !c.Delete || c.RetentionMs < 0 || c.Tiering.Enabled {
		return nil
	}
	_, err := r.log.rollIfOlder(c.RetentionMs, nowMs())
	return err
}

// roll starts a new segment, unless active has been rolled meanwhile.
func (r retention) roll(active *segment.Segment, atMs int64) error {
	l := r.log
	defer l.dir().reportFailure()
	l.lockIO()
	defer l.unlockIO() // has the new segment flushed
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || l.active() != active {
		return nil
	}
	_, err := l.roll(protocol.Offset(l.end.Load()), l.config.Load(), atMs)
	return err
}

// advanceLogStart applies Kafka's rules: whole segments go, from the oldest on, if they are too old, too
// much or below the log start offset. If the oldest records are in tiered storage only, retention is the
// job of the partition's leader instead.
func (r retention) advanceLogStart() ([]*segment.Segment, error) {
	l := r.log
	if l.start.split() {
		return nil, nil
	}
	// In this order, only the last segment can have records beyond end.
	segs := *l.segments.Load()
	end := l.end.Load()
	c := l.config.Load() // before the hold, which a change of both sets first
	n, err := r.expired(segs, c, l.HeldFrom())
	if err == nil && n > 0 {
		n = min(n, r.committed(segs, protocol.Offset(end)))
	}
	if err != nil || n == 0 {
		return nil, err
	}
	l.lockIO()
	defer l.unlockIO()
	if l.Err() != nil {
		return nil, nil
	}
	defer l.dir().reportFailure()
	return r.startAfter(segs, n, end)
}

// committed counts the segments below the high watermark. A log start offset beyond that would raise it, and show
// clients offsets that the next leader assigns again. So not even a full disk passes it.
func (r retention) committed(segs []*segment.Segment, end protocol.Offset) int {
	if high := r.log.observer.HighWatermark(); high < end {
		return max(0, segmentAt(segs, high))
	}
	return len(segs)
}

// expired counts the segments, from the oldest on, that may go. Their records must be durable, unless the
// topic is not, and lie below heldFrom or the log start offset.
func (r retention) expired(segs []*segment.Segment, c *Config, heldFrom protocol.Offset) (n int, err error) {
	l, now := r.log, nowMs()
	start, limit := l.start.log(), protocol.Offset(l.durable.Load())
	if !c.Durable {
		limit = protocol.Offset(l.end.Load())
	}
	limit = min(limit, max(heldFrom, start))
	bySize, tooOld := c.Delete && c.RetentionBytes >= 0, protocol.Offset(0)
	if c.Delete && c.RetentionMs >= 0 {
		tooOld = l.MayExpire(min(r.olderThan(segs, l.Downtime().ExpiredBeforeMs(now, c.RetentionMs)), limit))
	}
	var kept int64 // bytes of the segments after s
	if bySize {
		if kept, err = (pointers{l}).retainedSize(segs...); err != nil {
			return 0, err
		}
	}
	for i, s := range segs {
		next := protocol.Offset(l.end.Load())
		if i+1 < len(segs) {
			next = segs[i+1].Base()
		} else if s.Size() == 0 {
			return n, nil
		}
		if next > limit {
			return n, nil
		}
		drop := next <= start && i+1 < len(segs) || next <= tooOld
		if bySize {
			size, err := pointers{l}.retainedSize(s)
			if err != nil {
				return 0, err
			}
			kept -= size
			drop = drop || kept >= c.RetentionBytes
		}
		if !drop {
			return n, nil
		}
		n++
	}
	return n, nil
}

// olderThan returns the end of the first segments whose records are deleted, or arrived before a Unix time.
func (r retention) olderThan(segs []*segment.Segment, ms int64) (below protocol.Offset) {
	l := r.log
	for i, s := range segs {
		next, isActive := protocol.Offset(l.end.Load()), i+1 == len(segs)
		if !isActive {
			next = segs[i+1].Base()
		}
		if (isActive || next > l.start.log()) && l.Arrival(s.Base(), next).LastMs >= ms {
			break
		}
		below = next
	}
	return below
}

// startAfter moves the log start offset past the first n of the segments that were looked at when the log
// ended at end, and returns them. If those are all, it rolls first, so that the log end stays known.
func (r retention) startAfter(looked []*segment.Segment, n int, end int64) ([]*segment.Segment, error) {
	l := r.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if n == len(looked) && l.end.Load() != end {
		n-- // records were appended since the look, and keep their segment
	}
	segs := *l.segments.Load()
	if n == 0 || n > len(segs) || segs[n-1] != looked[n-1] || l.start.split() {
		return nil, nil // changed meanwhile; the next check looks again
	}
	if n == len(segs) {
		if _, err := l.roll(protocol.Offset(l.end.Load()), l.config.Load(), nowMs()); err != nil {
			return nil, err
		}
		segs = *l.segments.Load()
	}
	if start := segs[n].Base(); start > l.start.log() {
		l.start.raiseLog(start)
		l.trimEpochs()
	}
	return segs[:n], nil
}

// belowLocalStart returns the segments that the next checkpoint releases: see Log.checkpointOffsets.
func (r retention) belowLocalStart() []*segment.Segment {
	segs := *r.log.segments.Load()
	return segs[:max(0, segmentAt(segs, min(r.log.start.local(), r.log.recoveryPoint())))]
}

// mayDropEarly tells whether segments may go although the checkpoints on disk have the old start offsets.
// After a crash, a load must not take the log for one that was never durable (see loader.dropHeadless), nor
// the missing offsets for tiered ones. The metadata log always waits, because a full disk may refuse even
// the startNote, and the node would then not start.
func (r retention) mayDropEarly() bool {
	l := r.log
	if l.tp == metadataLog {
		return false
	}
	c := l.config.Load()
	_, start, startKnown := l.dir().checkpoints.startOffsetsOf(l.tp, c)
	point, pointKnown := l.dir().checkpoints.recoveryPoint(l.tp)
	// A checkpoint that failed after it had written the first start offset may have left a recovery point too.
	if (pointKnown || startKnown) && point <= start {
		return false
	}
	return !c.Tiering.Enabled || startKnown
}

// drop takes old, the oldest segments, out of the log and removes their files. Until then they are synced
// like others, because a crash may bring the old start offsets back. early says that the checkpoints
// still have those.
func (r retention) drop(old []*segment.Segment, early bool) {
	l := r.log
	if !r.saveProducers() {
		return
	}
	l.lockIO()
	defer l.unlockIO()
	l.mu.Lock()
	segs, n := *l.segments.Load(), len(old)
	if l.Err() != nil || n >= len(segs) || segs[n-1] != old[n-1] {
		l.mu.Unlock()
		return // deleted, so that the names may be another log's, or changed meanwhile
	}
	segs = slices.Clone(segs[n:])
	l.setSegments(segs)
	l.pending.sealed = slices.DeleteFunc(l.pending.sealed, func(s *segment.Segment) bool {
		return s.Base() < segs[0].Base()
	})
	note := startNote{log: min(l.start.log(), segs[0].Base()), local: segs[0].Base()}
	l.mu.Unlock()
	if early {
		if err := note.write(l, old[0]); err != nil {
			l.dir().logger().Warn("cannot note that retention deletes segments; after a crash they may be reported missing",
				slog.String("partition", l.tp.String()), slog.Any("error", err))
		}
	}
	err := l.corruption.keepRanges(segs[0].Base(), math.MaxInt64)
	if isTransient(err) {
		err = nil // outdated ranges do no harm
	}
	if err = errors.Join(err, r.remove(old, early)); err != nil {
		l.dir().fail(err)
		return
	}
	if l.start.split() { // frequent, and no record is lost
		l.dir().logger().Debug("tiered segments deleted from the local log", slog.String("partition", l.tp.String()),
			slog.Int("count", n), slog.Int64("local_start_offset", int64(l.start.local())))
		return
	}
	report := l.dir().logger().Info
	if l.config.Load().UntilFinished { // every few seconds
		report = l.dir().logger().Debug
	}
	report("segments deleted", slog.String("partition", l.tp.String()), slog.Int("count", n),
		slog.Int64("log_start_offset", int64(l.start.log())))
}

// remove deletes the files of segments that have left the log, oldest first. If that is early, neither an error nor
// a power loss may leave a hole above the checkpointed start, so each deletion is durable before the next. What a
// full disk refuses stays for retryRemoval. The caller holds Log.ioLock.
func (r retention) remove(old []*segment.Segment, early bool) error {
	l := r.log
	for _, s := range old {
		s.Close()
	}
	refused := l.takeUndeleted()
	early = early || len(refused) > 0
	old = slices.Concat(refused, old)
	for i, s := range old {
		err := l.remove(s)
		if isTransient(err) {
			if len(refused) == 0 {
				l.dir().logger().Warn("cannot delete a segment; retrying at each retention check",
					slog.String("partition", l.tp.String()), slog.Any("error", err))
			}
			l.undeleted.Store(new(old[i:]))
			old = old[:i]
			break
		}
		if err == nil && early {
			err = l.syncDir()
		}
		if err != nil && !isTransient(err) { // the space matters more than the sync
			return err
		}
	}
	// The next load removes a transaction index without a segment.
	if err := (txnIndexes{l}).remove(old); !isTransient(err) {
		return err
	}
	return nil
}

// retryRemoval deletes the files that a full disk has refused to delete.
func (r retention) retryRemoval() {
	l := r.log
	if l.undeleted.Load() == nil {
		return
	}
	l.lockIO()
	defer l.unlockIO()
	if l.Err() != nil {
		return // deleted, so that the names may be another log's
	}
	if err := r.remove(nil, true); err != nil {
		l.dir().fail(err)
	}
}

// takeUndeleted hands Log.undeleted to the caller, who holds Log.ioLock.
func (l *Log) takeUndeleted() []*segment.Segment {
	if segs := l.undeleted.Swap(nil); segs != nil {
		return *segs
	}
	return nil
}
