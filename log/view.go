package log

// This file reads a log as it was at one instant, for the backup.

import (
	"errors"
	"fmt"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// ErrViewOutdated says that retention or compaction has removed a segment of a View before it was pinned.
var ErrViewOutdated = errors.New("retention or compaction has just changed the log")

// View is a log as of one instant. Once it is pinned, DeleteRecords, retention and compaction neither change it nor
// wait for it. It is not safe for concurrent use.
type View struct {
	log        *Log
	all        segmentView
	first      protocol.Offset // the segments have every record from here on
	contiguous bool
	pinned     []pinnedSegment
}

type pinnedSegment struct {
	segment *segment.Segment
	file    *segment.Handle // nil if descriptors were short
	from    segment.Boundary
	size    int64
	limits  segment.Limits
}

// View returns the present state of a log that is loaded. It touches no file. The records above the high watermark
// are valid only if the caller sees them committed within the same leadership.
func (l *Log) View() View {
	l.mu.Lock()
	defer l.mu.Unlock()
	v := View{log: l, first: l.start.local(), contiguous: l.gapFree()}
	v.all = segmentView{segs: *l.segments.Load(), end: protocol.Offset(l.end.Load())}
	if len(v.all.segs) > 0 {
		v.first = min(v.first, v.all.segs[0].Base())
	}
	return v
}

// End returns the log end offset as of the view.
func (v *View) End() protocol.Offset { return v.all.end }

// Pin replaces the pinned segments by those from offset from on, until they have maxBytes. from may lie below the log
// start offset. Pin returns the stored size of all batches from there on, pinned or not. If descriptors are short the
// files are not kept open, and Scan may fail with ErrViewOutdated too. Release must follow, also after an error.
func (v *View) Pin(from protocol.Offset, maxBytes int64) (bytes int64, err error) {
	v.Release()
	if from >= v.all.end {
		return 0, nil
	}
	if from < v.first {
		return 0, ErrViewOutdated
	}
	for i := max(0, segmentAt(v.all.segs, from)); i < len(v.all.segs); i++ {
		s := v.all.segs[i]
		p := pinnedSegment{segment: s, size: s.Size(), limits: v.all.limits(i, v.contiguous)}
		if bytes < maxBytes {
			if err := p.open(from, v.log.corruption.ranges()); err != nil {
				return 0, v.failure(s, err)
			}
			v.pinned = append(v.pinned, p)
		}
		bytes += p.size - p.from.Position
	}
	return bytes, nil
}

func (p *pinnedSegment) open(from protocol.Offset, corrupt ranges) (err error) {
	p.from = segment.Boundary{Offset: p.segment.Base()}
	if from > p.from.Offset {
		if p.from, _, err = walkTo(p.segment, corrupt, from, p.limits); err != nil {
			return err
		}
	}
	file, err := p.segment.Acquire()
	if err != nil {
		return err
	}
	if held := file.ForReply(); held == file { // a cursor cannot read a detached handle
		p.file = held
	}
	return nil
}

// Scan calls visit for each pinned batch in order, until visit returns an error. Each batch has passed its checksum,
// and is valid during the call. Pointer batches come as they are stored. Without an error, Scan returns the offset at
// which the pinned segments end, or NoOffset if there are none. A corrupt batch starts the repair of the replica.
func (v *View) Scan(visit func(h *batch.Header, whole []byte) error) (next protocol.Offset, _ error) {
	next = protocol.NoOffset
	for _, p := range v.pinned {
		if err := v.scanSegment(p, visit); err != nil {
			return protocol.NoOffset, err
		}
		next = p.limits.End
	}
	return next, nil
}

func (v *View) scanSegment(p pinnedSegment, visit func(*batch.Header, []byte) error) error {
	if p.file == nil {
		file, err := p.segment.Acquire()
		if err != nil {
			return v.failure(p.segment, err)
		}
		defer file.Release()
		p.file = file
	}
	c := takeCheckedCursor()
	defer freeCheckedCursor(c)
	c.Start(p.segment, p.file, p.from, p.size, p.limits)
	loader, position := scanLoader{disk: v.log.dir().disk}, p.from.Position
	for next := p.from.Offset; next < p.limits.End; next = c.Header.NextOffset() {
		loader.Load(p.segment, segment.Span{From: position, To: position})
		more, err := c.Next()
		if err == nil && !more && v.contiguous {
			missing := fmt.Errorf("records up to offset %d are missing", p.limits.End)
			err = &segment.CorruptionError{Name: p.segment.Name(), Position: p.size, Offset: next, Err: missing}
		}
		if err != nil {
			return v.failure(p.segment, err)
		}
		if !more {
			break
		}
		position += int64(len(c.Bytes))
		if err := visit(&c.Header, c.Bytes); err != nil {
			return err
		}
	}
	return nil
}

func (v *View) failure(s *segment.Segment, err error) error {
	if !v.log.has(s) || errors.Is(err, segment.ErrGone) {
		return ErrViewOutdated
	}
	return v.log.corruption.corruptIn(s, err)
}

// Release gives up the pinned segments.
func (v *View) Release() {
	for _, p := range v.pinned {
		if p.file != nil {
			p.file.Release()
		}
	}
	v.pinned = nil
}
