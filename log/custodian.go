package log

import "ottla/protocol"

// Custodian is an Observer that knows whether tiered storage really has the records below the tiered end. Without
// one, a log trusts the tiered end. The methods must not wait, and are called with no lock held.
type Custodian interface {
	// Release returns the offset, at most to, below which the log may delete its copy of tiered records now. If that
	// is less than to, the custodian calls Log.CheckLocalRetention once it may be more.
	Release(l *Log, to protocol.Offset) protocol.Offset
	// Confirmed returns the offset below which tiered storage has been seen to have the log's records.
	Confirmed(l *Log) protocol.Offset
}

// CheckLocalRetention has the log apply its retention within about a second.
func (l *Log) CheckLocalRetention() { l.dir().store.localChecks.schedule(l, nowMs()) }

// released lowers a new local start offset to what the custodian allows.
func (l *Log) released(to protocol.Offset) protocol.Offset {
	c, ok := l.observer.(Custodian)
	if !ok || to <= l.start.local() {
		return to
	}
	allowed := c.Release(l, to)
	if allowed >= to {
		return to
	}
	// Only whole segments free any space, and the rest of a segment may be needed to upload an object again.
	return l.SegmentBefore(allowed + 1)
}

// confirmedEnd returns the offset from which on the log's pointers may be the only way to their records.
func (l *Log) confirmedEnd() protocol.Offset {
	end := l.start.tierState().End
	if c, ok := l.observer.(Custodian); ok {
		return min(end, max(c.Confirmed(l), l.start.local()))
	}
	return end
}
