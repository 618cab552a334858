package segment

import (
	"cmp"
	"slices"

	"ottla/log/batch"
	"ottla/protocol"
)

// An empty batch is a header whose records compaction has removed. This file finds such batches, and
// the others that a fetch omits (batch.Header.IsOmitted). It remembers where there are none, so that
// it rarely has to look.

// Span is the bytes [From, To) of a segment file. Both ends are batch boundaries.
type Span struct{ From, To int64 }

// Size is the number of bytes in the span.
func (s Span) Size() int64 { return s.To - s.From }

// maxFilledSpans bounds the memory of one segment's filledSpans.
const maxFilledSpans = 32

// filledSpans are parts of a segment known to hold no omitted batch. Segment.mu guards them.
type filledSpans struct {
	written Span   // the newest batches that the writer added
	walked  []Span // found by readers; disjoint, in no order
}

// added records a batch that the writer put at position.
func (f *filledSpans) added(position int64, h *batch.Header) {
	end := position + int64(h.Size())
	switch {
	case h.IsOmitted():
		f.written = Span{end, end}
	case f.written.To == position:
		f.written.To = end
	default:
		f.written = Span{position, end}
	}
}

// filledUntil returns p >= position such that [position, p) is known to hold no omitted batch.
func (s *Segment) filledUntil(position int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, span := range s.filled.walked {
		if span.From <= position && position < span.To {
			position = span.To
			break
		}
	}
	if span := s.filled.written; span.From <= position && position < span.To {
		return span.To
	}
	return position
}

// noteFilled remembers that span holds no omitted batch. The shortest span is forgotten first.
func (s *Segment) noteFilled(span Span) {
	if span.Size() == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	spans := slices.DeleteFunc(s.filled.walked, func(o Span) bool {
		touches := o.From <= span.To && span.From <= o.To
		if touches {
			span = Span{min(span.From, o.From), max(span.To, o.To)}
		}
		return touches
	})
	if len(spans) == maxFilledSpans {
		slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(b.Size(), a.Size()) })
		spans = spans[:maxFilledSpans-1]
	}
	s.filled.walked = append(spans, span)
}

// SkipEmpty returns the position of the first batch in span that holds a record, or span.To if there
// is none, and the last offset of the last batch that it skipped, or NoOffset if it skipped none.
func (s *Segment) SkipEmpty(h *Handle, span Span) (position int64, skipped protocol.Offset, err error) {
	skipped = protocol.NoOffset
	if s.filledUntil(span.From) > span.From {
		return span.From, skipped, nil
	}
	var c Cursor
	c.Start(h, span.From, span.To)
	defer c.Close()
	for {
		if ok, err := c.Next(); err != nil || !ok {
			return span.To, skipped, err
		}
		if c.Header.Count > 0 || c.Header.Size() > batch.HeaderSize { // a corrupt count must not hide records
			return c.Position, skipped, nil
		}
		skipped = c.Header.LastOffset()
	}
}

// EachOmitted calls visit for each omitted batch in span, in order, until visit returns false. It reads
// nothing if the span is known to hold none.
func (s *Segment) EachOmitted(h *Handle, span Span, visit func(at Span, h batch.Header) bool) error {
	filled := Span{span.From, s.filledUntil(span.From)}
	if filled.To >= span.To {
		return nil
	}
	var c Cursor
	c.Start(h, filled.To, span.To)
	defer c.Close()
	for {
		if ok, err := c.Next(); err != nil || !ok {
			s.noteFilled(filled)
			return err
		}
		end := c.Position + int64(c.Header.Size())
		if !c.Header.IsOmitted() {
			filled.To = end
			continue
		}
		s.noteFilled(filled)
		if !visit(Span{c.Position, end}, c.Header) {
			return nil
		}
		filled = Span{end, end}
	}
}

// Share adds a pin for a caller that holds one already. Each pin is released once.
func (h *Handle) Share() *Handle {
	h.refs.Add(1)
	return h
}
