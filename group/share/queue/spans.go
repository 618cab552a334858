package queue

import (
	"iter"
	"math"
	"slices"
	"sort"

	"ottla/group/share/state"
	"ottla/protocol"
)

// span is a range of unfinished offsets that share one delivery state.
type span struct {
	first, last protocol.Offset
	// The unit is the range that was first acquired together, which Kafka calls an in-flight batch.
	// It is redelivered together, and its size determines the smaller ranges near the delivery limit.
	unitFirst, unitLast protocol.Offset

	member string // holds the lock while Acquired
	// untilMs is the end of the lock while Acquired, and of the backoff while Available. Never marks
	// a failed record that blocks its key.
	untilMs int64
	count   int16
	state   state.DeliveryState // Available, Acquired or Archiving
	cause   state.Cause         // of a failed record, if known
	pending bool                // a change is being stored; nothing else may change the span
	gone    bool                // there is nothing to deliver again
	woken   bool                // the record has rested, and has not been delivered since

	leased   bool  // the lock is a lease; the span then has one offset
	reserved bool  // the lease has not been handed out, and cannot expire yet
	accepted bool  // by a receipt; the record is finished as soon as it has no holder
	pos      int32 // counts from 1 in spans.held or spans.leaseEnds; 0 if the span is in neither
	// These are state.Range's, and 0 for records that have never been leased.
	revision, firstLeasedMs int64
}

func newSpan(first, last protocol.Offset) *span {
	return &span{first: first, last: last, unitFirst: first, unitLast: last}
}

func (s *span) size() int { return int(s.last - s.first + 1) }

// nextCount returns the count of the next delivery, which is 1 for a nil span.
func (s *span) nextCount() int16 {
	if s == nil {
		return 1
	}
	return min(s.count, math.MaxInt16-1) + 1
}

func (s *span) failed() bool { return s.state == state.Available && s.untilMs == Never }

// idle reports whether the records wait for their next delivery. It is true of a nil span.
func (s *span) idle() bool {
	return s == nil || s.state == state.Available && !s.pending && s.untilMs != Never
}

// fresh reports whether the records are idle and have never been delivered.
func (s *span) fresh() bool { return s == nil || s.count == 0 && !s.woken && s.idle() }

func (s *span) heldBy(member string) bool {
	return s.state == state.Acquired && !s.pending && !s.leased && s.member == member
}

// maxBlock is the number of spans at which a block is split.
const maxBlock = 512

// spans is an ascending list of spans that do not overlap. They are kept in blocks, so that a change
// moves few of them however many records are leased.
type spans struct {
	blocks    [][]*span // none is empty
	count     int       // of the spans in blocks
	spare     []*span   // the memory of the last block that became empty
	held      []*span   // those that members have locked, in any order
	leaseEnds leaseHeap

	locked, leased int // records in the state Acquired: of members, and with a lease
	archiving      int
}

// end returns the offset after the last span, or 0.
func (l *spans) end() protocol.Offset {
	if len(l.blocks) == 0 {
		return 0
	}
	return lastOffset(l.blocks[len(l.blocks)-1]) + 1
}

func lastOffset(block []*span) protocol.Offset { return block[len(block)-1].last }

// search returns the position of the first span that ends at or after o. If there is none, block is
// len(l.blocks).
func (l *spans) search(o protocol.Offset) (block, index int) {
	if len(l.blocks) == 0 || o >= l.end() {
		return len(l.blocks), 0
	}
	block = sort.Search(len(l.blocks)-1, func(i int) bool { return lastOffset(l.blocks[i]) >= o })
	b := l.blocks[block]
	return block, sort.Search(len(b), func(i int) bool { return b[i].last >= o })
}

// from returns the first span that ends at or after o, or nil.
func (l *spans) from(o protocol.Offset) *span {
	if block, index := l.search(o); block < len(l.blocks) {
		return l.blocks[block][index]
	}
	return nil
}

