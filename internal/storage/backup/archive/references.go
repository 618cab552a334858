package archive

// This file tracks the range objects that moments refer to.

import (
	"cmp"
	"slices"
	"sort"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

// reference says that a partition's entry has listed a range object in the steps with added ≤ id < dropped.
type reference struct {
	object.Range
	chain          StepID
	added, dropped StepID // dropped is 0 while the object is listed
	// pristine says that compaction has not touched the object, so it can stand in for any copy of its offsets.
	pristine bool
}

// references are those of one partition, sorted by base offset.
type references []reference

func (r reference) isListedAt(id StepID) bool {
	return r.added <= id && (r.dropped == 0 || id < r.dropped)
}

func (refs references) listedAt(id StepID) (ranges []object.Range) {
	for _, r := range refs {
		if r.isListedAt(id) {
			ranges = append(ranges, r.Range)
		}
	}
	return ranges
}

// unlisted returns the objects that the newest entry lacks. It leaves out those that stand for lost records.
func (refs references) unlisted() map[object.ID]object.Range {
	all := map[object.ID]object.Range{}
	for _, r := range refs {
		if r.dropped != 0 && r.ID.Generation > 0 {
			all[r.ID] = r.Range
		}
	}
	for _, r := range refs {
		if r.dropped == 0 {
			delete(all, r.ID)
		}
	}
	return all
}

// changesTo returns the references that a step drops and adds, so that those of a position are listed.
func (refs references) changesTo(position Position, step StepID) (changes references) {
	entry := cmp.Or(position.Entry, &catalog.Entry{})
	isNew := map[object.ID]bool{}
	for _, r := range entry.Ranges {
		isNew[r.ID] = true
	}
	for _, r := range refs {
		switch {
		case r.dropped != 0:
		case isNew[r.ID] && r.chain == position.Chain:
			delete(isNew, r.ID)
		default:
			r.dropped = step
			changes = append(changes, r)
		}
	}
	for _, r := range entry.Ranges {
		if isNew[r.ID] {
			pristine := r.Base >= max(entry.Cleaned, entry.InitialEnd) && r.ID.Generation > 0
			changes = append(changes, reference{Range: r, chain: position.Chain, added: step, pristine: pristine})
		}
	}
	return changes
}

// with returns a copy with the result of changesTo applied.
func (refs references) with(changes references) references {
	isDropped := map[object.ID]bool{}
	for _, r := range changes {
		if r.dropped != 0 {
			isDropped[r.ID] = true
		}
	}
	next := refs.without(func(r reference) bool { return r.dropped == 0 && isDropped[r.ID] })
	next = append(next, changes...)
	slices.SortStableFunc(next, func(a, b reference) int { return cmp.Compare(a.Base, b.Base) })
	return next
}

func (refs references) without(drop func(reference) bool) references {
	return slices.DeleteFunc(slices.Clone(refs), drop)
}

// cover returns accepted objects that have the offsets from from on without a gap, and whether they reach up to next.
func (refs references) cover(from, next protocol.Offset, accept func(*reference) bool) (ranges []object.Range, _ bool) {
	for from < next {
		r := refs.find(from, accept)
		if r == nil {
			return ranges, false
		}
		ranges = append(ranges, r.Range)
		from = r.Next
	}
	return ranges, true
}

// find returns an accepted object that has an offset, or nil.
func (refs references) find(offset protocol.Offset, accept func(*reference) bool) *reference {
	for i := refs.countBelow(offset+1) - 1; i >= 0; i-- {
		switch r := &refs[i]; {
		case !accept(r):
		case offset < r.Next:
			return r
		case r.dropped == 0: // only an object that has replaced this one could reach further
			return nil
		}
	}
	return nil
}

// countBelow returns how many objects begin below an offset.
func (refs references) countBelow(offset protocol.Offset) int {
	return sort.Search(len(refs), func(i int) bool { return refs[i].Base >= offset })
}

// entryAt returns the entry of a moment: the listed objects that end within the position.
func (refs references) entryAt(id StepID, position Position) *catalog.Entry {
	e := *position.Entry
	end := min(e.End, position.End)
	e.Ranges = slices.DeleteFunc(refs.listedAt(id), func(r object.Range) bool {
		return r.Next <= e.Start || r.Next > end
	})
	if n := len(e.Ranges); n > 0 {
		e.End, e.LastEpoch = e.Ranges[n-1].Next, e.Ranges[n-1].LastEpoch
	} else if e.Start < e.End || e.End > end {
		e.Start, e.End, e.LastEpoch = position.Start, position.Start, protocol.NoLeaderEpoch
	}
	e.Cleaned, e.InitialEnd = min(e.Cleaned, e.End), min(e.InitialEnd, e.End)
	return &e
}

// foldMerges lets each pristine object take the place of those that it has replaced, also in older moments. So merged
// records are in the store once. readable is asked about each such object.
func (refs references) foldMerges(readable func(object.Range) bool) references {
	refs = slices.Clone(refs)
	droppedIn := map[StepID][]int{}
	for i, r := range refs {
		if r.pristine && r.dropped != 0 {
			droppedIn[r.dropped] = append(droppedIn[r.dropped], i)
		}
	}
	for i := range refs {
		merged := &refs[i]
		// A source may itself be the result of a merge.
		for pending := []StepID{merged.added}; merged.pristine && len(pending) > 0; pending = pending[1:] {
			for _, k := range droppedIn[pending[0]] {
				source := &refs[k]
				inside := source.chain == merged.chain && merged.Base <= source.Base && source.Next <= merged.Next
				if k != i && source.pristine && inside && readable(merged.Range) {
					pending = append(pending, source.added)
					merged.added = min(merged.added, source.added)
					*source = reference{}
				}
			}
		}
	}
	return slices.DeleteFunc(refs, func(r reference) bool { return r == reference{} })
}
