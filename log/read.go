package log

import (
	"errors"
	"fmt"
	"io/fs"

	"ottla/log/segment"
	"ottla/protocol"
)

// Read finds whole batches of one segment, from the one that holds offset from up to limit, which is a batch boundary
// or the log end. It takes at most maxBytes, but with atLeastOne a first batch of any size. out is empty if there are
// none. Otherwise the caller calls out.Source.Release once. Read allocates nothing. It returns pointer batches as they
// are stored, so a client gets its records from Fetch.
//
// Errors: OFFSET_OUT_OF_RANGE outside [log start, log end], OFFSET_MOVED_TO_TIERED_STORAGE in [log start, local start),
// KAFKA_STORAGE_ERROR.
func (l *Log) Read(from, limit protocol.Offset, maxBytes int, atLeastOne bool, out *Range) error {
	q := logReader{log: l, from: from, limit: limit, maxBytes: maxBytes, atLeastOne: atLeastOne}
	return q.run(out)
}

// logReader is one read of a log: its arguments, and what it has found besides its range. It lives on the
// caller's stack.
type logReader struct {
	log *Log

	from, limit protocol.Offset
	maxBytes    int
	atLeastOne  bool
	omitEmpty   bool // see Fetch
	checked     bool // see ReadOptions.Checked
	unserved    bool // see ReadOptions.Unserved
	mayPrefetch bool // see ReadOptions.Prefetch

	skipped    protocol.Offset // in the last empty batch that was skipped; NoOffset if none was
	omitted    []segment.Span  // see ReadResult for these four
	available  int64
	partial    bool
	prefetched <-chan struct{}
	segment    *segment.Segment // of the range
	view       segmentView      // what the read has looked at
	start      checkedStart     // of the range, if checked is set
}

// run executes q, and retries if the segments change meanwhile.
func (q *logReader) run(out *Range) error {
	*out = Range{}
	if err := q.log.ensureLoaded(); err != nil {
		return err
	}
	q.log.cache.noteReader()
	for try := 1; ; try++ {
		err := q.read(out)
		if err == nil && q.checked {
			if err = q.checkStart(out, q.log.gapFree()); err != nil && out.Source != nil {
				out.Source.Release()
				*out = Range{}
			}
		}
		if err == nil {
			return nil
		}
		// The segment was removed before its file was opened, and the list has changed.
		if try < maxReadAttempts && gone(err) {
			continue
		}
		return q.log.corruption.readFailed(err)
	}
}

// Remaining returns the bytes after a range that Read has found. After a truncation or compaction that is an estimate.
func (l *Log) Remaining(r *Range) int64 {
	segs := *l.segments.Load()
	n := -r.Position - int64(r.Size)
	for _, s := range segs[max(0, segmentAt(segs, r.Next-1)):] {
		n += s.Size()
	}
	return max(0, n)
}

// maxReadAttempts bounds how often a reader begins again because the list of segments has changed.
const maxReadAttempts = 5

func gone(err error) bool { return errors.Is(err, segment.ErrGone) || errors.Is(err, fs.ErrNotExist) }

// floor returns the lowest offset at which q may begin.
func (q *logReader) floor() protocol.Offset {
	if q.unserved {
		return q.log.storedStart()
	}
	return q.log.start.local()
}

// read is one attempt at q. It does not change the arguments in q.
func (q *logReader) read(out *Range) error {
	l := q.log
	q.skipped, q.omitted, q.available, q.partial = protocol.NoOffset, nil, 0, false
	from, end := q.from, protocol.Offset(l.end.Load())
	if from < q.floor() || from > end {
		return l.start.notLocal(from, end)
	}
	limit := min(q.limit, end)
	q.view = segmentView{end: end}
	if bad := l.corruption.ranges(); len(bad) > 0 {
		var err error
		if limit, err = bad.limit(from, limit); err != nil {
			return err
		}
	}
	if from >= limit || q.maxBytes <= 0 && !q.atLeastOne {
		return nil
	}
	segs := *l.segments.Load()
	q.view.segs = segs
	if from < q.floor() {
		return l.start.notLocal(from, end) // retention took its segment between the two looks
	}
	// Compaction may have left nothing at or past from in a segment: then a later one has it. In a
	// log that was never compacted only a lost file leaves such a gap, and no reader may skip it.
	for i := max(0, segmentAt(segs, from)); i < len(segs) && segs[i].Base() < limit; i++ {
		last := i == len(segs)-1 || segs[i+1].Base() > limit
		until := limit
		if !last {
			until = segs[i+1].Base()
		}
		found, err := q.readSegment(segs[i], until, last, out)
		if found || err != nil {
			return err
		}
		if !last && l.gapFree() {
			missing := fmt.Errorf("records from offset %d on are missing: the next segment begins at %d", from, until)
			return &segment.CorruptionError{Name: segs[i].Name(), Position: segs[i].Size(), Err: missing}
		}
	}
	if q.skipped == protocol.NoOffset {
		return nil
	}
	// Only empty batches are left below the limit. The last one moves the consumer past them all.
	tail := logReader{log: l, from: q.skipped, limit: limit, maxBytes: q.maxBytes, atLeastOne: q.atLeastOne}
	err := tail.read(out)
	q.available, q.partial, q.segment, q.view = tail.available, tail.partial, tail.segment, tail.view
	return err
}

