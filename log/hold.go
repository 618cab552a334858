package log

import (
	"math"

	"ottla/protocol"
)

// Hold is the position of a reader that must see every record, such as the topic's Iceberg table. Retention and
// compaction leave the records from there on alone. AdvanceLogStart and local retention ignore it.
type Hold struct {
	Offset protocol.Offset      // NotHeld if there is no such reader
	Epoch  protocol.LeaderEpoch // of the last batch that the reader has seen, or -1
}

// NotHeld is the offset of a Hold that keeps nothing.
const NotHeld protocol.Offset = math.MaxInt64

// Hold returns the observer's hold. It takes no lock.
func (l *Log) Hold() Hold { return l.observer.Hold(l) }

// HeldFrom returns the first offset that retention and compaction must keep, or NotHeld. A hold beyond the end of
// its epoch is about records that this log has lost. Others take their offsets, so it counts from that end.
func (l *Log) HeldFrom() protocol.Offset { return l.OffsetOf(l.Hold()) }

// OffsetOf is HeldFrom for any hold.
func (l *Log) OffsetOf(h Hold) protocol.Offset {
	if h.Offset == NotHeld {
		return NotHeld
	}
	from := min(h.Offset, l.LogEndOffset()) // first, because an epoch that begins later begins above it
	if _, end := l.EpochEnd(h.Epoch); end != protocol.NoOffset {
		from = min(from, end)
	}
	return max(from, 0)
}

// MayExpire asks the observer about the records under an offset, which have passed retention.ms.
func (l *Log) MayExpire(below protocol.Offset) protocol.Offset {
	if below > l.start.log() {
		return l.observer.MayExpire(l, below)
	}
	return below
}

// ExpiredBelow returns the offset below which retention.ms and retention.bytes would delete the segments if
// there were no hold. It is 0 if there are none, or if retention is the job of tiered storage.
func (l *Log) ExpiredBelow() (protocol.Offset, error) {
	if err := l.ensureLoaded(); err != nil || l.start.split() {
		return 0, err
	}
	end, segs := protocol.Offset(l.end.Load()), *l.segments.Load()
	switch n, err := (retention{l}).expired(segs, l.config.Load(), NotHeld); n {
	case 0:
		return 0, err
	case len(segs):
		return end, nil
	default:
		return segs[n].Base(), nil
	}
}