// allFrom yields the spans that end at or after o. The caller must not change the list meanwhile.
func (l *spans) allFrom(o protocol.Offset) iter.Seq[*span] {
	return func(yield func(*span) bool) {
		for block, index := l.search(o); block < len(l.blocks); block, index = block+1, 0 {
			for _, s := range l.blocks[block][index:] {
				if !yield(s) {
					return
				}
			}
		}
	}
}

// at returns the span that holds o, or nil.
func (l *spans) at(o protocol.Offset) *span {
	if s := l.from(o); s != nil && s.first <= o {
		return s
	}
	return nil
}

func (l *spans) insert(s *span) {
	l.count++
	l.track(s)
	if len(l.blocks) == 0 {
		l.blocks, l.spare = append(l.blocks, append(l.spare, s)), nil
		return
	}
	block, index := l.search(s.first)
	if block == len(l.blocks) {
		block--
		index = len(l.blocks[block])
	}
	b := slices.Insert(l.blocks[block], index, s)
	if len(b) >= maxBlock {
		l.blocks = slices.Insert(l.blocks, block+1, slices.Clone(b[maxBlock/2:]))
		b = slices.Clone(b[:maxBlock/2])
	}
	l.blocks[block] = b
}

// tally counts n more records in the state of s.
func (l *spans) tally(s *span, n int) {
	switch {
	case s.leased:
		l.leased += n
	case s.state == state.Acquired:
		l.locked += n
	case s.state == state.Archiving:
		l.archiving += n
	}
}

// track enters s in the counter and the index of its state.
func (l *spans) track(s *span) {
	l.tally(s, s.size())
	switch {
	case s.reserved:
	case s.leased:
		l.leaseEnds.add(s)
	case s.state == state.Acquired:
		l.held = append(l.held, s)
		s.pos = int32(len(l.held))
	}
}

func (l *spans) untrack(s *span) {
	l.tally(s, -s.size())
	switch {
	case s.pos == 0:
	case s.leased:
		l.leaseEnds.remove(s)
	default:
		n := len(l.held) - 1
		moved := l.held[n]
		l.held[s.pos-1], moved.pos = moved, s.pos
		l.held, s.pos = slices.Delete(l.held, n, n+1), 0
	}
}

// setState also ends a lease.
func (l *spans) setState(s *span, st state.DeliveryState) {
	l.untrack(s)
	s.state, s.leased, s.reserved, s.woken = st, false, false, false
	l.track(s)
}

func (l *spans) setLease(s *span, untilMs int64, reserved bool) {
	l.untrack(s)
	s.state, s.leased, s.reserved, s.woken, s.untilMs = state.Acquired, true, reserved, false, untilMs
	l.track(s)
}

// split ends s before o, and returns a new span with the rest.
func (l *spans) split(s *span, o protocol.Offset) *span {
	upper := *s
	s.last, upper.first = o-1, o
	l.tally(s, -upper.size())
	l.insert(&upper)
	return &upper
}

// cut returns the first span within a range, split off from what lies outside, or nil.
func (l *spans) cut(first, last protocol.Offset) *span {
	s := l.from(first)
	if s == nil || s.first > last {
		return nil
	}
	if s.first < first {
		s = l.split(s, first)
	}
	if s.last > last {
		l.split(s, last+1)
	}
	return s
}

// each calls f for the spans within a range, split off from what lies outside. f may change the list.
func (l *spans) each(first, last protocol.Offset, f func(*span)) {
	for first <= last {
		s := l.cut(first, last)
		if s == nil {
			return
		}
		first = s.last + 1
		f(s)
	}
}

func (l *spans) remove(first, last protocol.Offset) {
	l.each(first, last, func(s *span) {
		l.count--
		l.untrack(s)
		block, index := l.search(s.first)
		switch b := l.blocks[block]; {
		case len(b) == 1:
			l.blocks, l.spare = slices.Delete(l.blocks, block, block+1), slices.Delete(b, 0, 1)
		case index == 0:
			b[0], l.blocks[block] = nil, b[1:]
		default:
			l.blocks[block] = slices.Delete(b, index, index+1)
		}
	})
}
