package catalog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/object"
	"ottla/protocol"
)

// history drives a shard with a leader whose requests are delayed and repeated. Its model is the
// leader's view: a plain list of objects, which only the first timely delivery of a request changes.
type history struct {
	*shard
	rand *rand.Rand

	epoch      protocol.LeaderEpoch
	own        Entry // the leader's copy, by Entry.Apply
	sequence   int64
	start, end protocol.Offset
	listed     []object.Range

	sent    []Request                  // may arrive again
	unlists map[string]protocol.Offset // for each object that was dropped, the end of the log by then
	dropped map[string]time.Time
}

func (h *history) reclaim() {
	h.epoch += protocol.LeaderEpoch(h.rand.IntN(2))
	h.own, h.sequence = h.claim(h.epoch), 0
}

// fresh uploads objects for the offsets from base up to next.
func (h *history) fresh(base, next protocol.Offset) (ranges []object.Range) {
	for base < next {
		r := objects(h.own.Claim, h.sequence, base, 1)[0]
		r.Next = min(next, base+1+protocol.Offset(h.rand.IntN(30)))
		ranges, base, h.sequence = append(ranges, r), r.Next, h.sequence+1
	}
	h.put(ranges...)
	return ranges
}

// commit sends a request after which the catalog must list the objects of want that end above start.
func (h *history) commit(r Request, start, end protocol.Offset, want []object.Range) {
	r.Claim, r.Floor = h.own.Claim, h.sequence
	if h.rand.IntN(4) == 0 {
		h.settle() // an upload may take any time
	}
	if h.rand.IntN(8) == 0 { // delayed, so the leader gives up
		h.sent = append(h.sent, r)
		h.reclaim()
		return
	}
	h.do(r)
	var err error
	h.own, err = h.own.Apply(r)
	must(h.t, err)
	h.sent = append(h.sent, r)
	h.become(start, end, slices.DeleteFunc(slices.Clone(want), func(o object.Range) bool { return o.Next <= start }))
}

func (h *history) become(start, end protocol.Offset, listed []object.Range) {
	for _, o := range h.listed {
		if !slices.Contains(listed, o) {
			h.unlists[nameOf(o)], h.dropped[nameOf(o)] = h.shard.end, time.Now()
		}
	}
	h.start, h.end, h.listed = start, end, listed
}

func (h *history) step() {
	switch n := h.rand.IntN(20); {
	case n < 6:
		next := h.end + 1 + protocol.Offset(h.rand.IntN(40))
		added := h.fresh(h.end, next)
		h.commit(Request{Op: Add, Ranges: added}, h.start, next, slices.Concat(h.listed, added))
	case n < 9 && len(h.listed) > 0:
		h.replace()
	case n < 11:
		to := h.start + protocol.Offset(h.rand.IntN(40))
		h.commit(Request{Op: Trim, Offset: to}, to, max(h.end, to), h.listed)
	case n == 11:
		h.reclaim()
		if from := h.start + protocol.Offset(h.rand.IntN(3)); h.rand.IntN(3) == 0 {
			h.commit(Request{Op: Reset, Offset: from, InitialEnd: from + 50}, from, from, nil)
		}
	case n < 15 && len(h.sent) > 0:
		r := h.sent[max(0, len(h.sent)-1-h.rand.IntN(6))]
		if _, err := h.try(r); err == nil && r.Op != Trim {
			h.t.Fatalf("a late request succeeded: %+v", r)
		}
	case n == 15:
		h.compact(func() bool { return h.rand.IntN(3) > 0 })
		h.reload()
	case n == 16:
		h.journaled = max(h.journaled, h.shard.end-protocol.Offset(h.rand.IntN(5)))
	case n == 17 && h.rand.IntN(4) == 0:
		h.setTiered(false)
		h.pass(0)
		h.become(0, 0, nil)
		h.setTiered(true)
		h.reclaim()
	default:
		h.pass(time.Duration(h.rand.IntN(15)) * time.Minute)
	}
}

func (h *history) replace() {
	from := h.rand.IntN(len(h.listed))
	to := min(len(h.listed), from+1+h.rand.IntN(3))
	base := h.listed[from].Base
	if h.rand.IntN(2) == 0 {
		base = max(base, h.start)
	}
	r := Request{Op: Replace, Ranges: h.fresh(base, h.listed[to-1].Next), Offset: h.listed[to-1].Next}
	for _, o := range h.listed[from:to] {
		r.Old = append(r.Old, o.ID)
	}
	h.commit(r, h.start, h.end, slices.Concat(h.listed[:from], r.Ranges, h.listed[to:]))
}

func (s *shard) setTiered(on bool) {
	s.image.offset++
	s.image.tiered[orders.ID] = on
}

func (h *history) check() {
	e := h.entry()
	if !equalEntries(e, h.own) || e.Start != h.start || e.End != h.end || !slices.Equal(e.Ranges, h.listed) {
		h.t.Fatalf("the catalog has %+v\nthe leader has %+v\nwant %d to %d: %+v", e, h.own, h.start, h.end, h.listed)
	}
	for _, o := range h.listed {
		if h.bucket.Bytes(nameOf(o)) == nil {
			h.t.Fatalf("the listed object %s was deleted", nameOf(o))
		}
	}
	for name, at := range h.unlists {
		if h.bucket.Bytes(name) != nil {
			continue
		}
		if at > h.journaled || time.Since(h.dropped[name]) < testDelay {
			h.t.Fatalf("%s, dropped by offset %d, was deleted after %v with the journal at %d",
				name, at, time.Since(h.dropped[name]), h.journaled)
		}
		delete(h.unlists, name)
	}
}

func TestRandomHistoriesLoseAndLeakNoObject(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &history{
					shard: newShard(t), rand: rand.New(rand.NewPCG(seed, 0)),
					unlists: map[string]protocol.Offset{}, dropped: map[string]time.Time{},
				}
				h.journaled = 0
				h.reclaim()
				for range 120 {
					h.step()
					h.check()
				}
				h.journaled = 1 << 60
				h.reclaim()
				h.do(Request{Op: Trim, Claim: h.own.Claim, Offset: 1 << 20}) // beyond every orphan
				last := h.upload(1)
				h.settle()
				h.wantObjects(last...)

				delete(h.image.tiered, orders.ID)
				h.image.offset++
				h.settle()
				h.wantObjects()
				if h.compact(func() bool { return true }); len(h.log) > 0 {
					t.Errorf("%d records remain of a deleted topic", len(h.log))
				}
			})
		})
	}
}
