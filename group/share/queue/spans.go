package queue

import (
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
}

func newSpan(first, last protocol.Offset) *span {
	return &span{first: first, last: last, unitFirst: first, unitLast: last}
}

func (s *span) size() int { return int(s.last - s.first + 1) }

func (s *span) failed() bool { return s.state == state.Available && s.untilMs == Never }

// idle reports whether the records wait for their next delivery. It is true of a nil span.
func (s *span) idle() bool {
	return s == nil || s.state == state.Available && !s.pending && s.untilMs != Never
}

// fresh reports whether the records are idle and have never been delivered.
func (s *span) fresh() bool { return s == nil || s.count == 0 && s.idle() }

func (s *span) heldBy(member string) bool {
	return s.state == state.Acquired && !s.pending && s.member == member
}

// spans is an ascending list of spans that do not overlap.
type spans struct {
	list              []*span
	locked, archiving int // records in the states Acquired and Archiving
}

// search returns the index of the first span that ends at or after o.
func (l *spans) search(o protocol.Offset) int {
	if n := len(l.list); n == 0 || l.list[n-1].last < o {
		return n
	}
	return sort.Search(len(l.list), func(i int) bool { return l.list[i].last >= o })
}

// from returns the first span that ends at or after o, or nil.
func (l *spans) from(o protocol.Offset) *span {
	if i := l.search(o); i < len(l.list) {
		return l.list[i]
	}
	return nil
}

// at returns the span that holds o, or nil.
func (l *spans) at(o protocol.Offset) *span {
	if s := l.from(o); s != nil && s.first <= o {
		return s
	}
	return nil
}

func (l *spans) insert(s *span) {
	l.list = slices.Insert(l.list, l.search(s.first), s)
	l.tally(s.state, s.size())
}

func (l *spans) tally(st state.DeliveryState, n int) {
	switch st {
	case state.Acquired:
		l.locked += n
	case state.Archiving:
		l.archiving += n
	}
}

func (l *spans) setState(s *span, st state.DeliveryState) {
	l.tally(s.state, -s.size())
	s.state = st
	l.tally(st, s.size())
}

// split makes sure that no span holds both o-1 and o, and returns the index of the first span at or
// after o.
func (l *spans) split(o protocol.Offset) int {
	i := l.search(o)
	if i == len(l.list) || l.list[i].first >= o {
		return i
	}
	upper := *l.list[i]
	l.list[i].last, upper.first = o-1, o
	l.list = slices.Insert(l.list, i+1, &upper)
	return i + 1
}

// cut returns the first span within a range, split off from what lies outside, or nil.
func (l *spans) cut(first, last protocol.Offset) *span {
	if s := l.from(first); s == nil || s.first > last {
		return nil
	}
	s := l.list[l.split(first)]
	if s.last > last {
		l.split(last + 1)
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
	i := l.split(first)
	j := l.split(last + 1)
	for _, s := range l.list[i:j] {
		l.tally(s.state, -s.size())
	}
	if i == 0 && j < len(l.list) {
		clear(l.list[:j])
		l.list = l.list[j:]
	} else {
		l.list = slices.Delete(l.list, i, j)
	}
}
