package catalog

import (
	"fmt"
	"slices"
	"sort"

	"ottla/internal/storage/object"
	"ottla/internal/storage/sabotage"
	"ottla/protocol"
)

// Apply returns the entry after a request. If the request fails, with ErrFenced or errConflict, it
// returns e. The zero Entry stands for a partition without an entry.
//
// Add takes amortised constant time, because it uses the spare capacity of Ranges. Goroutines that
// share an entry must therefore not apply requests to it at the same time.
func (e Entry) Apply(r Request) (Entry, error) {
	next, err := e.advance(r)
	if err != nil {
		return e, err
	}
	switch r.Op {
	case Add, Inherit, Replace:
		next.Ranges = splice(next.Ranges, r.Ranges)
	case Reset:
		next.Ranges = nil
	}
	next.Ranges = dropFirst(next.Ranges, endingBy(next.Ranges, next.Start))
	return next, nil
}

// advance checks a request, and applies it to all fields but Ranges, which only a Claim may empty.
func (e Entry) advance(r Request) (Entry, error) {
	switch r.Op {
	case Describe:
		return e, nil
	case Claim:
		return e.claim(r)
	}
	if e.Claim == 0 || r.Claim != e.Claim && !sabotage.On(sabotage.CatalogIgnoresClaim) {
		return e, fmt.Errorf("%w: the request has claim %d, and the catalog has claim %d", ErrFenced, r.Claim, e.Claim)
	}
	if err := e.check(r); err != nil {
		return e, err
	}
	switch r.Op {
	case Add, Inherit:
		last := &r.Ranges[len(r.Ranges)-1]
		if last.Next >= e.End {
			e.End, e.LastEpoch = last.Next, last.LastEpoch
		}
		if r.Op == Inherit {
			e.Cleaned = max(e.Cleaned, min(r.Offset, e.End))
		}
	case Replace:
		e.Cleaned = max(e.Cleaned, r.Offset)
	case Trim:
		e.Start = max(e.Start, r.Offset)
		if e.Start > e.End {
			e.End, e.LastEpoch = e.Start, protocol.NoLeaderEpoch
		}
	case Reset:
		if e.End >= e.InitialEnd { // replicas may have relied on the objects
			e.Discarded = max(e.Discarded, e.End)
		}
		e.Start, e.End, e.InitialEnd = r.Offset, r.Offset, r.InitialEnd
		e.Cleaned, e.LastEpoch = 0, protocol.NoLeaderEpoch
	case NoteDamage:
		e.Damage = r.Damage
	}
	e.Floor = max(e.Floor, r.Floor)
	e.Written = e.Written || (r.Op != Trim && r.Op != NoteDamage)
	return e, nil
}

func (e Entry) claim(r Request) (Entry, error) {
	if e.MetadataOffset < 0 && r.Claim == 0 {
		return e, ErrCorrupt
	}
	if e.Claim == 0 {
		e.LastEpoch = protocol.NoLeaderEpoch
	} else if r.LeaderEpoch < e.LeaderEpoch {
		return e, fmt.Errorf("%w: the request has leader epoch %d, and the catalog has leader epoch %d",
			ErrFenced, r.LeaderEpoch, e.LeaderEpoch)
	}
	if r.Activation > e.Activation {
		e = e.emptied()
		e.Activation = r.Activation
	}
	e.Claim = max(e.Claim, r.Claim)
	e.fence()
	e.LeaderEpoch, e.MetadataOffset = r.LeaderEpoch, max(e.MetadataOffset, r.MetadataOffset)
	return e, nil
}

// emptied returns the entry after tiering has been switched off.
func (e Entry) emptied() Entry {
	return Entry{
		Discarded: max(e.Discarded, e.End), LastEpoch: protocol.NoLeaderEpoch, Claim: e.Claim,
		LeaderEpoch: e.LeaderEpoch, MetadataOffset: e.MetadataOffset, Activation: e.Activation,
	}
}

// fence ends the current claim and begins the next.
func (e *Entry) fence() { e.Claim, e.Floor, e.Written = e.Claim+1, 0, false }

func conflict(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errConflict, fmt.Sprintf(format, args...))
}

// checkSize refuses a request whose records might not fit a batch.
func (r *Request) checkSize() error {
	if n := len(r.Old) + len(r.Ranges); n > MaxObjects {
		return conflict("it names %d objects, more than the limit of %d", n, MaxObjects)
	}
	return nil
}

