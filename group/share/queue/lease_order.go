package queue

// This file lets retries take turns, or a record that always fails at once would be all that a single worker gets.
// Leases always follow the turns. Members get the lowest offset of the best rank, unless Settings.takesTurns.

import "math"

// unranked is the rank of a turn that ignores priority.
const unranked = math.MinInt64

// turn is a record's place among the retries that wait for a lease.
type turn struct {
	rank     int64
	sequence int64 // breaks ties; 0 until the record is leased or becomes a retry
}

func (s *scheduler) nextTurn(rank int64) turn {
	s.sequence++
	if s.m.settings.takesTurns() {
		rank = unranked
	}
	return turn{rank, s.sequence}
}

func (s *scheduler) turnsOf(n *node) *heap {
	if n.woken {
		return &s.resting.woken
	}
	return &s.turns
}

// nextRetry returns the retry whose turn it is, or nil.
func (s *scheduler) nextRetry() *node {
	if n := s.resting.woken.top(); n != nil {
		return n
	}
	return s.turns.top()
}

// leaseCandidate is candidate for a lease.
func (s *scheduler) leaseCandidate(coldRank int64) *node {
	if !s.mayPick() {
		return nil
	}
	again, fresh := s.nextRetry(), s.ready.best.top()
	if s.pinned() >= s.pinnedLimit() {
		return again
	}
	if again != nil && again.turn.rank <= coldRank && (fresh == nil || again.goesBefore(fresh)) {
		return again
	}
	if fresh != nil && fresh.rank <= coldRank {
		return fresh
	}
	return nil
}

// goesBefore reports whether the retry n is leased before a record that has never been delivered.
func (n *node) goesBefore(fresh *node) bool {
	if n.ties(fresh) {
		return !n.yields
	}
	return n.turn.rank < fresh.rank
}

func (n *node) ties(fresh *node) bool { return n.turn.rank == unranked || n.turn.rank == fresh.rank }

// takeTurn sends n, which is about to get delivery number count, behind the other retries.
func (s *scheduler) takeTurn(n *node, count int16, keyRuns bool) {
	if passed := s.nextRetry(); n.class == ready && passed != nil && passed.ties(n) {
		passed.yields = false
	}
	// As in SQS, the first retry goes before newer messages, except in a FIFO queue.
	n.turn, n.yields = s.nextTurn(n.rank), keyRuns || count > 1
	switch {
	case n.turn.rank == unranked: // it may be less urgent than the next first delivery
		n.yields = n.yields || s.m.settings.Priority
	case n.yields: // with aging, the oldest record would otherwise have the best rank for ever
		n.turn.rank = max(n.rank, s.m.settings.rank(&Entry{Priority: n.priority}, s.m.now))
	}
}
