package log

// This file is the read path of everything in the broker that acts on records: queues, coordinators,
// dead letters and lag. fetch_check.go uses it for consumers.

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

// checkedStart is the proven start of a checked read's range.
type checkedStart struct {
	log     *Log
	segment *segment.Segment
	at      segment.Boundary
	limits  segment.Limits
}

// segmentView is a log's segments, and an end offset that they have reached.
type segmentView struct {
	segs []*segment.Segment
	end  protocol.Offset
}

func (v segmentView) limits(i int, contiguous bool) segment.Limits {
	limits := segment.Limits{End: v.end, Contiguous: contiguous}
	if i+1 < len(v.segs) {
		limits.End = v.segs[i+1].Base()
	}
	return limits
}

// limits are those of the segment in which q has found its range.
func (q *logReader) limits(contiguous bool) segment.Limits {
	return q.view.limits(segmentAt(q.view.segs, q.segment.Base()), contiguous)
}

// errMisplaced means that a lookup was misled by a corrupt header, although the batches that it
// should have found are intact.
var errMisplaced = errors.New("the position of the offset is wrong")

// checkStart proves that no record lies between q.from and the range that the read has found, or, if it
// has found none, between q.from and its limit. The lookup went by unchecked headers, so a corrupt one
// may have made it pass over records. With contiguous, a gap is corruption.
func (q *logReader) checkStart(r *Range, contiguous bool) error {
	l := q.log
	v := q.view
	limit := min(q.limit, v.end)
	if q.from >= limit || r.Source == nil && (q.available > 0 || q.maxBytes <= 0 && !q.atLeastOne) {
		return nil // nothing was asked for, or the first batch is too large
	}
	if r.Source != nil {
		limits := q.limits(contiguous)
		q.start = checkedStart{log: l, segment: q.segment, limits: limits}
		var ok bool
		if q.start.at, ok = q.segment.Holds(r.Source, r.Position, q.from, limits); ok {
			return nil
		}
	}
	intact, _ := l.corruption.ranges().limit(q.from, limit) // the read has failed if q.from is in a corrupt range
	for i := max(0, segmentAt(v.segs, q.from)); i < len(v.segs) && v.segs[i].Base() < limit; i++ {
		s := v.segs[i]
		at, next, err := walkTo(s, l.corruption.ranges(), q.from, v.limits(i, contiguous))
		switch {
		case err != nil:
			return l.corruption.corruptIn(s, err)
		case next == protocol.NoOffset:
			continue
		case r.Source != nil && s == q.segment && at.Position == r.Position:
			q.start.at = at
			return nil
		case r.Source != nil || next <= intact:
			return q.misplaced(q.from)
		}
		break
	}
	if r.Source != nil {
		return q.misplaced(q.from)
	}
	if intact < limit { // a gap leads up to a corrupt range
		_, err := l.corruption.ranges().limit(intact, limit)
		return err
	}
	return nil
}

func (q *logReader) misplaced(at protocol.Offset) error {
	q.log.recent.drop()
	q.log.MarkSuspect(at)
	return storageError(fmt.Errorf("offset %d: %w", at, errMisplaced))
}

// walkTo checks the batches of s from the nearest proven boundary up to and including the first one
// that ends at or after offset. It returns where that batch starts, and the offset after it, which is
// NoOffset if s has no such batch.
func walkTo(
	s *segment.Segment, corrupt ranges, offset protocol.Offset, limits segment.Limits,
) (at segment.Boundary, next protocol.Offset, err error) {
	return walkUntil(s, corrupt, offset, limits, func(*segment.CheckedCursor) bool { return true })
}

// walkUntil is walkTo that goes on from there, up to the first batch for which stop returns true.
func walkUntil(
	s *segment.Segment, corrupt ranges, offset protocol.Offset, limits segment.Limits,
	stop func(*segment.CheckedCursor) bool,
) (at segment.Boundary, next protocol.Offset, err error) {
	h, err := s.Acquire()
	if err != nil {
		return at, 0, err
	}
	defer h.Release()
	if at, err = s.Floor(offset); err != nil {
		return at, 0, err
	}
	for _, bad := range corrupt {
		if bad.Base == s.Base() && bad.To <= offset && bad.End > at.Position {
			at = segment.Boundary{Offset: bad.To, Position: bad.End}
		}
	}
	c := takeCheckedCursor()
	defer freeCheckedCursor(c)
	c.Start(s, h, at, s.Size(), limits)
	for at.Offset < limits.End { // later batches were appended after the limits were taken
		if more, err := c.Next(); err != nil {
			return at, 0, err
		} else if !more {
			break
		}
		if c.Header.LastOffset() >= offset && stop(c) {
			return segment.Boundary{Offset: c.Header.BaseOffset, Position: c.Position}, c.Header.NextOffset(), nil
		}
		at = segment.Boundary{Offset: c.Header.NextOffset(), Position: c.Position + int64(c.Header.Size())}
	}
	if limits.Contiguous && at.Offset < limits.End {
		missing := fmt.Errorf("records up to offset %d are missing", limits.End)
		return at, 0, &segment.CorruptionError{Name: s.Name(), Position: at.Position, Offset: at.Offset, Err: missing}
	}
	return at, protocol.NoOffset, nil
}

var checkedCursors = sync.Pool{New: func() any { return new(segment.CheckedCursor) }}

// maxPooledBatch bounds the buffer that an idle cursor keeps.
const maxPooledBatch = 4 << 20