// check tells whether a request of the current claim fits the entry.
func (e Entry) check(r Request) error {
	if err := r.checkSize(); err != nil {
		return err
	}
	switch r.Op {
	case Add:
		if err := e.checkNew(r); err != nil {
			return err
		}
		if base := r.Ranges[0].Base; base != e.End {
			return conflict("the object begins at offset %d, but the tiered end is %d", base, e.End)
		}
	case Inherit:
		if err := e.checkNew(r); err != nil {
			return err
		}
		base, next := r.Ranges[0].Base, r.Ranges[len(r.Ranges)-1].Next
		if r.Ranges[0].Next <= e.Start || base > e.End || !e.dividesAt(base) || !e.dividesAt(next) {
			return conflict("the objects from offset %d up to %d would leave a gap", base, next)
		}
	case Replace:
		if len(r.Old)+len(r.Ranges) == 0 {
			return nil
		}
		if err := e.checkNew(r); err != nil {
			return err
		}
		return e.checkReplace(r)
	case Trim, Discard:
	case NoteDamage:
		if len(r.Damage) > MaxDamage {
			return conflict("it names %d damaged objects, more than the limit of %d", len(r.Damage), MaxDamage)
		}
	case Reset:
		if e.Written {
			return conflict("a reset must be the first change of claim %d", e.Claim)
		}
		if r.Offset < 0 {
			return conflict("a reset cannot begin at offset %d", r.Offset)
		}
	default:
		return conflict("operation %d is unknown", r.Op)
	}
	return nil
}

// checkNew checks the objects that a request lists. It refuses those that may count as orphans.
func (e Entry) checkNew(r Request) error {
	if len(r.Ranges) == 0 {
		return conflict("it lists no object")
	}
	for i := range r.Ranges {
		switch o := &r.Ranges[i]; {
		case o.Base < 0 || o.Next <= o.Base:
			return conflict("an object cannot stand for the offsets from %d up to %d", o.Base, o.Next)
		case i > 0 && o.Base != r.Ranges[i-1].Next:
			return conflict("an object ends at offset %d, but the next begins at %d", r.Ranges[i-1].Next, o.Base)
		case r.Op == Inherit: // the sweep spares the objects of an entry that needs Relist
		case o.ID.Claim != r.Claim:
			return conflict("claim %d cannot list an object of claim %d", r.Claim, o.ID.Claim)
		case o.ID.Sequence < e.Floor:
			return conflict("the object has sequence %d, below the floor of %d", o.ID.Sequence, e.Floor)
		case slices.Contains(r.Old, o.ID):
			return conflict("the object at offset %d cannot replace itself", o.Base)
		}
	}
	return nil
}

func (e Entry) checkReplace(r Request) error {
	base, next := r.Ranges[0].Base, r.Ranges[len(r.Ranges)-1].Next
	to := endingBy(e.Ranges, next)
	from := to - len(r.Old)
	if len(r.Old) == 0 || from < 0 || e.Ranges[to-1].Next != next ||
		!slices.EqualFunc(e.Ranges[from:to], r.Old, func(o object.Range, id object.ID) bool { return o.ID == id }) {
		return conflict("the objects to replace are not those that the catalog lists before offset %d", next)
	}
	if first := e.Ranges[from].Base; base < first || base > max(first, e.Start) {
		return conflict("the new objects begin at offset %d, and the old ones at %d", base, first)
	}
	return nil
}

// dividesAt reports whether no listed object has records on both sides of an offset.
func (e *Entry) dividesAt(o protocol.Offset) bool {
	return o <= e.Start || o >= e.End || e.Ranges[endingBy(e.Ranges, o)].Base == o
}

// endingBy counts the ranges that end at or below an offset.
func endingBy(ranges []object.Range, o protocol.Offset) int {
	return sort.Search(len(ranges), func(i int) bool { return ranges[i].Next > o })
}

// splice returns ranges with added in place of those that it overlaps. It overwrites no element that
// another slice can see: it uses spare capacity only while that is still zero.
func splice(ranges, added []object.Range) []object.Range {
	if len(added) == 0 {
		return ranges
	}
	n := len(ranges)
	from, to := endingBy(ranges, added[0].Base), endingBy(ranges, added[len(added)-1].Next)
	if from == n && (n == cap(ranges) || ranges[:n+1][n] == object.Range{}) {
		return append(ranges, added...)
	}
	return slices.Concat(ranges[:from], added, ranges[to:])
}

// dropFirst returns ranges without the first n. It frees their memory if they are the larger part.
func dropFirst(ranges []object.Range, n int) []object.Range {
	if 2*n >= len(ranges) {
		return append([]object.Range(nil), ranges[n:]...)
	}
	return ranges[n:]
}
