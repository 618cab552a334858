package forward

import (
	"cmp"
	"slices"

	"ottla/protocol"
)

// ledger tells the offsets that the source gave to forwards from those of other producers. A fetch may show an
// offset before the forward's response does, so an offset is judged only once no unanswered forward can have it.
//
//	foreignEnd <= judged <= floors[0] <= floors[1] ... <= end
type ledger struct {
	foreignEnd protocol.Offset
	judged     protocol.Offset
	floors     []protocol.Offset // for each unanswered forward, the lowest offset that it can get
	end        protocol.Offset   // the source's highest known end
	own        []span            // the forwards that are not judged yet, in order
}

// span is the offsets [from, to).
type span struct{ from, to protocol.Offset }

func newLedger() ledger {
	return ledger{foreignEnd: protocol.NoOffset, judged: protocol.NoOffset, end: protocol.NoOffset}
}

// begin notes a forward before it is sent, and returns its floor for finish.
func (l *ledger) begin() protocol.Offset {
	l.floors = append(l.floors, l.end)
	return l.end
}

// finish notes the offsets that a forward got, which may be none.
func (l *ledger) finish(floor protocol.Offset, got span) {
	i, _ := slices.BinarySearch(l.floors, floor)
	l.floors = slices.Delete(l.floors, i, i+1)
	if got.from < got.to {
		i, _ = slices.BinarySearchFunc(l.own, got, func(a, b span) int { return cmp.Compare(a.from, b.from) })
		l.own = slices.Insert(l.own, i, got)
	}
	l.observe(got.to)
}

// observe notes that the source has reached end.
func (l *ledger) observe(end protocol.Offset) {
	l.end = max(l.end, end)
	limit := l.end
	if len(l.floors) > 0 {
		limit = l.floors[0]
	}
	for ; len(l.own) > 0 && l.own[0].from < limit; l.own = l.own[1:] {
		l.foreignUpTo(l.own[0].from)
		l.judged = max(l.judged, l.own[0].to)
	}
	l.foreignUpTo(limit)
}

func (l *ledger) foreignUpTo(end protocol.Offset) {
	if end > l.judged {
		l.foreignEnd, l.judged = end, end
	}
}