func takeCheckedCursor() *segment.CheckedCursor { return checkedCursors.Get().(*segment.CheckedCursor) }

func freeCheckedCursor(c *segment.CheckedCursor) {
	c.Close()
	if cap(c.Bytes) > maxPooledBatch {
		c.Bytes = nil
	}
	checkedCursors.Put(c)
}

// Batches walks the range of a read with ReadOptions.Checked, and checks each batch before it moves to
// it. So offsets that it passes over were removed by compaction. The caller must close it.
type Batches struct {
	Header   batch.Header // of the current batch
	Position int64        // of the current batch in Range.Source
	Bytes    []byte       // the whole current batch, valid until Next or Close

	start  checkedStart
	tiered Arrival                // of a range from tiered storage
	cursor *segment.CheckedCursor // nil if the range is empty or in memory
	memory []byte                 // of a range in memory: the source's bytes up to the range's end

	// The epoch history gives this epoch to the following batches that start below epochEnd.
	epoch    protocol.LeaderEpoch
	epochEnd protocol.Offset
}

// Start begins before the first batch of r. It borrows r.Range.Source.
func (b *Batches) Start(r *ReadResult) {
	*b = Batches{start: r.start, tiered: r.Arrival}
	found := &r.Range
	if found.Source == nil {
		return
	}
	end := found.Position + int64(found.Size)
	if all, ok := found.Source.Memory(); ok {
		b.memory, b.Position = all[:end], found.Position
		return
	}
	b.cursor = takeCheckedCursor()
	b.cursor.Start(r.start.segment, found.Source, r.start.at, end, r.start.limits)
}

// Arrived returns the Unix time at which the current batch arrived, or a later one if a producer's clock is wrong. It
// arrived at least lateMs after its largest timestamp.
func (b *Batches) Arrived() (ms, lateMs int64) {
	a := Arrival{LastMs: b.tiered.LastMs, LateMs: b.tiered.LateMs} // an object has no time for its oldest record
	if b.start.log != nil {
		a = b.start.log.Arrival(b.Header.BaseOffset, b.Header.NextOffset())
	}
	return a.of(b.Header.MaxTimestamp), min(a.LateMs, LateBy(a.FirstMs, b.Header.MaxTimestamp))
}

// Next moves to the following batch, and returns false after the last one.
//
// Errors: KAFKA_STORAGE_ERROR. If it wraps ErrCorrupt, the repair of the replica has been started.
func (b *Batches) Next() (bool, error) {
	c := b.cursor
	if c == nil {
		return b.nextInMemory()
	}
	more, err := c.Next()
	if more {
		err = b.checkEpoch()
	}
	if err == nil {
		b.Header, b.Position, b.Bytes = c.Header, c.Position, c.Bytes
		return more, nil
	}
	l := b.start.log
	switch err = l.corruption.corruptIn(b.start.segment, err); {
	case errors.Is(err, ErrCorrupt):
		return false, err
	case !gone(err):
		l.corruption.unreadable(err)
	}
	return false, storageError(err)
}

// nextInMemory is Next for a range from tiered storage, whose checksums were verified when it was loaded.
func (b *Batches) nextInMemory() (bool, error) {
	at := b.Position + int64(len(b.Bytes))
	rest := b.memory[at:]
	if len(rest) == 0 {
		return false, nil
	}
	err := batch.ParseHeader(rest, &b.Header)
	if err == nil && b.Header.Size() > len(rest) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		// err is not wrapped, because it may be an error code that is meant for producers.
		return false, storageError(fmt.Errorf("invalid batch in tiered storage: %s", err))
	}
	b.Position, b.Bytes = at, rest[:b.Header.Size():b.Header.Size()]
	return true, nil
}

// checkEpoch compares the leader epoch of the cursor's batch, which no CRC covers, with the log's epoch
// history. Dead letters and redrive identify a record by it. In a compacted log the history is not exact.
func (b *Batches) checkEpoch() error {
	l, h := b.start.log, &b.cursor.Header
	if !b.start.limits.Contiguous || h.LeaderEpoch == b.epoch && h.BaseOffset < b.epochEnd {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	history := l.epochs.entries
	if err := l.checkEpoch(history, h); err != nil {
		name := b.start.segment.Name()
		return &segment.CorruptionError{Name: name, Position: b.cursor.Position, Offset: h.BaseOffset, Err: err}
	}
	b.epoch, b.epochEnd = h.LeaderEpoch, b.start.limits.End
	if next := slices.IndexFunc(history, func(e checkpoint.Epoch) bool { return e.Start > h.BaseOffset }); next >= 0 {
		b.epochEnd = history[next].Start
	}
	return nil
}

// Close frees the buffers.
func (b *Batches) Close() {
	if b.cursor != nil {
		freeCheckedCursor(b.cursor)
	}
	*b = Batches{}
}

// AppendBatches appends the batches of a read with ReadOptions.Checked to dst, and releases
// r.Range.Source. It stops before a corrupt batch, and fails as Batches.Next does if that is the first.
func (r *ReadResult) AppendBatches(dst []byte) ([]byte, error) {
	if r.Range.Source == nil {
		return dst, nil
	}
	defer r.Range.Source.Release()
	var b Batches
	b.Start(r)
	defer b.Close()
	for first := true; ; first = false {
		more, err := b.Next()
		if err != nil && first {
			return nil, err
		}
		if !more {
			return dst, nil // after an error, the next read meets it
		}
		dst = append(dst, b.Bytes...)
	}
}
