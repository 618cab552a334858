package queue

import (
	"ottla/group/share/state"
	"ottla/protocol"
)

// store is a naive share coordinator: one Range per offset, merged by the rules of state.Update.
type store struct {
	start   protocol.Offset
	offsets map[protocol.Offset]state.Range
}

func newStore(start protocol.Offset) *store {
	return &store{start: start, offsets: map[protocol.Offset]state.Range{}}
}

func (s *store) apply(u state.Update) {
	s.start = max(s.start, u.StartOffset)
	for _, r := range u.Ranges {
		for o := r.First; o <= r.Last; o++ {
			old := s.offsets[o]
			if old.State.Finished() || !r.State.Finished() && !supersedes(r, old) {
				continue
			}
			if r.Lease == state.Forgotten {
				delete(s.offsets, o)
				continue
			}
			one := r
			one.First, one.Last = o, o
			s.offsets[o] = one
		}
	}
}

func supersedes(r, old state.Range) bool {
	switch {
	case r.State != old.State:
		return r.State == state.Archiving
	case r.Revision != old.Revision:
		return r.Revision > old.Revision
	case r.DeliveryCount != old.DeliveryCount:
		return r.DeliveryCount > old.DeliveryCount
	}
	return r.RetryAtMs >= old.RetryAtMs
}

func (s *store) finished(o protocol.Offset) bool { return o < s.start || s.offsets[o].State.Finished() }

// over reports whether a new leader would not deliver the record again.
func (s *store) over(o protocol.Offset) bool {
	return s.finished(o) || s.offsets[o].State == state.Archiving
}

// read returns what a new leader gets, for a log that ends at end.
func (s *store) read(end protocol.Offset) state.Stored {
	stored := state.Stored{StartOffset: s.start, Finished: new(state.OffsetSet)}
	for o := max(s.start, 0); o < end; o++ {
		r, ok := s.offsets[o]
		n := len(stored.Pending) - 1
		switch {
		case !ok:
		case r.State.Finished():
			stored.Finished.Add(o, o)
		case n >= 0 && stored.Pending[n].Last == o-1 && sameState(stored.Pending[n], r):
			stored.Pending[n].Last = o
		default:
			stored.Pending = append(stored.Pending, r)
		}
	}
	return stored
}

func sameState(a, b state.Range) bool {
	a.First, a.Last = b.First, b.Last
	return a == b
}
