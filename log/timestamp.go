package log

import (
	"fmt"
	"slices"

	"ottla/log/segment"
	"ottla/protocol"
)

// OffsetForTimestamp finds the first record whose timestamp (milliseconds) is at least ts, if it lies below limit. As in Kafka a search reads one index and at most a few batches.
func (l *Log) OffsetForTimestamp(ts int64, limit protocol.Offset) (TimestampOffset, bool, error) {
	return l.findStamp(limit, func(segs []*segment.Segment) (segment.Stamp, bool, error) {
		start := protocol.Offset(l.start.Load())
		for _, s := range segs[max(0, segmentAt(segs, start)):] {
			if found, ok, err := l.searchSegment(s, ts, start); ok || err != nil {
				return found, ok, l.checkStamp(s, found, err)
			}
		}
		return segment.Stamp{}, false, nil
	})
}

// searchSegment finds the first record of s at or after the log start offset whose timestamp is at
// least ts. Corrupt records that were deleted do not fail it.
func (l *Log) searchSegment(s *segment.Segment, ts int64, start protocol.Offset) (segment.Stamp, bool, error) {
	var (
		found segment.Stamp
		ok    bool
	)
	newest, _, err := s.MaxTimestamp()
	if err == nil && newest >= ts {
		found, ok, err = s.FirstAtOrAfter(ts, start, maxDecompressed)
	}
	if l.segmentOf(err) != s {
		return found, ok, err
	}
	for _, bad := range slices.Backward(l.ranges()) {
		if bad.Base == s.Base() && bad.To <= start {
			return s.SearchFrom(segment.Boundary{Offset: bad.To, Position: bad.End}, ts, start, maxDecompressed)
		}
	}
	return found, ok, err
}

// MaxTimestamp finds the first record that has the largest timestamp of the log, if it lies below limit (KIP-734). As in Kafka whole segments count: the record may lie below a log
// start offset that DeleteRecords has moved. If no record has a timestamp, it is the first, with NoTimestamp.
func (l *Log) MaxTimestamp(limit protocol.Offset) (TimestampOffset, bool, error) {
	return l.findStamp(limit, func(segs []*segment.Segment) (segment.Stamp, bool, error) {
		if l.start.Load() == l.end.Load() {
			return segment.Stamp{}, false, nil
		}
		var latest *segment.Segment
		newest := protocol.NoTimestamp
		for _, s := range segs {
			max, _, err := s.MaxTimestamp()
			if err != nil {
				return segment.Stamp{}, false, l.corruptIn(s, err)
			}
			if latest == nil || max > newest {
				latest, newest = s, max
			}
		}
		if latest == nil {
			return segment.Stamp{}, false, nil
		}
		found, ok, err := latest.Latest(maxDecompressed)
		if ok || err != nil {
			err = l.checkStamp(latest, found, err)
		}
		return found, ok, err
	})
}

// checkStamp takes the outcome of a search in s. It holds the offset that was found against the
// segment's limits, which the search does not know, and reports corruption.
func (l *Log) checkStamp(s *segment.Segment, found segment.Stamp, err error) error {
	if err != nil {
		return l.corruptIn(s, err)
	}
	l.mu.Lock() // the search may have seen a batch whose append has not moved the log end yet
	v := segmentView{segs: *l.segments.Load(), end: protocol.Offset(l.end.Load())}
	l.mu.Unlock()
	i := slices.Index(v.segs, s)
	if i < 0 {
		return segment.ErrGone
	}
	at, next, err := l.walkTo(s, found.Offset, l.limits(v, i))
	if err == nil && next == protocol.NoOffset {
		beyond := fmt.Errorf("a record claims offset %d, which is beyond the segment", found.Offset)
		err = &segment.DamageError{Name: s.Name(), Position: at.Position, Offset: at.Offset, Err: beyond}
	}
	return l.corruptIn(s, err)
}

// findStamp searches again if the segments changed under the search.
func (l *Log) findStamp(limit protocol.Offset, search func([]*segment.Segment) (segment.Stamp, bool, error)) (TimestampOffset, bool, error) {
	none := TimestampOffset{Timestamp: protocol.NoTimestamp, Offset: protocol.NoOffset, LeaderEpoch: protocol.NoLeaderEpoch}
	if err := l.ensure(); err != nil {
		return none, false, err
	}
	for try := 1; ; try++ {
		found, ok, err := search(*l.segments.Load())
		if err != nil {
			if try < lookAgain && gone(err) {
				continue
			}
			return none, false, l.readFailed(err)
		}
		if !ok || found.Offset >= limit {
			return none, false, nil
		}
		return TimestampOffset{Timestamp: found.Timestamp, Offset: found.Offset, LeaderEpoch: found.Epoch}, true, nil
	}
}
