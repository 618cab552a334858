package segment

import (
	"slices"
	"sync"

	"ottla/protocol"
)

// checkedAborted is a copy in memory of a transaction index. The file has no checksum, and one wrong
// bit in it makes committed records look aborted. So a segment's first reader that acts on the index
// derives the entries from the batches, and later readers use that copy. Other segments have none.
type checkedAborted struct {
	deriving sync.Mutex // held across the reading of the batches

	// Guarded by abortedIndex.mu. Until complete is set, entries has only those added since the start.
	entries  []Aborted
	complete bool
}

// CheckAborted makes EachAborted independent of the index file. Unless an earlier call has done so,
// it calls derive, which returns the entries of all markers that were in the segment at the time of
// the call. It returns the right entries if the file has others, and otherwise nil and false. A segment
// that was found without the file is taken to need none, unless checkAbsence is set.
func (s *Segment) CheckAborted(
	checkAbsence bool, derive func() ([]Aborted, error),
) (right []Aborted, differs bool, err error) {
	x := &s.aborted
	x.mu.Lock()
	if x.checked == nil {
		inMemory := x.known && x.filed == 0 && !x.copied
		if inMemory && x.absent && !checkAbsence {
			x.mu.Unlock()
			return nil, false, nil
		}
		x.checked = &checkedAborted{}
		if inMemory && !x.absent {
			x.checked.entries, x.checked.complete = slices.Clone(x.tail), true
		}
	}
	c := x.checked
	x.mu.Unlock()

	c.deriving.Lock()
	defer c.deriving.Unlock()
	if _, complete := x.checkedEntries(); complete {
		return nil, false, nil
	}
	if right, err = derive(); err != nil {
		return nil, false, err
	}
	var indexed []Aborted
	unreadable := x.each(s.base, func(a Aborted) bool { indexed = append(indexed, a); return true })

	x.mu.Lock()
	defer x.mu.Unlock()
	if x.checked != c {
		return nil, false, ErrGone // the log was truncated
	}
	last, derived := protocol.NoOffset, len(right)
	if derived > 0 {
		last = right[derived-1].Last
	}
	for _, a := range c.entries {
		if a.Last > last {
			right = append(right, a)
		}
	}
	c.entries, c.complete = right, true
	// An entry with a lower last stable offset only makes a search go further.
	same := func(a, b Aborted) bool {
		return a.ProducerID == b.ProducerID && a.First == b.First && a.Last == b.Last && a.LastStable <= b.LastStable
	}
	n := len(indexed)
	if unreadable == nil && derived <= n && n <= len(right) && slices.EqualFunc(indexed, right[:n], same) {
		return nil, false, nil
	}
	return slices.Clone(right), true, nil
}

// checkedEntries returns the copy that CheckAborted has made, if there is one. It is never changed in place.
func (x *abortedIndex) checkedEntries() ([]Aborted, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if c := x.checked; c != nil && c.complete {
		return c.entries, true
	}
	return nil, false
}
