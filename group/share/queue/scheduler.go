package queue

import (
	"maps"
	"slices"

	"ottla/protocol"
)

// budgetCheckMs is how often a partition that holds a part of the budget adjusts it.
const budgetCheckMs = 1000

// record is an Entry with the group's settings applied.
type record struct {
	offset   protocol.Offset
	due      int64 // the end of the delay or backoff
	expiry   int64
	rank     int64
	size     int32
	priority uint8
}

// class says which of the scheduler's sets a node is in.
type class uint8

const (
	unplaced class = iota
	ready          // deliverable for the first time
	timed          // waits for its due time
	follower       // behind an earlier record of its key
	retry          // deliverable again
	backoff        // waits for the end of its backoff
	busy           // locked, being stored, or failed
)

// node is a record in memory. An unfinished record below scheduler.scanned that has no node, and is
// not Archiving, is cold or resting: a page, a parked key or a round remembers to find it in the log again.
type node struct {
	record
	key        *key  // nil if the record is unordered
	prev, next *node // of the same key
	pos        [slots]int32
	class      class
	yields     bool // as a retry, it lets one first delivery be leased before it
	woken      bool // as a retry, it is in resting.woken and not in turns
	turn       turn
}

// scheduler decides which records are delivered next, for a group with queue features. All of its
// contents derive from the log and the machine's spans.
type scheduler struct {
	m     *Machine
	limit int // entries; the sets below get fixed fractions of it
	nodes map[protocol.Offset]*node

	ready, timed pool
	// Records that have been delivered are pinned: pinnedLimit bounds them, by sending some to rest
	// or else by holding back first deliveries.
	retries, backoffs heap
	busy              int
	expiries          heap

	turns    heap  // the retries again, in the order of their next leases
	sequence int64 // of the latest turn

	keys    keyTable
	cold    coldPages
	resting resting
	scanner

	// catchUpTo is the log end when a member last asked in vain. With priority, nothing is picked
	// until the scanner has reached it, because an urgent record may be the last in the log.
	catchUpTo     protocol.Offset
	budgetCheckAt int64
}

func newScheduler(m *Machine) *scheduler {
	s := &scheduler{
		m:             m,
		nodes:         map[protocol.Offset]*node{},
		ready:         newPool(byRank),
		timed:         newPool(byDue),
		retries:       heap{slot: bestSlot, order: byRank},
		turns:         heap{slot: worstSlot, order: byTurn},
		backoffs:      heap{slot: bestSlot, order: byDue},
		expiries:      heap{slot: expirySlot, order: byExpiry},
		keys:          keyTable{byHash: map[uint64]*key{}, followers: heap{slot: worstSlot, order: byOffset, reversed: true}},
		cold:          coldPages{bits: m.grant.budget.pageBits},
		resting:       resting{woken: heap{slot: worstSlot, order: byTurn}},
		scanner:       scanner{scanned: m.start},
		catchUpTo:     protocol.NoOffset,
		budgetCheckAt: Never,
	}
	s.setLimit(m.grant.adjust(false))
	s.inheritResting()
	return s
}

func (s *scheduler) followerLimit() int {
	if !s.m.settings.delays() {
		return s.limit/8 + s.timed.limit
	}
	return max(1, s.limit/8)
}

func (s *scheduler) searchLimit() int { return max(1, s.limit/16) }
func (s *scheduler) pinnedLimit() int { return max(s.limit/4, 2*s.m.settings.MaxLocks) }

// pinned leaves out the leases, which have a limit of their own.
func (s *scheduler) pinned() int {
	return s.retries.len() + s.backoffs.len() + max(0, s.busy-s.m.spans.leased) + s.m.spans.archiving
}

// adjustLimit takes or returns a part of the budget, given that some entries are about to arrive.
func (s *scheduler) adjustLimit(arriving int) {
	needed := len(s.cold.pages) > 0 || len(s.nodes)+arriving >= s.m.grant.budget.minEntries/8
	s.setLimit(s.m.grant.adjust(needed))
	if s.budgetCheckAt = Never; needed {
		s.budgetCheckAt = s.m.now + budgetCheckMs
	}
}

func (s *scheduler) setLimit(limit int) {
	shrunk := limit < s.limit*3/4
	s.limit, s.ready.limit, s.timed.limit = limit, max(2, limit*3/16), max(2, limit*3/8)
	s.keys.spilled.setLimit(limit * s.m.grant.budget.filterBytesPerEntry)
	s.trim()
	if shrunk { // maps and slices do not give memory back by themselves
		s.nodes, s.keys.byHash = maps.Collect(maps.All(s.nodes)), maps.Collect(maps.All(s.keys.byHash))
		for _, h := range []*heap{
			&s.ready.best, &s.ready.worst, &s.timed.best, &s.timed.worst,
			&s.retries, &s.turns, &s.backoffs, &s.expiries, &s.keys.followers, &s.resting.woken,
		} {
			h.items = append([]item(nil), h.items...)
		}
	}
}

