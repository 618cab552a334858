package state

import (
	"iter"
	"slices"
	"sort"

	"ottla/protocol"
)

// pageSize is the number of offsets in one page of an OffsetSet. Pages start at its multiples.
const pageSize = 1 << pageBits

const pageBits = 16

// OffsetSet is a set of offsets, which must not be negative. It is kept in pages, each a list of
// runs or, if that is smaller, a bitmap. An empty page costs nothing, a full one about 60 bytes,
// and none more than 8 KiB. The zero value is an empty set. It is not safe for concurrent use.
type OffsetSet struct {
	pages []*page // ascending; none is empty
	count int64
}

// find returns the position of the first page whose number is at least n.
func (s *OffsetSet) find(n int64) int {
	if last := len(s.pages) - 1; last >= 0 && s.pages[last].number == n {
		return last
	}
	return sort.Search(len(s.pages), func(i int) bool { return s.pages[i].number >= n })
}

// Len returns the number of offsets in the set.
func (s *OffsetSet) Len() int64 { return s.count }

// Add adds the offsets from first to last, inclusive, and returns how many of them were new.
func (s *OffsetSet) Add(first, last protocol.Offset) int64 {
	if last < first {
		return 0
	}
	before := s.count
	i := s.find(pageOf(first))
	for n := pageOf(first); n <= pageOf(last); n, i = n+1, i+1 {
		if i == len(s.pages) || s.pages[i].number != n {
			s.pages = slices.Insert(s.pages, i, &page{number: n})
		}
		s.count += int64(s.pages[i].add(s.pages[i].clip(first, last)))
	}
	return s.count - before
}

// Contains reports whether o is in the set.
func (s *OffsetSet) Contains(o protocol.Offset) bool {
	i := s.find(pageOf(o))
	return i < len(s.pages) && s.pages[i].number == pageOf(o) && s.pages[i].contains(int(o%pageSize))
}

// NextAbsent returns the lowest offset at or above from that is not in the set.
func (s *OffsetSet) NextAbsent(from protocol.Offset) protocol.Offset {
	for i := s.find(pageOf(from)); i < len(s.pages) && s.pages[i].number == pageOf(from); i++ {
		p := s.pages[i]
		from = p.base() + protocol.Offset(p.nextAbsent(int(from-p.base())))
	}
	return from
}

// NextPresent returns the lowest offset at or above from that is in the set, if there is one.
func (s *OffsetSet) NextPresent(from protocol.Offset) (protocol.Offset, bool) {
	for _, p := range s.pages[s.find(pageOf(from)):] {
		if at := p.nextPresent(int(max(from-p.base(), 0))); at < pageSize {
			return p.base() + protocol.Offset(at), true
		}
	}
	return protocol.NoOffset, false
}

// Runs yields the first and last offset of each run of consecutive members at or above from, in
// ascending order.
func (s *OffsetSet) Runs(from protocol.Offset) iter.Seq2[protocol.Offset, protocol.Offset] {
	return func(yield func(first, last protocol.Offset) bool) {
		for first, ok := s.NextPresent(from); ok; {
			end := s.NextAbsent(first)
			if !yield(first, end-1) {
				return
			}
			first, ok = s.NextPresent(end)
		}
	}
}

// Count returns the number of members from first to last, inclusive.
func (s *OffsetSet) Count(first, last protocol.Offset) int64 {
	var n int64
	for _, p := range s.pages[s.find(pageOf(first)):] {
		if p.base() > last || last < first {
			break
		}
		n += int64(p.countIn(p.clip(first, last)))
	}
	return n
}

// RemoveBelow removes all offsets below o.
func (s *OffsetSet) RemoveBelow(o protocol.Offset) {
	gone := s.find(pageOf(o))
	for _, p := range s.pages[:gone] {
		s.count -= int64(p.count)
	}
	if gone < len(s.pages) && s.pages[gone].base() < o {
		p := s.pages[gone]
		s.count -= int64(p.removeBelow(int(o - p.base())))
		if p.count == 0 {
			gone++
		}
	}
	clear(s.pages[:gone])
	if gone == len(s.pages) {
		s.pages = s.pages[:0]
	} else {
		s.pages = s.pages[gone:]
	}
}

func pageOf(o protocol.Offset) int64 { return int64(o) >> pageBits }

// addPage adds the members of a page that is not empty, and may keep it.
func (s *OffsetSet) addPage(p *page) {
	i := s.find(p.number)
	if i == len(s.pages) || s.pages[i].number != p.number {
		s.pages = slices.Insert(s.pages, i, p)
		s.count += int64(p.count)
		return
	}
	for lo := p.nextPresent(0); lo < pageSize; {
		end := p.nextAbsent(lo)
		s.count += int64(s.pages[i].add(lo, end-1))
		lo = p.nextPresent(end)
	}
}
