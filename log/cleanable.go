package log

import (
	"math"

	"ottla/log/segment"
	"ottla/protocol"
)

// dirty is what the cleaner may look at in one log, and why it should.
type dirty struct {
	segs     []*segment.Segment // closed ones that may be rewritten, from the log's first on
	from     protocol.Offset    // no cleaning has seen what is from here on
	end      protocol.Offset    // where segs end
	ratio    float64            // bytes of segments with something new, of all of segs
	overdue  bool               // max.compaction.lag.ms is over
	firstNew int                // the index in segs of the first segment with something new
}

// worthwhile tells whether the log should be cleaned now (LogCleanerManager.grabFilthiestCompactedLog).
func (d *dirty) worthwhile(c *Config) bool {
	return d.firstNew < len(d.segs) && (d.overdue || d.ratio > c.MinCleanableRatio)
}

// cleanable finds the dirty part of the log. It loads a log only if the last run has left it dirty.
func (job compaction) cleanable(now int64) (d dirty, err error) {
	l, c := job.log, job.config
	if !c.cleanedLocally() || l.Err() != nil {
		return d, nil
	}
	if !l.status.loaded.Load() && (!job.leftDirty() || l.ensureLoaded() != nil) {
		return d, nil
	}
	segs := *l.segments.Load()
	if len(segs) < 2 {
		return d, nil
	}
	limit := c.CompactionLimit(min(job.stableEnd(), l.HeldFrom()))
	if l.CleaningPaused() { // checked after the limit, which may have risen since the pause began
		return d, nil
	}
	n := 0
	for n+1 < len(segs) && segs[n+1].Base() <= limit {
		n++
	}
	if n == 0 {
		return d, nil
	}
	d.from = max(protocol.Offset(l.cleaning.offset.Load()), segs[0].Base())
	for d.firstNew < n && segs[d.firstNew+1].Base() <= d.from {
		d.firstNew++
	}
	// A topic with pointers is tiered, unless a recovery of the metadata has lost that.
	ordinary, err := pointers{l}.first(segs[d.firstNew:n])
	if err != nil {
		return dirty{}, err
	}
	n = job.oldEnough(segs[:d.firstNew+ordinary], d.firstNew, now)
	d.segs, d.end = segs[:n], segs[n].Base()
	if d.firstNew >= n {
		return d, nil
	}
	var all, news int64
	for i, s := range d.segs {
		all += s.Size()
		if i >= d.firstNew {
			news += s.Size()
		}
	}
	if all > 0 {
		d.ratio = float64(news) / float64(all)
	}
	d.overdue = c.MaxCompactionLagMs > 0 && now-l.Arrival(d.from, d.end).FirstMs > c.MaxCompactionLagMs
	return d, nil
}

// leftDirty reports whether a log that is not loaded may be worth a cleaning, by the names and sizes of its files. It
// looks only once, because they do not change before the load. It leaves errors to that load.
func (job compaction) leftDirty() bool {
	l := job.log
	if l.cleaning.inspected {
		return false
	}
	l.cleaning.inspected = true
	l.dir().mu.Lock()
	_, there := l.dir().contents.partitions[l.tp]
	cleaned := l.dir().checkpoints.cleanerOffsets[l.tp]
	l.dir().mu.Unlock()
	if !there {
		return false
	}
	entries, _ := l.dir().fs.ReadDir(l.path()) // by name, so the segments are in order
	var all, news, size int64
	for _, e := range entries {
		base, suffix, ok := segment.ParseName(e.Name())
		if !ok || suffix != segment.LogSuffix {
			continue
		}
		if all += size; base > cleaned {
			news += size // of the segment before, which is closed
		}
		if info, err := e.Info(); err == nil {
			size = info.Size()
		}
	}
	c := job.config
	return news > 0 && (c.MaxCompactionLagMs < math.MaxInt64 || float64(news) > c.MinCleanableRatio*float64(all))
}

// stableEnd returns an offset below which the records are durable and committed, and in no open transaction.
func (job compaction) stableEnd() protocol.Offset {
	l := job.log
	limit := l.recoveryPoint()
	l.mu.Lock()
	open := l.producers.FirstOpen()
	l.mu.Unlock()
	if open >= 0 {
		limit = min(limit, open)
	}
	return min(limit, l.observer.LastStable())
}

// oldEnough counts the segments that may be cleaned under min.compaction.lag.ms: those before the first with a newer
// record.
func (job compaction) oldEnough(segs []*segment.Segment, firstNew int, now int64) int {
	for i := firstNew; i < len(segs) && job.config.MinCompactionLagMs > 0; i++ {
		if job.log.arrivalOf(segs[i]).LastMs > now-job.config.MinCompactionLagMs {
			return i
		}
	}
	return len(segs)
}
