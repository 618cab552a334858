package queue

// This file chooses the next record to lease. Members get the lowest offset of the best rank. Leases take turns
// within that rank, or a record that always fails at once would be all that a single worker gets.

// turn is a record's place among the retries that wait for a lease.
type turn struct {
	rank     int64
	sequence int64 // breaks ties; 0 until the record is leased or becomes a retry
}

func (s *scheduler) nextTurn(rank int64) turn {
	s.sequence++
	return turn{rank, s.sequence}
}

// leaseCandidate is candidate for a lease.
func (s *scheduler) leaseCandidate(coldRank int64) *node {
	if !s.mayPick() {
		return nil
	}
	again, fresh := s.turns.top(), s.ready.best.top()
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
	return n.turn.rank < fresh.rank || n.turn.rank == fresh.rank && !n.yields
}

// takeTurn sends n, which is about to be leased for delivery number count, behind the other retries.
func (s *scheduler) takeTurn(n *node, count int16, keyRuns bool) {
	if passed := s.turns.top(); n.class == ready && passed != nil && passed.turn.rank == n.rank {
		passed.yields = false
	}
	// As in SQS, the first retry goes before newer messages, except in a FIFO queue.
	n.turn, n.yields = s.nextTurn(n.rank), keyRuns || count > 1
	if n.yields { // with aging, the oldest record would otherwise have the best rank for ever
		n.turn.rank = max(n.rank, s.m.settings.rank(&Entry{Priority: n.priority}, s.m.now))
	}
}
