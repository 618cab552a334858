package log

// This file erases records of logs that get few appends or none. Compaction and retention work on
// closed segments, and only a cleaning removes a tombstone, so neither may wait for the next append.

import (
	"context"
	"time"

	"ottla/log/batch"
	"ottla/log/compact"
	"ottla/protocol"
)

// stuckTombstonePause follows a cleaning that could not remove the tombstones that were due.
const stuckTombstonePause = 24 * time.Hour

// rollIfOlder rolls the active segment if its first record arrived more than limitMs ago. It reads no
// file, and an idle log is rolled only once, because its next segment stays empty.
func (l *Log) rollIfOlder(limitMs, now int64) (rolled bool, err error) {
	segs := *l.segments.Load()
	if len(segs) == 0 {
		return false, nil
	}
	active := segs[len(segs)-1]
	if active.Size() == 0 || now-l.arrivalOf(active).FirstMs <= limitMs {
		return false, nil
	}
	err = retention{l}.roll(active, now)
	return err == nil, err
}

// rollIfDue closes the active segment once segment.ms or max.compaction.lag.ms has passed. A
// full disk is no error, because cleaning the closed segments may free space.
func (job compaction) rollIfDue(now int64) error {
	l := job.log
	if !l.status.loaded.Load() || l.Err() != nil { // the first retention check loads every log
		return nil
	}
	rolled, err := l.rollIfOlder(l.segmentMs(job.config), now)
	if rolled {
		err = l.Flush() // the cleaner stops at the recovery point
	}
	if isTransient(err) || l.Err() != nil {
		return nil
	}
	return err
}

// removeTombstones cleans the part of a log that is clean already, if it has a tombstone or marker
// whose delete horizon has passed. It leaves the dirty part alone: that would set new horizons, and
// a large log would be rewritten every delete.retention.ms whatever its dirty ratio.
func (c *cleaner) removeTombstones(ctx context.Context, l *Log) (worked bool) {
	now, config := nowMs(), l.config.Load()
	cleaned := protocol.Offset(l.cleaning.offset.Load())
	if now < l.cleaning.nextSearchMs || !l.status.loaded.Load() || cleaned <= 0 || c.isQuarantined(l, time.Now()) {
		return false
	}
	if config.Copied() || l.observer.UnderReplicated() { // a mirror's source may keep them for longer
		return false
	}
	job := compaction{l, config}
	d, err := job.cleanable(now)
	if err != nil { // dirtiest has reported it
		return false
	}
	segs := *l.segments.Load()
	if d.firstNew == 0 || d.firstNew != segmentAt(segs, cleaned) { // a hold or the high watermark may be in the way
		return false
	}
	d.segs, d.end = d.segs[:d.firstNew], segs[d.firstNew].Base()
	d.from = d.end
	o := compact.Options{
		Now: now, MaxDecompressed: batch.MaxDecompressed, Pace: c.store.pace, End: d.end, KeptEnd: job.keptEnd(),
		Load: (&scanLoader{disk: l.dir().disk}).Load,
	}
	horizon, err := compact.NextHorizon(ctx, d.segs, o)
	if err != nil {
		if ctx.Err() == nil {
			c.failed(l, cleanError(err))
		}
		return false
	}
	if horizon > now {
		c.endQuarantine(l)
		l.cleaning.nextSearchMs = horizon
		return false
	}
	stats, ok := c.clean(ctx, l, d)
	if ok && stats.Dropped == 0 {
		l.cleaning.nextSearchMs = now + stuckTombstonePause.Milliseconds()
	}
	return ok
}

// keptEnd returns compact.Options.KeptEnd.
func (job compaction) keptEnd() protocol.Offset {
	if job.config.KeepsLastTombstone {
		return protocol.Offset(job.log.end.Load())
	}
	return 0
}