// place puts n into the set that its key, its span and the time call for.
func (s *scheduler) place(n *node) {
	s.unplace(n)
	m := s.m
	sp := m.spans.at(n.offset)
	if sp != nil && sp.idle() && m.settings.Backoff != BackoffOff {
		n.due = max(n.due, sp.untilMs)
	}
	if n.expiry != Never && sp.idle() {
		s.expiries.push(n)
	}
	switch {
	case n.prev != nil:
		n.class = follower
		s.keys.followers.push(n)
	case !sp.idle():
		n.class = busy
		s.busy++
		if n.key == nil && sp.failed() && !sp.pending { // there is no key to block
			m.giveUp(m.spans.cut(n.offset, n.offset))
		}
	case sp.fresh() && n.due > m.now:
		n.class = timed
		s.timed.push(n)
	case sp.fresh():
		n.class = ready
		s.ready.push(n)
	case n.due > m.now:
		n.class = backoff
		s.backoffs.push(n)
	default:
		n.class = retry
		if n.turn.sequence == 0 {
			n.turn, n.yields = s.nextTurn(n.rank), sp.woken || sp.count > 1
		}
		n.woken = sp.woken && s.resting.woken.len() < s.wokenLimit()*3/2 // a search may wake a record too
		s.retries.push(n)
		s.turnsOf(n).push(n)
	}
}

func (s *scheduler) unplace(n *node) {
	switch n.class {
	case ready:
		s.ready.remove(n)
	case timed:
		s.timed.remove(n)
	case follower:
		s.keys.followers.remove(n)
	case retry:
		s.retries.remove(n)
		s.turnsOf(n).remove(n)
	case backoff:
		s.backoffs.remove(n)
	case busy:
		s.busy--
	}
	s.expiries.remove(n)
	n.class = unplaced
}

// add makes a node for r, as the last record of k if k is not nil.
func (s *scheduler) add(r *record, k *key) {
	n := &node{record: *r}
	s.nodes[n.offset] = n
	if k != nil {
		s.keys.link(k, n)
	}
	s.place(n)
	s.trim()
}

// drop takes n out of memory and leaves the rest of its key as it is.
func (s *scheduler) drop(n *node) {
	s.unplace(n)
	delete(s.nodes, n.offset)
	if n.key != nil {
		n.key.unlink(n)
	}
}

// remove drops a record that will not be delivered again, and lets the next one of its key go ahead.
func (s *scheduler) remove(n *node) {
	k, wasHead := n.key, n.prev == nil
	s.drop(n)
	if k == nil {
		return
	}
	if wasHead && k.head != nil {
		s.place(k.head)
	}
	s.review(k)
}

// forget removes the nodes of a range. The highest goes first, so that no record of the range becomes
// the head of its key.
func (s *scheduler) forget(first, last protocol.Offset) {
	if last = min(last, s.scanned-1); int64(last-first) < int64(2*len(s.nodes)) {
		for o := last; o >= first; o-- {
			if n := s.nodes[o]; n != nil {
				s.remove(n)
			}
		}
	} else {
		var offsets []protocol.Offset
		for o := range s.nodes {
			if first <= o && o <= last {
				offsets = append(offsets, o)
			}
		}
		slices.Sort(offsets)
		for _, o := range slices.Backward(offsets) {
			s.remove(s.nodes[o])
		}
	}
	s.trim()
}

// returned places the records of a range whose spans have changed.
func (s *scheduler) returned(first, last protocol.Offset) {
	for o := first; o <= last; o++ {
		if n := s.nodes[o]; n != nil {
			s.place(n)
		}
	}
	s.trim()
}

// trim evicts the worst records of the sets that are over their limit.
func (s *scheduler) trim() {
	for _, p := range [...]*pool{&s.ready, &s.timed} {
		for p.len() > p.limit {
			n := p.last()
			s.cold.add(&n.record, s.m.now)
			if n.key != nil {
				s.spill(n.key)
			} else {
				s.drop(n)
			}
		}
	}
	for s.keys.followers.len() > s.followerLimit() {
		n := s.keys.followers.top() // the highest offset, and so the last of its key
		s.drop(n)
		s.park(n.key, n.offset)
	}
}

func (s *scheduler) tick() {
	m := s.m
	for n := s.expiries.top(); n != nil && n.expiry <= m.latest; n = s.expiries.top() {
		s.remove(n)
		if !m.expire(n.offset) {
			s.cold.addExpired(&n.record)
		}
	}
	for _, h := range [...]*heap{&s.timed.best, &s.backoffs} {
		for n := h.top(); n != nil && n.due <= m.now; n = h.top() {
			s.place(n)
		}
	}
	s.trim()
	s.restRetries()
	if m.now >= s.budgetCheckAt {
		s.adjustLimit(0)
	}
}

func (s *scheduler) deadline() int64 {
	at := min(s.budgetCheckAt, s.scanDeadline())
	for _, h := range [...]*heap{&s.timed.best, &s.backoffs} {
		if n := h.top(); n != nil {
			at = min(at, n.due)
		}
	}
	if n := s.expiries.top(); n != nil {
		if n.expiry <= s.m.latest {
			return s.m.now
		}
		at = min(at, n.expiry)
	}
	return at
}
