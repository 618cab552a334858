package state

import (
	"cmp"
	"iter"
	"slices"
	"sort"

	"ottla/protocol"
)

const (
	// endOfOffsets is above every offset that a Range may hold, and far from overflowing.
	endOfOffsets protocol.Offset = 1 << 62
	// maxRangeLength bounds the pages that one range can create.
	maxRangeLength = 1 << 32
)

// valid reports whether r may be stored.
func (r Range) valid() bool {
	return r.First >= 0 && r.First <= r.Last && r.Last < endOfOffsets && r.Last-r.First < maxRangeLength &&
		r.State >= Available && r.State <= Archived && r.State != Acquired && r.DeliveryCount >= 0 && r.RetryAtMs >= 0 &&
		r.validLease()
}

func (r Range) validLease() bool {
	if r.Revision == 0 {
		return r.Lease == NotLeased && r.FirstLeasedMs == 0
	}
	return r.Revision > 0 && r.State == Available && r.Lease >= NotLeased && r.Lease <= Forgotten
}

// between returns r's state for other offsets.
func (r Range) between(first, last protocol.Offset) Range {
	r.First, r.Last = first, last
	return r
}

// continues reports whether r and the range before it can be one range.
func (r Range) continues(before Range) bool {
	return r.First == before.Last+1 && r.between(before.First, before.Last) == before &&
		r.Last-before.First < maxRangeLength
}

// later returns the one of two unfinished states that wins; see Update.
func later(a, b Range) Range {
	if cmp.Or(cmp.Compare(a.State, b.State), cmp.Compare(a.Revision, b.Revision),
		cmp.Compare(a.DeliveryCount, b.DeliveryCount), cmp.Compare(a.RetryAtMs, b.RetryAtMs),
		cmp.Compare(a.Cause, b.Cause)) > 0 {
		return a
	}
	return b
}

// maxBlock is the number of ranges at which a block of a rangeList is split.
const maxBlock = 256

// rangeList holds ascending ranges that do not overlap. They are kept in blocks, so that a change
// moves few of them even if a million records wait for a retry.
type rangeList struct {
	blocks [][]Range // none is empty
}

// find returns the position of the first range that ends at or after o. If there is none, block is
// len(l.blocks).
func (l *rangeList) find(o protocol.Offset) (block, index int) {
	block = sort.Search(len(l.blocks), func(i int) bool { return l.blocks[i][len(l.blocks[i])-1].Last >= o })
	if block == len(l.blocks) {
		return block, 0
	}
	b := l.blocks[block]
	return block, sort.Search(len(b), func(i int) bool { return b[i].Last >= o })
}

// from yields the ranges that end at or after o.
func (l *rangeList) from(o protocol.Offset) iter.Seq[Range] {
	return func(yield func(Range) bool) {
		for block, index := l.find(o); block < len(l.blocks); block, index = block+1, 0 {
			for _, r := range l.blocks[block][index:] {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// insert adds a range that overlaps none, unless it is Forgotten.
func (l *rangeList) insert(r Range) {
	if r.Lease == Forgotten {
		return
	}
	if len(l.blocks) == 0 {
		l.blocks = append(l.blocks, []Range{r})
		return
	}
	block, index := l.find(r.First)
	if block == len(l.blocks) {
		block--
		index = len(l.blocks[block])
	}
	b := l.blocks[block]
	if index > 0 && r.continues(b[index-1]) {
		b[index-1].Last = r.Last
		return
	}
	b = slices.Insert(b, index, r)
	if len(b) >= maxBlock {
		l.blocks = slices.Insert(l.blocks, block+1, slices.Clone(b[maxBlock/2:]))
		b = slices.Clone(b[:maxBlock/2])
	}
	l.blocks[block] = b
}

// takeFirst removes and returns the part from first to last of the first range that has one.
func (l *rangeList) takeFirst(first, last protocol.Offset) (Range, bool) {
	block, index := l.find(first)
	if block == len(l.blocks) || l.blocks[block][index].First > last {
		return Range{}, false
	}
	b := l.blocks[block]
	r := b[index]
	switch {
	case r.First < first:
		b[index].Last = first - 1
		if r.Last > last {
			l.insert(r.between(last+1, r.Last))
		}
	case r.Last > last:
		b[index].First = last + 1
	case len(b) == 1:
		l.blocks = slices.Delete(l.blocks, block, block+1)
	case index == 0:
		l.blocks[block] = b[1:]
	default:
		l.blocks[block] = slices.Delete(b, index, index+1)
	}
	return r.between(max(r.First, first), min(r.Last, last)), true
}

// remove removes the offsets from first to last.
func (l *rangeList) remove(first, last protocol.Offset) {
	for found := true; found; {
		_, found = l.takeFirst(first, last)
	}
}

// raise gives each offset of r the later of r's state and the one that it has.
func (l *rangeList) raise(r Range) {
	for at := r.First; at <= r.Last; {
		old, found := l.takeFirst(at, r.Last)
		if !found {
			l.insert(r.between(at, r.Last))
			return
		}
		if old.First > at {
			l.insert(r.between(at, old.First-1))
		}
		l.insert(later(r, old).between(old.First, old.Last))
		at = old.Last + 1
	}
}
