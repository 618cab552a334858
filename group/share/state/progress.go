package state

import (
	"cmp"
	"slices"

	"ottla/protocol"
)

// progress is what a group has done with the records of one partition. It only moves forward, and
// the order in which updates and windows are merged into it does not matter.
type progress struct {
	start    protocol.Offset
	finished OffsetSet
	pending  rangeList
}

func newProgress() *progress { return &progress{start: protocol.NoOffset} }

// apply merges an update whose ranges are valid.
func (p *progress) apply(u Update) {
	if u.StartOffset > p.start {
		p.start = u.StartOffset
		p.finished.RemoveBelow(p.start)
		p.pending.remove(0, p.start-1)
	}
	for _, r := range u.Ranges {
		r.First = max(r.First, p.start)
		switch {
		case r.First > r.Last:
		case r.State.Finished():
			p.finished.Add(r.First, r.Last)
			p.pending.remove(r.First, r.Last)
		default:
			p.raise(r)
		}
	}
}

// raise applies an unfinished state to those offsets of r that are not finished.
func (p *progress) raise(r Range) {
	for first := p.finished.NextAbsent(r.First); first <= r.Last; {
		last := r.Last
		if next, found := p.finished.NextPresent(first); found {
			last = min(last, next-1)
		}
		p.pending.raise(r.between(first, last))
		first = p.finished.NextAbsent(last + 1)
	}
}

// ranges returns everything as ascending ranges, or false if that takes more than limit.
func (p *progress) ranges(limit int) (all []Range, ok bool) {
	for first, last := range p.finished.Runs(0) {
		// Finished offsets keep neither their delivery count nor how they finished.
		r := Range{First: first, Last: last, State: Acknowledged, DeliveryCount: 1}
		if all = append(all, r); len(all) > limit || !r.valid() {
			return nil, false
		}
	}
	for r := range p.pending.from(0) {
		if all = append(all, r); len(all) > limit {
			return nil, false
		}
	}
	slices.SortFunc(all, func(a, b Range) int { return cmp.Compare(a.First, b.First) })
	return all, true
}

// merge adds a window, and takes its pages over.
func (p *progress) merge(w window) {
	for _, page := range w.pages {
		before := p.finished.Len()
		p.finished.addPage(page)
		if p.finished.RemoveBelow(p.start); p.finished.Len() > before {
			p.dropFinished(page.base(), page.base()+pageSize-1)
		}
	}
	p.apply(Update{StartOffset: protocol.NoOffset, Ranges: w.pending})
}

// dropFinished removes the finished offsets from the pending ranges between first and last.
func (p *progress) dropFinished(first, last protocol.Offset) {
	var taken []Range
	for r, found := p.pending.takeFirst(first, last); found; r, found = p.pending.takeFirst(first, last) {
		taken = append(taken, r)
	}
	for _, r := range taken {
		p.raise(r)
	}
}
