package queue

import (
	"math/bits"

	"ottla/protocol"
)

const (
	bitsPerMark   = 16 // with probes, this gives 0.06 % false positives in a full generation
	probes        = 8
	severalSalt   = 0x9e3779b97f4a7c15
	firstFraction = 256 // the first generation takes this fraction of the limit
)

// spillFilter remembers the keys that have cold records but are not in the key table. It is a list of
// Bloom filters. A false positive costs a search of the log; there are no false negatives.
//
// Each key has one mark, and a second if it may have several cold records. The only record of a key
// is its head, and needs no search when it is loaded again.
type spillFilter struct {
	generations []*generation
	limitWords  int
}

// generation is one Bloom filter. It is dropped when no page with cold records overlaps its range.
type generation struct {
	words       []uint64 // a power of two
	marks       int
	first, last protocol.Offset // the range of the cold records of its keys
	several     bool            // some key has the second mark
}

// mix is the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

func (g *generation) mark(hash uint64) {
	h, mask := mix(hash), uint64(len(g.words)*64-1)
	step, changed := h>>32|1, false
	for range probes {
		word, bit := &g.words[h&mask/64], uint64(1)<<(h%64)
		changed = changed || *word&bit == 0
		*word |= bit
		h += step
	}
	if changed {
		g.marks++
	}
}

func (g *generation) has(hash uint64) bool {
	h, mask := mix(hash), uint64(len(g.words)*64-1)
	step := h>>32 | 1
	for range probes {
		if g.words[h&mask/64]>>(h%64)&1 == 0 {
			return false
		}
		h += step
	}
	return true
}

func (f *spillFilter) words() (n int) {
	for _, g := range f.generations {
		n += len(g.words)
	}
	return n
}

// add records that a key has one cold record, or several, from first to last.
func (f *spillFilter) add(hash uint64, several bool, first, last protocol.Offset) {
	g := f.current(first)
	g.first, g.last = min(g.first, first), max(g.last, last)
	g.mark(hash)
	if several {
		g.several = true
		g.mark(hash ^ severalSalt)
	}
}

// current returns the generation to add to. Once the limit is reached, the last one overfills.
func (f *spillFilter) current(o protocol.Offset) *generation {
	words := f.limitWords / firstFraction
	var last *generation
	if n := len(f.generations); n > 0 {
		if last = f.generations[n-1]; last.marks*bitsPerMark < len(last.words)*64 {
			return last
		}
		words = min(max(words, 4*len(last.words)), f.limitWords/4)
	}
	words = 1 << (bits.Len(uint(max(words, 1))) - 1)
	if last != nil && f.words()+words > f.limitWords {
		return last
	}
	g := &generation{words: make([]uint64, words), first: o, last: o}
	f.generations = append(f.generations, g)
	return g
}

// mayHave reports whether a key may have a cold record.
func (f *spillFilter) mayHave(hash uint64) bool {
	for _, g := range f.generations {
		if g.has(hash) {
			return true
		}
	}
	return false
}

// mayHaveSeveral reports whether a key may have more than one cold record.
func (f *spillFilter) mayHaveSeveral(hash uint64) bool {
	for _, g := range f.generations {
		if g.several && g.has(hash^severalSalt) && g.has(hash) {
			return true
		}
	}
	return false
}

// extent returns a range that holds o and all cold records of a key.
func (f *spillFilter) extent(hash uint64, o protocol.Offset) (first, last protocol.Offset) {
	first, last = o, o
	for _, g := range f.generations {
		if g.has(hash) {
			first, last = min(first, g.first), max(last, g.last)
		}
	}
	return first, last
}

// setLimit changes the limit. To meet a lower one it folds the generations in half, which keeps every
// mark and raises the rate of false positives.
func (f *spillFilter) setLimit(bytes int) {
	f.limitWords = bytes / 8
	for f.words() > max(f.limitWords, len(f.generations)) {
		for _, g := range f.generations {
			if half := len(g.words) / 2; half > 0 {
				folded := make([]uint64, half)
				for i := range folded {
					folded[i] = g.words[i] | g.words[half+i]
				}
				g.words = folded
			}
		}
	}
}
