package log

import (
	"math"
	"slices"
	"time"

	"ottla/log/segment"
	"ottla/protocol"
)

// localRetention is one check of a tiered log against local.retention.ms and local.retention.bytes. It
// moves only the local start offset, and only over records that are in tiered storage.
type localRetention struct {
	log    *Log
	limits Tiering
	nowMs  int64
}

// advance raises the local start offset, and makes the log ready to lose the segments below it.
func (r localRetention) advance() error {
	if err := r.rollIfDue(); err != nil {
		return err
	}
	l := r.log
	segs := *l.segments.Load()
	to, err := r.expired(segs)
	if err != nil {
		return err
	}
	for _, bad := range l.corruption.ranges() {
		if bad.To <= l.start.tierState().End {
			to = max(to, bad.To) // tiered storage serves what is corrupt or missing here
		}
	}
	if to > l.start.local() {
		to = l.released(to)
	}
	l.mu.Lock()
	current := *l.segments.Load()
	unchanged := len(segs) <= len(current) && slices.Equal(segs, current[:len(segs)]) && !l.appending.paused
	limit := min(l.start.tierState().End, protocol.Offset(l.end.Load()))
	raised := unchanged && to > l.start.local() && to <= limit && !l.LocalStartPinned()
	if raised {
		l.start.raiseLocal(to)
	}
	l.mu.Unlock()
	if raised {
		l.dir().checkpoints.markDirty()
	}
	return r.flush()
}

// rollIfDue rolls the active segment once a part of it is tiered and has outlived the limits, because only
// whole segments can be deleted. So there is at most one such roll for each upload.
func (r localRetention) rollIfDue() error {
	l := r.log
	l.mu.Lock()
	active := l.active()
	l.mu.Unlock()
	if active == nil || active.Size() == 0 || active.Base() >= l.start.tierState().End {
		return nil
	}
	since := l.arrivalOf(active).FirstMs
	outlived, err := pointers{l}.outlived(active, r.nowMs-since)
	if err != nil {
		return err
	}
	tooLarge := r.limits.LocalRetentionBytes >= 0 && active.Size() > r.limits.LocalRetentionBytes
	if !outlived && !tooLarge && !r.tooOld(since) {
		return nil
	}
	return retention{l}.roll(active, r.nowMs)
}

// expired returns the base offset of the first segment that stays.
func (r localRetention) expired(segs []*segment.Segment) (protocol.Offset, error) {
	l := r.log
	start, err := pointers{l}.retainedFrom(segs, r.nowMs)
	if err != nil {
		return 0, err
	}
	start, tiered := max(start, l.start.local()), l.start.tierState().End
	excess := l.LoadedSize() - r.limits.LocalRetentionBytes
	for i := 0; i+1 < len(segs) && segs[i+1].Base() <= tiered; i++ {
		s, next := segs[i], segs[i+1].Base()
		if keep := next > start && (r.limits.LocalRetentionBytes < 0 || excess < s.Size()); keep {
			newest := l.Arrival(s.Base(), next).LastMs
			if newest > r.nowMs {
				newest = s.ModifiedMs() // an earlier release's timestamp in the future must not keep the disk full
			}
			if !r.tooOld(newest) {
				break
			}
		}
		start, excess = max(start, next), excess-s.Size()
	}
	return start, nil
}

// tooOld tells whether local.retention.ms has passed since a time. If that happens before the next
// periodic check, it schedules another.
func (r localRetention) tooOld(sinceMs int64) bool {
	limit, age, store := r.limits.LocalRetentionMs, r.nowMs-sinceMs, r.log.dir().store
	if limit < 0 {
		return false
	}
	if left := limit - max(0, age); left >= 0 && left < store.options.RetentionCheck.Milliseconds() {
		store.localChecks.schedule(r.log, r.nowMs+left+1)
	}
	return age > limit
}

// flush moves the recovery point up to the local start offset. The leader epochs and the producer state of
// the records below it are in files of their own then.
func (r localRetention) flush() error {
	l := r.log
	if l.recoveryPoint() >= l.start.local() {
		return nil
	}
	if err := l.Flush(); err != nil || l.recoveryPoint() >= l.start.local() {
		return err
	}
	l.lockIO()
	defer l.unlockIO()
	if l.Err() != nil {
		return nil
	}
	return l.saveEpochs() // they were left to the end of the redo log's generation
}

// localCheckPause is the least time between two rounds of local checks. Each may write a checkpoint.
const localCheckPause = time.Second

// localChecks is the housekeeper's schedule of the logs whose retention or local retention is due before the next
// periodic check. Store.mu guards it.
type localChecks struct {
	store    *Store
	dueMs    map[*Log]int64
	earliest int64     // of dueMs, if that is not empty
	paused   time.Time // no round begins before
}

func (c *localChecks) schedule(l *Log, atMs int64) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	if due, ok := c.dueMs[l]; ok && due <= atMs {
		return
	}
	if c.dueMs == nil {
		c.dueMs = map[*Log]int64{}
	}
	if len(c.dueMs) == 0 || atMs < c.earliest {
		c.earliest = atMs
		c.store.wakeHousekeeper()
	}
	c.dueMs[l] = atMs
}

// next returns when the next round is due.
func (c *localChecks) next() (at time.Time, any bool) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	if at = time.UnixMilli(c.earliest); at.Before(c.paused) {
		at = c.paused
	}
	return at, len(c.dueMs) > 0
}

// take removes the logs that are due from the schedule, and returns them in order.
func (c *localChecks) take(now time.Time) (due []*Log) {
	if at, any := c.next(); !any || now.Before(at) {
		return nil
	}
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	c.earliest, c.paused = math.MaxInt64, now.Add(localCheckPause)
	for l, at := range c.dueMs {
		if at > now.UnixMilli() {
			c.earliest = min(c.earliest, at)
			continue
		}
		due = append(due, l)
		delete(c.dueMs, l)
	}
	slices.SortFunc(due, compareLogs)
	return due
}
