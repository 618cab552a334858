package log

import (
	"log/slog"
	"math"
	"slices"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// segmentFor returns the segment for the next write, and rolls the log if necessary. The write has size bytes and the
// offsets of h, and its first record arrived at arrivedMs. The caller holds mu.
func (l *Log) segmentFor(size int64, h *batch.Header, c *Config, arrivedMs, now int64) (*segment.Segment, error) {
	active := l.active()
	if active == nil {
		var err error
		if active, err = l.createFirstSegment(protocol.Offset(l.end.Load()), c, now); err != nil {
			return nil, err
		}
	}
	if active.Size() == 0 {
		if active.Fits(size, h.LastOffset()) {
			return active, nil
		}
		// The offsets are too far above the segment's base. Only a follower of a compacted log gets here.
		return l.roll(h.BaseOffset, c, now)
	}
	if !l.shouldRoll(active, size, h, c, arrivedMs) {
		return active, nil
	}
	// The new segment begins at the log end, even if compaction has left a gap before the leader's batch.
	base := protocol.Offset(l.end.Load())
	if h.LastOffset()-base > math.MaxInt32 {
		base = h.BaseOffset
	}
	return l.roll(base, c, now)
}

// shouldRoll reports whether a write needs a new segment, because of size, age, index space or offset range.
func (l *Log) shouldRoll(active *segment.Segment, size int64, h *batch.Header, c *Config, arrivedMs int64) bool {
	limit := l.dir().space.segmentBytes(c.SegmentBytes)
	if active.Size()+size > limit || !active.Fits(size, h.LastOffset()) || active.IndexFull(c.SegmentIndexBytes) {
		return true
	}
	if h.Attributes.Pointer() {
		// Only a segment that begins with a pointer may hold any. If that cannot be read, a roll does no harm.
		if holds, err := active.HoldsPointers(); !holds || err != nil {
			return true
		}
	}
	return arrivedMs-l.Arrival(active.Base(), active.Base()).FirstMs > l.appending.rollAfterMs
}

// createFirstSegment creates the partition's directory and a segment in it. The caller holds mu.
func (l *Log) createFirstSegment(base protocol.Offset, c *Config, now int64) (*segment.Segment, error) {
	if err := l.createDirectory(); err != nil {
		return nil, l.fileFailed(err)
	}
	l.pending.newDirectory = true
	l.flushing.rolled.Store(true)
	return l.addSegment(base, c, now)
}

// roll seals the active segment and creates the next one. It leaves the slow work to the flusher: syncing the old
// segment, its indexes and a producer snapshot. The caller holds mu.
//
// No segment is prepared ahead. Its name is its base offset, so it would need a rename, which costs as much.
func (l *Log) roll(base protocol.Offset, c *Config, now int64) (*segment.Segment, error) {
	old := l.active()
	if err := old.Seal(now); err != nil {
		return nil, l.fileFailed(err)
	}
	next, err := l.addSegment(base, c, now)
	if err != nil {
		return nil, err
	}
	l.pending.sealed = append(l.pending.sealed, old)
	l.pending.snapshots = append(l.pending.snapshots, snapshot{offset: base, bytes: l.producers.AppendSnapshot(nil)})
	l.snapshots.bytesSince = 0
	l.dir().metrics().rolled()
	l.dir().logger().Debug("segment rolled", slog.String("partition", l.tp.String()),
		slog.Int64("base_offset", int64(base)))
	l.flushing.rolled.Store(true)
	return next, nil
}

// addSegment creates a segment at base, and makes it the active one. The caller holds mu.
func (l *Log) addSegment(base protocol.Offset, c *Config, now int64) (*segment.Segment, error) {
	s, err := segment.Create(l.dir().files, l.path(), base, now)
	if err != nil {
		return nil, l.fileFailed(err)
	}
	l.pending.newFiles = true
	l.appending.rollAfterMs = l.segmentMs(c)
	l.setSegments(append(slices.Clip(*l.segments.Load()), s))
	return s, nil
}

// setSegments publishes a segment list, which must not change afterwards. The caller holds mu.
func (l *Log) setSegments(segs []*segment.Segment) { l.segments.Store(&segs) }

// fileFailed returns the client's error for a file that an append could not create or seal. Unless the cause is
// transient, the log directory goes offline.
func (l *Log) fileFailed(err error) error {
	if !isTransient(err) {
		l.dir().markFailed(err)
	}
	return storageError(err)
}
