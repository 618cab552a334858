package segment

// A segment holds pointer batches only if its first batch is one, so the file itself says whether a reader has to
// look for them. This file finds that out, and measures the batches that the pointers stand for.

import (
	"errors"
	"math"
	"sort"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

// UnresolvedError ends a search by time at a pointer batch whose records may hold the answer.
type UnresolvedError struct {
	Header  batch.Header
	Pointer []byte
}

func (e *UnresolvedError) Error() string { return "the records are in a shared object" }

func (e *UnresolvedError) Unwrap() error { return kerr.KafkaStorageError }

// summary is what readers have learned about the pointers of a segment. Each extends it to the segment's end.
type summary struct {
	// proven says that the first batch is a pointer. Readers also summarize a segment whose first batch is unreadable.
	proven atomic.Bool

	mu    sync.Mutex // never held across I/O
	total tally
	marks []sizeMark // ascending, one for each batchesPerMark batches
}

// noPointers is the summary of all segments that begin with an ordinary batch.
var noPointers summary

// batchesPerMark is as many pointers as a Cursor reads at once.
const batchesPerMark = bufferSize / batch.PointerSize

// sizeMark gives the original size in bytes of the batches before a position.
type sizeMark struct{ position, original int64 }

// tally is the state of a walk over the batches.
type tally struct {
	sizeMark
	batches    int
	pointerEnd Boundary
}

// noteFirst spares HoldsPointers its read if the first batch cannot be a pointer.
func (s *Segment) noteFirst(h *batch.Header) {
	if s.pointers.Store(nil); h.Size() != batch.PointerSize {
		s.pointers.Store(&noPointers)
	}
}

// Unreadable reports whether err is corruption or a bad sector, which may leave the other batches readable.
func Unreadable(err error) bool {
	_, corrupt := errors.AsType[*CorruptionError](err)
	return corrupt || errors.Is(err, syscall.EIO)
}

// HoldsPointers reports whether the segment begins with a pointer batch. It reads the file at most once, unless it
// fails. After an error the answer is not known.
func (s *Segment) HoldsPointers() (bool, error) {
	if s.Size() == 0 {
		return false, nil
	}
	if known := s.pointers.Load(); known == &noPointers || known != nil && known.proven.Load() {
		return known != &noPointers, nil
	}
	h, err := s.Acquire()
	if err != nil {
		return false, err
	}
	defer h.Release()
	var c Cursor
	c.Start(h, 0, s.Size())
	defer c.Close()
	if _, err := c.Next(); err != nil {
		return false, err
	}
	if c.Header.Attributes.Pointer() {
		s.summary().proven.Store(true)
		return true, nil
	}
	if c.Header.Size() == batch.PointerSize && !batch.CheckCRC(c.data()) { // the attribute may have been lost
		return false, c.Corrupt(errCRC)
	}
	s.pointers.Store(&noPointers)
	return false, nil
}

func (s *Segment) summary() *summary {
	if s.pointers.Load() == nil {
		s.pointers.CompareAndSwap(nil, new(summary))
	}
	return s.pointers.Load()
}

// PointerEnd returns the boundary after the last pointer batch of a segment that HoldsPointers. Unreadable batches
// count as pointers, and make the offset the largest there is.
func (s *Segment) PointerEnd() (Boundary, error) {
	total, _, err := s.summarize()
	return total.pointerEnd, err
}

// OriginalSize returns the size that span would have without pointers, in a segment that HoldsPointers. Batches
// that corruption hides count as they are stored.
func (s *Segment) OriginalSize(span Span) (int64, error) {
	from, err := s.originalBefore(span.From)
	if err != nil {
		return 0, err
	}
	to, err := s.originalBefore(span.To)
	if to <= from { // a read error has hidden batches from only one of the two walks
		return span.Size(), err
	}
	return to - from, err
}

func (s *Segment) originalBefore(position int64) (int64, error) {
	total, marks, err := s.summarize()
	if err != nil || position >= total.pointerEnd.Position {
		return total.original - (total.position - position), err
	}
	var t tally
	if i := sort.Search(len(marks), func(i int) bool { return marks[i].position > position }); i > 0 {
		t.sizeMark = marks[i-1]
	}
	_, err = t.advance(s, position)
	return t.original, err
}

// summarize reads the batches that were added since the last call.
func (s *Segment) summarize() (tally, []sizeMark, error) {
	sum, size := s.summary(), s.Size()
	for {
		sum.mu.Lock()
		known, marks := sum.total, sum.marks
		sum.mu.Unlock()
		if known.position >= size || sum == &noPointers {
			return known, marks, nil
		}
		total := known
		added, err := total.advance(s, size)
		if err != nil {
			return tally{}, nil, err
		}
		sum.mu.Lock()
		if sum.total == known { // else another reader was faster
			sum.total, sum.marks = total, append(sum.marks, added...)
		}
		sum.mu.Unlock()
	}
}

// advance counts the batches of s up to the position end, and returns the marks that it has passed.
func (t *tally) advance(s *Segment, end int64) (marks []sizeMark, err error) {
	if t.position >= end {
		return nil, nil
	}
	h, err := s.Acquire()
	if err != nil {
		return nil, err
	}
	defer h.Release()
	var c Cursor
	c.Start(h, t.position, end)
	defer c.Close()
	for buf := make([]byte, batch.PointerSize); t.position < end && err == nil; {
		if err = t.countNext(&c, buf); err == nil && t.batches%batchesPerMark == 0 {
			marks = append(marks, t.sizeMark)
		}
	}
	if Unreadable(err) { // a read of these batches reports it
		t.sizeMark, t.pointerEnd = sizeMark{end, t.original + end - t.position}, Boundary{unknownOffset, end}
		return append(marks, t.sizeMark), nil
	}
	return marks, err
}

const unknownOffset protocol.Offset = math.MaxInt64

func (t *tally) countNext(c *Cursor, buf []byte) error {
	if _, err := c.Next(); err != nil {
		return err
	}
	size := int64(c.Header.Size())
	if size == batch.PointerSize {
		b, err := c.Batch(buf)
		if err != nil {
			return err
		}
		if p, err := batch.ParsePointer(b); err == nil {
			size, t.pointerEnd = int64(p.Size), Boundary{c.Header.NextOffset(), c.next}
		} else if c.Header.Attributes.Pointer() || !batch.CheckCRC(b) { // the attribute may have been lost
			return c.Corrupt(err)
		}
	}
	t.position, t.original, t.batches = c.next, t.original+size, t.batches+1
	return nil
}
