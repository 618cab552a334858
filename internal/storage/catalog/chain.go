package catalog

// This file chooses the objects that a partition's entry should list. It does no I/O.

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"ottla/internal/storage/object"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// piece is an object that may become part of the chain, or the end of a log.
type piece struct {
	object.Range
	epochs  []checkpoint.Epoch // as far as they are known
	listed  bool               // by the entry
	missing bool               // from the store
	// compacted says that an older object must not stand in for this one. It could have a value whose
	// tombstone a later object has lost.
	compacted bool
}

// knownPiece returns a piece whose footer has not been read.
func knownPiece(r object.Range) *piece {
	p := &piece{Range: r}
	if r.LastEpoch >= 0 {
		p.epochs = []checkpoint.Epoch{{Epoch: r.LastEpoch, Start: r.Next - 1}}
	}
	return p
}

// epochBefore returns the leader epoch of the record before an offset, or -1.
func (p *piece) epochBefore(next protocol.Offset) protocol.LeaderEpoch {
	if i := sort.Search(len(p.epochs), func(i int) bool { return p.epochs[i].Start >= next }); i > 0 {
		return p.epochs[i-1].Epoch
	}
	return protocol.NoLeaderEpoch
}

// diverges reports whether two pieces are of different histories. Logs that have the same leader epoch at
// an offset are equal up to there, so one comparison is enough.
func diverges(a, b *piece) bool {
	if a.Next > b.Next {
		a, b = b, a
	}
	if a.LastEpoch < 0 || len(b.epochs) == 0 {
		return false
	}
	if epoch := b.epochBefore(a.Next); epoch >= 0 {
		return epoch != a.LastEpoch
	}
	return b.epochs[0].Epoch < a.LastEpoch
}

// newestFirst puts a replacement before its sources, and a leader's objects before its predecessor's.
func newestFirst(a, b *piece) int {
	return cmp.Or(cmp.Compare(b.ID.Generation, a.ID.Generation), cmp.Compare(b.ID.Claim, a.ID.Claim),
		cmp.Compare(b.ID.Sequence, a.ID.Sequence), cmp.Compare(b.Base, a.Base))
}

// chain is pieces that do not overlap, in ascending order.
type chain []*piece

// search returns the index of the first piece that ends above an offset.
func (c chain) search(o protocol.Offset) int {
	return sort.Search(len(c), func(i int) bool { return c[i].Next > o })
}

func (c chain) has(p *piece) bool {
	i := c.search(p.Next - 1)
	return i < len(c) && c[i] == p
}

// covers reports whether the chain has a piece for each offset from base up to next.
func (c chain) covers(base, next protocol.Offset) bool {
	for i := c.search(base); i < len(c) && base < next && c[i].Base <= base; i++ {
		base = c[i].Next
	}
	return base >= next
}

// with returns the chain with p, unless that overlaps a piece or diverges from its neighbours.
func (c chain) with(p *piece) chain {
	i := c.search(p.Base)
	if i < len(c) && c[i].Base < p.Next {
		return c
	}
	if !p.listed && (i > 0 && diverges(c[i-1], p) || i < len(c) && diverges(p, c[i])) {
		return c
	}
	return slices.Insert(c, i, p)
}

// choice is what an entry should become.
type choice struct {
	start, cleaned protocol.Offset
	ranges         []object.Range
	redundant      []object.Range // unlisted from then on, and the only copy of nothing
}

// choose returns the best chain of the entry's history. pieces has each object of the entry, of the copies and
// of the store once.
func choose(e *Entry, pieces []*piece, ev *Evidence) choice {
	pieces = slices.DeleteFunc(pieces, func(p *piece) bool { return p.Next <= e.Start })
	slices.SortFunc(pieces, newestFirst)
	pieces = withoutForeign(e, pieces, ev.MaxEpoch)
	pieces = withoutDiverging(e, pieces, ev.Logs)

	result := choice{start: e.Start}
	for _, other := range ev.Copies {
		result.start = max(result.start, other.Start)
	}
	for _, l := range ev.Logs {
		result.start = max(result.start, l.DeletedBelow)
	}
	c := link(pieces, result.start, ev.cleaned(e))
	if len(c) > 0 && ev.uploadsAgain(e, c[len(c)-1]) {
		return choice{start: e.Start, ranges: e.Ranges}
	}
	result.start = max(result.start, expiredBelow(c))
	c = withGaps(c[c.search(result.start):], result.start, e)

	end, whole := result.start, true
	for _, p := range c {
		result.ranges = append(result.ranges, p.Range)
		end, whole = p.Next, whole && !p.missing
	}
	result.cleaned = min(ev.cleaned(e), end)
	for _, p := range pieces {
		superseded := whole && result.start < p.Next && p.Next <= end && !diverges(p, c[c.search(p.Next-1)])
		if !p.missing && !c.has(p) && (superseded || p.Next <= result.start) {
			result.redundant = append(result.redundant, p.Range)
		}
	}
	return result
}

