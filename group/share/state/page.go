package state

import (
	"math/bits"
	"slices"
	"sort"

	"ottla/protocol"
)

// maxRuns is the number of runs above which a page becomes a bitmap.
const maxRuns = 1024

// run is a range of positions in a page, inclusive.
type run struct{ first, last uint16 }

type bitmap [pageSize / 64]uint64

// page is the part of an OffsetSet from number*pageSize on. Its methods take positions in the page.
type page struct {
	number int64
	count  int
	runs   []run   // ascending and not adjacent; nil if bits is set
	bits   *bitmap // nil while there are few runs
}

func (p *page) base() protocol.Offset { return protocol.Offset(p.number << pageBits) }

// clip returns the positions of the part of a range that lies in the page.
func (p *page) clip(first, last protocol.Offset) (lo, hi int) {
	return int(max(first-p.base(), 0)), int(min(last-p.base(), pageSize-1))
}

// runAt returns the index of the first run that ends at or after a position.
func (p *page) runAt(at int) int {
	return sort.Search(len(p.runs), func(i int) bool { return int(p.runs[i].last) >= at })
}

// mask returns the bits of word w that lie between two positions, inclusive.
func mask(w, lo, hi int) uint64 {
	return ^uint64(0) << max(lo-w*64, 0) & (^uint64(0) >> max(w*64+63-hi, 0))
}

func (b *bitmap) set(lo, hi int) (added int) {
	for w := lo / 64; w <= hi/64; w++ {
		m := mask(w, lo, hi)
		added += bits.OnesCount64(m &^ b[w])
		b[w] |= m
	}
	return added
}

// next returns the first position at or after from whose bit differs from those of skip.
func (b *bitmap) next(from int, skip uint64) int {
	for w := from / 64; w < len(b); w++ {
		if found := (b[w] ^ skip) & mask(w, from, pageSize-1); found != 0 {
			return w*64 + bits.TrailingZeros64(found)
		}
	}
	return pageSize
}

// add adds the positions from lo to hi and returns how many were new.
func (p *page) add(lo, hi int) (added int) {
	if p.bits != nil {
		added = p.bits.set(lo, hi)
	} else {
		added = p.addRun(lo, hi)
	}
	p.count += added
	switch {
	case p.count == pageSize && added > 0:
		p.runs, p.bits = []run{{0, pageSize - 1}}, nil
	case len(p.runs) > maxRuns:
		p.bits = new(bitmap)
		for _, r := range p.runs {
			p.bits.set(int(r.first), int(r.last))
		}
		p.runs = nil
	}
	return added
}

func (p *page) addRun(lo, hi int) (added int) {
	from := p.runAt(lo - 1)
	to, had := from, 0
	for ; to < len(p.runs) && int(p.runs[to].first) <= hi+1; to++ {
		r := p.runs[to]
		had += int(r.last-r.first) + 1
		lo, hi = min(lo, int(r.first)), max(hi, int(r.last))
	}
	p.runs = slices.Replace(p.runs, from, to, run{uint16(lo), uint16(hi)})
	return hi - lo + 1 - had
}

func (p *page) contains(at int) bool {
	if p.bits != nil {
		return p.bits[at/64]>>(at%64)&1 != 0
	}
	return p.nextPresent(at) == at
}

// nextPresent returns the first member at or after from, or pageSize.
func (p *page) nextPresent(from int) int {
	if p.bits != nil {
		return p.bits.next(from, 0)
	}
	if i := p.runAt(from); i < len(p.runs) {
		return max(from, int(p.runs[i].first))
	}
	return pageSize
}

// nextAbsent returns the first position at or after from that is not a member, or pageSize.
func (p *page) nextAbsent(from int) int {
	if p.bits != nil {
		return p.bits.next(from, ^uint64(0))
	}
	if i := p.runAt(from); i < len(p.runs) && int(p.runs[i].first) <= from {
		return int(p.runs[i].last) + 1
	}
	return from
}

// countIn returns the number of members from lo to hi.
func (p *page) countIn(lo, hi int) (n int) {
	switch {
	case lo == 0 && hi == pageSize-1:
		return p.count
	case p.bits != nil:
		for w := lo / 64; w <= hi/64; w++ {
			n += bits.OnesCount64(p.bits[w] & mask(w, lo, hi))
		}
	default:
		for i := p.runAt(lo); i < len(p.runs) && int(p.runs[i].first) <= hi; i++ {
			n += min(hi, int(p.runs[i].last)) - max(lo, int(p.runs[i].first)) + 1
		}
	}
	return n
}

// removeBelow removes the members below a position, which is above 0, and returns their number.
func (p *page) removeBelow(at int) (removed int) {
	removed = p.countIn(0, at-1)
	p.count -= removed
	if p.bits != nil {
		clear(p.bits[:at/64])
		p.bits[at/64] &= mask(at/64, at, pageSize-1)
		return removed
	}
	p.runs = slices.Delete(p.runs, 0, p.runAt(at))
	if len(p.runs) > 0 {
		p.runs[0].first = max(p.runs[0].first, uint16(at))
	}
	return removed
}
