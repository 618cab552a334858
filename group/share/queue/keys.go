package queue

import (
	"math"
	"slices"

	"ottla/protocol"
)

const (
	// maxFollowers is how many records wait in memory behind the head of a key before it is parked.
	maxFollowers = 64
	// maxRefill is how many a parked key may load. Only a key that moves does, and with more room,
	// more keys can share one read of the log.
	maxRefill = 4 * maxFollowers
)

// key holds the oldest unfinished records of one key hash. Only the first, the head, can be delivered.
//
// A key is parked while it has further records that are cold. All of those lie in [resume, lastCold].
// The scanner passes over them until the key runs low, and then reads the log from resume.
type key struct {
	hash             uint64
	head, tail       *node
	resume, lastCold protocol.Offset
	// stoppedIn is the pass in which the key was last parked. That pass has left one of its records
	// behind, so it must not load later ones.
	stoppedIn uint64
	nodes     int32
	parked    bool
	listed    bool // is in keyTable.hungry
	searching bool // was spilled, and its head has not been found again
}

// keyTable holds the keys that have nodes or are parked. A key that is not in it has no unfinished
// record below scheduler.scanned, unless it is in spilled.
type keyTable struct {
	byHash    map[uint64]*key
	followers heap
	hungry    []*key // parked keys that may need records
	searching int
	spilled   spillFilter
}

func (t *keyTable) link(k *key, n *node) {
	t.endSearch(k)
	n.key, n.prev = k, k.tail
	if k.tail == nil {
		k.head = n
	} else {
		k.tail.next = n
	}
	k.tail = n
	k.nodes++
}

func (k *key) unlink(n *node) {
	if n.prev == nil {
		k.head = n.next
	} else {
		n.prev.next = n.next
	}
	if n.next == nil {
		k.tail = n.prev
	} else {
		n.next.prev = n.prev
	}
	n.prev, n.next = nil, nil
	k.nodes--
}

func (t *keyTable) endSearch(k *key) {
	if k.searching {
		k.searching = false
		t.searching--
	}
}

// depth returns how many followers k may have.
func (s *scheduler) depth(k *key) int32 {
	most := maxFollowers
	if k.parked {
		most = maxRefill
	}
	return int32(min(most, max(1, s.followerLimit()/max(1, len(s.keys.byHash)))))
}

// hasRoom reports whether k may load another record.
func (s *scheduler) hasRoom(k *key) bool {
	return k.nodes == 0 || k.nodes <= s.depth(k) && s.keys.followers.len() < s.followerLimit()
}

// isHungry reports whether the log should be read for k.
func (s *scheduler) isHungry(k *key) bool {
	return k.parked && k.nodes <= max(1, s.depth(k)/4) && s.hasRoom(k)
}

// park leaves the record of k at o cold, and with it all later ones.
func (s *scheduler) park(k *key, o protocol.Offset) {
	if !k.parked {
		k.parked, k.lastCold = true, o
	}
	k.resume, k.stoppedIn = o, s.pass
}

// advance records that k has no cold record below o.
func (s *scheduler) advance(k *key, o protocol.Offset) {
	k.resume, k.parked = o, o <= k.lastCold
}

// continues reports whether the current scan finds the cold records of k in order: it has not begun
// after one of them, nor left one behind.
func (s *scheduler) continues(k *key) bool {
	return k != nil && k.parked && k.stoppedIn != s.pass && k.resume >= s.current.From
}

// review deletes a key that has no records left, and lists one that needs more.
func (s *scheduler) review(k *key) {
	switch {
	case k.nodes == 0 && !k.parked:
		s.keys.endSearch(k)
		delete(s.keys.byHash, k.hash)
	case s.isHungry(k):
		s.keys.list(k)
	}
}

func (t *keyTable) list(k *key) {
	if !k.listed {
		k.listed, t.hungry = true, append(t.hungry, k)
	}
}

// spill takes a key out of memory. The caller has entered its head in a page, which brings it back.
func (s *scheduler) spill(k *key) {
	last := k.tail.offset
	if k.parked {
		last = k.lastCold
	}
	s.keys.spilled.add(k.hash, last > k.head.offset, k.head.offset, last)
	for k.tail != nil {
		s.drop(k.tail)
	}
	k.parked = false
	delete(s.keys.byHash, k.hash)
}

// search starts to look for the head of a key that may have been spilled and has a record at o. To
// the scanner it is a parked key without nodes. search returns false if too many are under way.
func (s *scheduler) search(hash uint64, o protocol.Offset) bool {
	if s.keys.searching >= s.searchLimit() {
		return false
	}
	first, last := s.keys.spilled.extent(hash, o)
	k := &key{hash: hash, searching: true}
	s.keys.byHash[hash] = k
	s.keys.searching++
	s.park(k, last)
	k.resume = first
	s.review(k)
	return true
}

// sortOutHungry drops the keys from the hungry list that need no records, and returns how many of the
// rest have none.
func (s *scheduler) sortOutHungry() (empty int) {
	s.keys.hungry = slices.DeleteFunc(s.keys.hungry, func(k *key) bool {
		if k.parked {
			s.advance(k, s.m.nextUnfinished(k.resume))
			if !k.parked {
				s.review(k)
			}
		}
		k.listed = s.isHungry(k)
		if k.listed && k.nodes == 0 {
			empty++
		}
		return !k.listed
	})
	return empty
}

// nextResume returns the lowest resume offset at or above from among the hungry keys of one kind, or
// else the lowest of all. Reading thus sweeps through the log, and serves all keys on its way.
func (s *scheduler) nextResume(searching bool, from protocol.Offset) (protocol.Offset, bool) {
	const none = protocol.Offset(math.MaxInt64)
	ahead, lowest := none, none
	for _, k := range s.keys.hungry {
		if k.searching == searching {
			if lowest = min(lowest, k.resume); k.resume >= from {
				ahead = min(ahead, k.resume)
			}
		}
	}
	if ahead != none {
		return ahead, true
	}
	return lowest, lowest != none
}

// recheck is called when offsets have been finished without their keys being seen. If one of them was
// the head of a spilled key, nothing would bring that key back, so its pages are read again.
func (s *scheduler) recheck(first, last protocol.Offset) {
	if first >= s.scanned {
		return
	}
	if p := s.cold.find(last + 1); p != nil && p.first <= last { // its counts include finished records
		s.cold.reread(last+1, p.last)
	}
	for _, g := range s.keys.spilled.generations {
		if g.several && g.first <= last && g.last >= first {
			s.cold.reread(max(first, s.m.start), g.last)
		}
	}
}