// gapFree tells whether the offsets of a loaded log follow each other without gaps: nothing was ever compacted.
func (l *Log) gapFree() bool {
	return !l.config.Load().Compact && l.cleaning.offset.Load() == neverCleaned
}

// readSegment reads q from s, up to offset until. last says that until lies inside s. found is also
// true if the first batch is too large for the caller.
func (q *logReader) readSegment(s *segment.Segment, until protocol.Offset, last bool, out *Range) (bool, error) {
	l := q.log
	h, err := s.Acquire()
	if err != nil {
		return false, err
	}
	defer func() {
		if out.Source == nil {
			h.Release()
		}
	}()
	if err := h.Failure(); err != nil {
		l.corruption.unreadable(err)
		return false, storageError(err) // not the end of the log: other segments can be read
	}
	omitEmpty := q.omitEmpty && !l.gapFree()
	span, err := q.span(s, h, until, last)
	if err == nil && omitEmpty {
		var skipped protocol.Offset
		span.From, skipped, err = s.SkipEmpty(h, span)
		q.skipped = max(q.skipped, skipped)
	}
	if err != nil || span.Size() <= 0 {
		return false, err
	}
	q.available, q.partial = span.Size(), !last
	size, next := span.Size(), until
	if size > int64(q.maxBytes) {
		if size, next, err = q.fitMaxBytes(s, h, span); err != nil || size == 0 {
			return err == nil, err
		}
	}
	r := Range{Source: h, Position: span.From, Size: int(size), Next: next}
	if omitEmpty {
		if err := q.omit(s, &r); err != nil {
			return false, err
		}
	}
	l.dir().metrics().read()
	*out, q.segment = r, s
	l.noteRead(s, out)
	return true, nil
}

// span locates the batches of s from the one that holds q.from up to offset until. last says
// that until lies inside s. The size of the span is not positive if there are none.
func (q *logReader) span(s *segment.Segment, h *segment.Handle, until protocol.Offset, last bool) (segment.Span, error) {
	from, end := q.from, s.Size()
	var err error
	if last {
		if end, err = q.position(s, h, until, end); err != nil {
			return segment.Span{}, err
		}
	}
	position, ok := q.log.recent.find(s, max(from, s.Base()))
	if !ok {
		position, _, err = s.Find(h, from, q.log.corruption.ranges().past(s, from), end)
	}
	return segment.Span{From: position, To: end}, err
}

// position is where the batch boundary o lies in s, whose first size bytes are considered.
func (q *logReader) position(s *segment.Segment, h *segment.Handle, o protocol.Offset, size int64) (int64, error) {
	l := q.log
	if at, ok := l.recent.find(s, o); ok {
		return at, nil
	}
	if at, ok := l.corruption.ranges().position(s, o); ok {
		return at, nil
	}
	at, _, err := s.Find(h, o, l.corruption.ranges().past(s, o), size)
	if err == nil {
		l.recent.add(visited, s, o, at)
	}
	return at, err
}

// fitMaxBytes shortens span to at most maxBytes, on a batch boundary. It takes the boundary from the index if it can,
// and otherwise reads the headers. It remembers the boundary, because the consumer's next fetch begins there.
func (q *logReader) fitMaxBytes(
	s *segment.Segment, h *segment.Handle, span segment.Span,
) (size int64, next protocol.Offset, err error) {
	position, end, maxBytes := span.From, span.To, int64(q.maxBytes)
	at, err := s.FloorPosition(position + maxBytes)
	if err != nil {
		return 0, 0, err
	}
	if at.Position > position {
		q.log.recent.add(visited, s, at.Offset, at.Position)
		return at.Position - position, at.Offset, nil
	}
	var c segment.Cursor
	c.Start(h, position, end)
	defer c.Close()
	for {
		ok, err := c.Next()
		if err != nil {
			return 0, 0, err
		}
		n := c.Position - position + int64(c.Header.Size())
		if !ok || n > maxBytes && (size > 0 || !q.atLeastOne) {
			break
		}
		size, next = n, c.Header.NextOffset()
	}
	if size > 0 {
		q.log.recent.add(visited, s, next, position+size)
	}
	return size, next, nil
}

// headers calls visit for each batch from the one that holds offset from on, until it returns false or the log ends.
func (l *Log) headers(segs []*segment.Segment, from protocol.Offset, visit func(c *segment.Cursor) (bool, error)) error {
	for i := max(0, segmentAt(segs, from)); i < len(segs); i++ {
		least := l.corruption.ranges().past(segs[i], from)
		if more, err := walkSegment(segs[i], from, least, visit); err != nil || !more {
			return err
		}
	}
	return nil
}

// walkSegment begins at the batch boundary least, or later.
func walkSegment(s *segment.Segment, from protocol.Offset, least int64, visit func(c *segment.Cursor) (bool, error)) (more bool, err error) {
	h, err := s.Acquire()
	if err != nil {
		return false, err
	}
	defer h.Release()
	near, err := s.Floor(from)
	if err != nil {
		return false, err
	}
	var c segment.Cursor
	c.Start(h, max(least, near.Position), s.Size())
	defer c.Close()
	for {
		ok, err := c.Next()
		if err != nil || !ok {
			return true, err
		}
		if c.Header.LastOffset() < from {
			continue
		}
		if more, err := visit(&c); err != nil || !more {
			return false, err
		}
	}
}
