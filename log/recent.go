package log

import (
	"sync"

	"ottla/log/segment"
	"ottla/protocol"
)

// recent remembers where some offsets lie, so that readers at the tail and readers that go on where
// they ended need no index search. It has two tables. Appends fill one and reads the other, so that a
// burst of one kind does not wipe out the other.
//
// The tables start with the last two places each, which is enough for a quiet partition. After a
// few misses they become hash tables, which take 3 KiB until the log is idle.
//
// An entry names its segment object, not only its base offset: truncation makes a new object, and what
// a slow reader still adds for the old one is never found.
type recent struct {
	mu    sync.Mutex // never held across I/O
	small *smallTables
	large *[2][recentSize]place
}

type smallTables struct {
	places [2][2]place // the newest first
	misses int
}

const (
	recentBits = 6
	recentSize = 1 << recentBits // places of each large table
	// missesToGrow is more than a consumer causes by seeking once.
	missesToGrow = 4
)

// place is a boundary: the batch that begins (or will begin) with offset begins at position.
type place struct {
	segment  *segment.Segment
	offset   protocol.Offset
	position int64
}

type table int

const (
	appended table = iota
	visited
)

// recentSlot spreads offsets that differ by a constant, as those of equal batches do.
func recentSlot(o protocol.Offset) int {
	return int(uint64(o) * 0x9e3779b97f4a7c15 >> (64 - recentBits))
}

func (r *recent) add(t table, s *segment.Segment, o protocol.Offset, position int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.large != nil {
		r.large[t][recentSlot(o)] = place{s, o, position}
		return
	}
	if r.small == nil {
		r.small = new(smallTables)
	}
	r.small.places[t] = [2]place{{s, o, position}, r.small.places[t][0]}
}

// find is the position of offset o in s.
func (r *recent) find(s *segment.Segment, o protocol.Offset) (int64, bool) {
	if o == s.Base() {
		return 0, true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var candidates [2][2]place
	switch {
	case r.large != nil:
		candidates[0] = [2]place{r.large[appended][recentSlot(o)], r.large[visited][recentSlot(o)]}
	case r.small != nil:
		candidates = r.small.places
	}
	for _, places := range candidates {
		for _, p := range places {
			if p.segment == s && p.offset == o {
				return p.position, true
			}
		}
	}
	if r.small != nil {
		if r.small.misses++; r.small.misses >= missesToGrow {
			r.grow()
		}
	}
	return 0, false
}

// grow moves the places to large tables. The caller holds mu.
func (r *recent) grow() {
	r.large = new([2][recentSize]place)
	for t, places := range r.small.places {
		for _, p := range places {
			if p.segment != nil {
				r.large[t][recentSlot(p.offset)] = p
			}
		}
	}
	r.small = nil
}

// drop frees the tables, because their segments are going or the log has long been idle.
func (r *recent) drop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.small, r.large = nil, nil
}
