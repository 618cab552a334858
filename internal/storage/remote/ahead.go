package remote

import (
	"time"

	"ottla/internal/storage/eviction"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

// The read-ahead window counts blocks. It doubles whenever a sequential reader has had to wait, so a slow
// reader keeps a small one.
const firstWindow, maxWindow = 1, 24

// stream is what a block knows about its sequential reader. The window is handed from block to block,
// so the cache keeps nothing for each consumer.
type stream struct {
	window int
	waited bool // a read was pending on this block
	stop   int  // the position at which the latest read ended; 0 before the first
}

// readAhead notes a read of the positions from start up to stop of the pinned block e, and loads the
// blocks that follow if the reader is sequential: it continues an earlier read or reaches the block's end.
// A single lookup in the middle of a block loads nothing more.
func (c *Cache) readAhead(e *entry, ranges []object.Range, at place, limit protocol.Offset, start, stop int) {
	c.mu.Lock()
	defer c.unlock()
	if start > 0 && start == e.stream.stop || stop == len(e.data) {
		e.stream.window = max(e.stream.window, firstWindow)
	}
	if e.stream.waited && e.stream.window > 0 {
		e.stream.window, e.stream.waited = min(2*e.stream.window, maxWindow), false
	}
	e.stream.stop = stop
	a := lookahead{cache: c, now: time.Now(), left: e.stream.window, window: e.stream.window}
	if e.parent != nil {
		a.blocks(e.parent, at.block+1, limit)
	}
	// Empty objects cost no request, but a long run of them must not be walked on every read.
	following := ranges[at.object+1:]
	for i := range following[:min(len(following), 4*maxWindow)] {
		r := &following[i]
		// Footers are loaded one more window ahead, because blocks cannot be requested without them.
		if a.refused || a.left <= -a.window || r.Base >= limit {
			return
		}
		s, left := footerSource(e.partition, r), a.left
		if r.DataSize > 0 && (left > 0 || s.block == footerOnly) {
			if head := a.load(s); head != nil && head.block == footerOnly && head.loaded {
				a.blocks(head, 0, limit)
			}
		}
		a.left = left - int((r.DataSize+object.BlockSize-1)/object.BlockSize)
	}
}

// lookahead is one walk over the blocks in a window, under Cache.mu.
type lookahead struct {
	cache   *Cache
	now     time.Time
	left    int // blocks
	window  int // to hand on
	refused bool
}

// blocks loads the blocks from index first on of the object whose footer is head.
func (a *lookahead) blocks(head *entry, first int, limit protocol.Offset) {
	head.pins++ // or making space could evict it
	for i := first; i < len(head.footer.Blocks) && a.left > 0 && !a.refused; i++ {
		if head.footer.BlockBase(i) >= limit {
			break
		}
		a.load(head.blockSource(i))
		a.left--
	}
	head.pins--
}

// load returns the entry of s, and starts its load if there is none. If that is not allowed, it ends the
// walk and returns nil.
func (a *lookahead) load(s source) *entry {
	c := a.cache
	e := c.entries[s.key()]
	switch {
	case e == nil && !c.mayReadAhead(s.cost(), a.now):
		a.refused = true
		return nil
	case e == nil:
		e = c.add(s)
		e.ahead = true
		c.begin(e, a.now)
	case e.loaded:
		c.keep(e, a.now)
	}
	e.stream.window = max(e.stream.window, a.window)
	return e
}

// mayReadAhead makes space for a load of n bytes, unless that would delay a demanded load or give
// read-ahead more than half of the cache.
func (c *Cache) mayReadAhead(n int64, now time.Time) bool {
	if c.queue.Len() > 0 || c.loads >= maxLoadsAhead || !c.rate.allows(now) || c.ctx.Err() != nil {
		return false
	}
	fits := func() bool { return c.memory.ahead+n <= c.memory.allowed()/2 }
	for e := range eviction.OldestFirst[entry](&c.ahead) {
		if fits() || !e.abandoned(now) {
			break
		}
		c.remove(e)
	}
	return fits() && c.makeSpace(n, now, false)
}
