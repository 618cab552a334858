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

// cleanable looks what of the log is dirty. A log that was not used since the start is left alone, unless the last run has left it dirty: nothing was appended to it.
func (l *Log) cleanable(c *Config, now int64) (d dirty, err error) {
	if !c.cleanedLocally() || l.Err() != nil || !l.status.loaded.Load() && (!l.leftDirty(c) || l.ensureLoaded() != nil) {
		return d, nil
	}
	segs := *l.segments.Load()
	if len(segs) < 2 {
		return d, nil
	}
	limit := c.CompactionLimit(min(l.settled(), l.HeldFrom()))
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
	n = l.fresh(segs[:d.firstNew+ordinary], d.firstNew, c, now)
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

// leftDirty tells whether a log that is not loaded may be worth a cleaning, by the names and sizes of its files. It looks once: they do not change before somebody uses the log. What goes wrong is met by who does.
func (l *Log) leftDirty(c *Config) bool {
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
	return news > 0 && (c.MaxCompactionLagMs < math.MaxInt64 || float64(news) > c.MinCleanableRatio*float64(all))
}

// settled is an offset below which nothing changes any more but by cleaning: it is on disk, committed as far as the observer knows, and no open transaction lies below.
func (l *Log) settled() protocol.Offset {
	limit := l.recoveryPoint()
	l.mu.Lock()
	open := l.producers.FirstOpen()
	l.mu.Unlock()
	if open >= 0 {
		limit = min(limit, open)
	}
	return min(limit, l.observer.LastStable())
}

// fresh is how many of the segments may be cleaned under min.compaction.lag.ms: those before the first that has a newer record.
func (l *Log) fresh(segs []*segment.Segment, firstNew int, c *Config, now int64) int {
	for i := firstNew; i < len(segs) && c.MinCompactionLagMs > 0; i++ {
		if l.arrivalOf(segs[i]).LastMs > now-c.MinCompactionLagMs {
			return i
		}
	}
	return len(segs)
}
