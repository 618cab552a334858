package log

import (
	"ottla/log/segment"
	"ottla/protocol"
)

// Custodian knows whether tiered storage really has the records below the tiered end.
type Custodian interface {
	// Release returns the offset, at most to, below which the log may delete its copy of tiered records now. If that
	// is less than to, the custodian calls Log.CheckLocalRetention once it may be more. It must not wait, and is called
	// with no lock held.
	Release(l *Log, to protocol.Offset) protocol.Offset
}

// CheckLocalRetention has the log apply its retention within about a second.
func (l *Log) CheckLocalRetention() { l.dir().store.localChecks.schedule(l, nowMs()) }

// StoredStartOffset returns the first offset that the segments still have. It is below the local start offset if that
// has risen into a segment, as it does when tiered storage is compacted. See ReadOptions.Unserved.
func (l *Log) StoredStartOffset() protocol.Offset {
	_ = l.ensureLoaded() // as in LogStartOffset
	return l.storedStart()
}

func (l *Log) storedStart() protocol.Offset {
	start, segs := l.start.load(), *l.segments.Load()
	if len(segs) == 0 {
		return start.local
	}
	return min(start.local, max(start.log, segs[0].Base()))
}

// released lowers an offset below which the log is about to give up tiered records to what the custodian allows.
func (l *Log) released(to protocol.Offset) protocol.Offset {
	if to <= l.storedStart() {
		return to
	}
	allowed := max(l.observer.Release(l, to), l.storedStart())
	if allowed >= to {
		return to
	}
	return l.SegmentBefore(allowed + 1) // only whole segments free any space
}

// released shortens old, the oldest segments, to those that the custodian allows to be deleted.
func (r retention) released(old []*segment.Segment) []*segment.Segment {
	segs := *r.log.segments.Load()
	if len(old) == 0 || len(old) >= len(segs) {
		return old
	}
	return old[:min(len(old), max(0, segmentAt(segs, r.log.released(segs[len(old)].Base()))))]
}
