package log

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// OffsetForTimestamp finds the first record whose timestamp (milliseconds) is at least ts, if it lies below limit. As in Kafka a search reads one index and at most a few batches.
// It starts at SearchStart, and fails as Fetch does if it needs the records of a pointer.
func (l *Log) OffsetForTimestamp(ts int64, limit protocol.Offset) (TimestampOffset, bool, error) {
	t := timestampSearch{l}
	return t.run(limit, func(segs []*segment.Segment, start protocol.Offset) (segment.Stamp, bool, error) {
		for _, s := range segs[max(0, segmentAt(segs, start)):] {
			if found, ok, err := t.inSegment(s, ts, start); ok || err != nil {
				return found, ok, t.check(s, found, err)
			}
		}
		return segment.Stamp{}, false, nil
	})
}

// MaxTimestamp finds the first record that has the largest timestamp of the log, if it lies below limit (KIP-734). As in Kafka whole segments count: the record may lie below a log
// start offset that DeleteRecords has moved. If no record has a timestamp, it is the first, with NoTimestamp.
// Records that are served from tiered storage do not count, because compaction may have removed them there.
// In a topic with pointers, none below SearchStart does.
func (l *Log) MaxTimestamp(limit protocol.Offset) (TimestampOffset, bool, error) {
	t := timestampSearch{l}
	return t.run(limit, func(segs []*segment.Segment, start protocol.Offset) (segment.Stamp, bool, error) {
		if int64(start) == l.end.Load() {
			return segment.Stamp{}, false, nil
		}
		if l.start.split() || pointers(t).expected() { // the shared objects of deleted records may be gone
			return t.latestLocal(segs, start)
		}
		var latest *segment.Segment
		newest := protocol.NoTimestamp
		for _, s := range segs {
			max, _, err := s.MaxTimestamp()
			if err != nil {
				return segment.Stamp{}, false, l.corruption.corruptIn(s, err)
			}
			if latest == nil || max > newest {
				latest, newest = s, max
			}
		}
		if latest == nil {
			return segment.Stamp{}, false, nil
		}
		found, ok, err := latest.Latest(batch.MaxDecompressed)
		if ok || err != nil {
			err = t.check(latest, found, err)
		}
		return found, ok, err
	})
}

// timestampSearch is a lookup by time in the local part of a log.
type timestampSearch struct {
	log *Log
}

// run calls search, and again if the segments changed meanwhile.
func (t timestampSearch) run(
	limit protocol.Offset, search func([]*segment.Segment, protocol.Offset) (segment.Stamp, bool, error),
) (TimestampOffset, bool, error) {
	l := t.log
	none := TimestampOffset{Timestamp: protocol.NoTimestamp, Offset: protocol.NoOffset, LeaderEpoch: protocol.NoLeaderEpoch}
	if err := l.ensureLoaded(); err != nil {
		return none, false, err
	}
	for try := 1; ; try++ {
		segs := *l.segments.Load()
		start, err := l.SearchStart()
		if err != nil {
			return none, false, err
		}
		found, ok, err := search(segs, start)
		if err != nil {
			if try < maxReadAttempts && gone(err) && !errors.Is(err, kerr.KafkaStorageError) { // not a missing object
				continue
			}
			return none, false, l.corruption.readFailed(err)
		}
		if !ok || found.Offset >= limit {
			return none, false, nil
		}
		return TimestampOffset{Timestamp: found.Timestamp, Offset: found.Offset, LeaderEpoch: found.Epoch}, true, nil
	}
}

// latestLocal finds the first record at or after offset start that has the largest timestamp.
func (t timestampSearch) latestLocal(segs []*segment.Segment, start protocol.Offset) (segment.Stamp, bool, error) {
	l := t.log
	var latest *segment.Segment
	newest := protocol.NoTimestamp
	for _, s := range segs[max(0, segmentAt(segs, start)):] {
		ts, err := t.newestIn(s, start)
		if err != nil {
			return segment.Stamp{}, false, l.corruption.corruptIn(s, err)
		}
		if latest == nil || ts > newest {
			latest, newest = s, ts
		}
	}
	if latest == nil {
		return segment.Stamp{}, false, nil
	}
	found, ok, err := t.inSegment(latest, newest, start)
	if ok || err != nil {
		err = t.check(latest, found, err)
	}
	return found, ok, err
}

// newestIn returns the largest timestamp of the records of s from offset start on.
func (t timestampSearch) newestIn(s *segment.Segment, start protocol.Offset) (int64, error) {
	ts, at, err := s.MaxTimestamp()
	if err != nil || s.Base() >= start {
		return ts, err
	}
	newest := protocol.NoTimestamp
	_, err = walkSegment(s, start, t.log.corruption.ranges().past(s, start), func(c *segment.Cursor) (bool, error) {
		switch h := &c.Header; {
		case at > h.LastOffset(): // the segment's newest batch is still to come
			newest = ts
			return false, nil
		case h.BaseOffset >= start || h.Count == 0:
			newest = max(newest, h.MaxTimestamp)
			return true, nil
		}
		b, err := c.Batch(nil) // its header may have the time of a deleted record
		if err != nil {
			return false, err
		} else if !batch.CheckCRC(b) {
			return false, c.Corrupt(errBadCRC)
		}
		_, _, err = t.inBatch(b, &c.Header, start, func(ts int64) bool { newest = max(newest, ts); return false })
		return true, err
	})
	return newest, err
}

// inStored is inSegment without following pointers. Corrupt records that were deleted do not fail it.
func (t timestampSearch) inStored(s *segment.Segment, ts int64, start protocol.Offset) (segment.Stamp, bool, error) {
	var (
		found segment.Stamp
		ok    bool
	)
	newest, _, err := s.MaxTimestamp()
	if err == nil && newest >= ts {
		found, ok, err = s.FirstAtOrAfter(ts, start, batch.MaxDecompressed)
	}
	if t.log.corruption.segmentOf(err) != s {
		return found, ok, err
	}
	for _, bad := range slices.Backward(t.log.corruption.ranges()) {
		if bad.Base == s.Base() && bad.To <= start {
			return s.SearchFrom(segment.Boundary{Offset: bad.To, Position: bad.End}, ts, start, batch.MaxDecompressed)
		}
	}
	return found, ok, err
}

// check takes the outcome of a search in s. It holds the offset that was found against the
// segment's limits, which the search does not know, and reports corruption.
func (t timestampSearch) check(s *segment.Segment, found segment.Stamp, err error) error {
	l := t.log
	if err != nil {
		return l.corruption.corruptIn(s, err)
	}
	l.mu.Lock() // the search may have seen a batch whose append has not moved the log end yet
	v := segmentView{segs: *l.segments.Load(), end: protocol.Offset(l.end.Load())}
	l.mu.Unlock()
	i := slices.Index(v.segs, s)
	if i < 0 {
		return segment.ErrGone
	}
	limits := v.limits(i, l.gapFree())
	if found.IsProven && found.Offset < limits.End {
		return nil
	}
	at, next, err := walkTo(s, l.corruption.ranges(), found.Offset, limits)
	if err == nil && next == protocol.NoOffset {
		beyond := fmt.Errorf("a record claims offset %d, which is beyond the segment", found.Offset)
		err = &segment.CorruptionError{Name: s.Name(), Position: at.Position, Offset: at.Offset, Err: beyond}
	}
	return l.corruption.corruptIn(s, err)
}