// withoutForeign removes the objects of a cluster that was restored from this one and has uploaded records of its
// own, for which its compaction may have removed ours. An object that only merges listed ones stays.
func withoutForeign(e *Entry, pieces []*piece, maxEpoch protocol.LeaderEpoch) []*piece {
	foreign := map[int32]bool{}
	for _, p := range pieces {
		if !p.listed && p.LastEpoch > maxEpoch {
			foreign[p.ID.Generation] = true
		}
	}
	return slices.DeleteFunc(pieces, func(p *piece) bool {
		if p.listed || !foreign[p.ID.Generation] {
			return false
		}
		var size int64
		for _, r := range e.Ranges[endingBy(e.Ranges, p.Base):endingBy(e.Ranges, p.Next)] {
			size += r.DataSize
		}
		return p.LastEpoch > maxEpoch || p.Next > e.End || size != p.DataSize
	})
}

// withoutDiverging removes the unlisted pieces that diverge from the entry, or from a log that must not give
// way to them: one that serves clients, or that continues the entry and has a later leader epoch than any piece.
func withoutDiverging(e *Entry, pieces []*piece, logs []Log) []*piece {
	end := knownPiece(object.Range{Next: e.End, LastEpoch: e.LastEpoch})
	latest := protocol.NoLeaderEpoch
	pieces = slices.DeleteFunc(pieces, func(p *piece) bool {
		if p.listed {
			return false
		}
		n := endingBy(e.Ranges, p.Next)
		if diverges(p, end) || n > 0 && diverges(knownPiece(e.Ranges[n-1]), p) {
			return true
		}
		latest = max(latest, p.LastEpoch)
		return false
	})
	for _, l := range logs {
		if last := l.last(); l.Serving || last.LastEpoch > latest && !diverges(last, end) {
			pieces = slices.DeleteFunc(pieces, func(p *piece) bool {
				return !p.listed && (diverges(p, last) || l.Serving && p.Next > l.End)
			})
		}
	}
	return pieces
}

// link takes the newest piece for each offset from start on, but leaves no gap where the entry has an object.
// pieces are sorted by newestFirst.
func link(pieces []*piece, start, cleaned protocol.Offset) chain {
	pieces = slices.DeleteFunc(slices.Clone(pieces), func(p *piece) bool { return p.Next <= start })
	for {
		var c chain
		for _, p := range pieces {
			if !p.missing || p.compacted {
				c = c.with(p)
			}
		}
		i := slices.IndexFunc(pieces, func(p *piece) bool {
			return p.listed && !p.missing && !c.covers(max(p.Base, start), p.Next)
		})
		if i < 0 {
			return c.completed(pieces, cleaned)
		}
		kept := pieces[i]
		pieces = slices.DeleteFunc(pieces, func(p *piece) bool {
			return !p.listed && p.Base < kept.Next && kept.Base < p.Next
		})
	}
}

// completed lets an older upload that reaches further replace the chain's last pieces. It then fills gaps with
// the missing pieces, whose keys tell the operator what to put back.
func (c chain) completed(pieces []*piece, cleaned protocol.Offset) chain {
	for _, p := range pieces {
		i := c.search(p.Base)
		if p.missing || i == len(c) || c[i].Base != p.Base || p.Base < cleaned {
			continue
		}
		if last := c[len(c)-1]; p.Next > last.Next && !diverges(last, p) {
			c = append(c[:i], p)
		}
	}
	for _, p := range pieces {
		if p.missing {
			c = c.with(p)
		}
	}
	return c
}

// expiredBelow returns the offset below which the store has no object because retention or DeleteRecords had
// dropped them. A footer's epochs usually begin at the log start offset, but may begin later, so this excuses only
// what is missing anyway.
func expiredBelow(c chain) (expired protocol.Offset) {
	first := slices.IndexFunc(c, func(p *piece) bool { return !p.missing })
	if first < 0 {
		return 0
	}
	for _, p := range c[first:] {
		if !p.listed && !p.missing && len(p.epochs) > 0 {
			expired = max(expired, p.epochs[0].Start)
		}
	}
	return min(expired, c[first].Base)
}

// withGaps returns the chain with a missing piece for each gap, from start up to the entry's end at least.
func withGaps(c chain, start protocol.Offset, e *Entry) (full chain) {
	for _, p := range c {
		if start < p.Base {
			gap := object.Lost(start, p.Base, p.epochBefore(p.Base), p.NewestMs())
			full = append(full, &piece{Range: gap, missing: true})
		}
		full, start = append(full, p), p.Next
	}
	if start < e.End {
		full = append(full, &piece{Range: object.Lost(start, e.End, e.LastEpoch, time.Now().UnixMilli()), missing: true})
	}
	return full
}
