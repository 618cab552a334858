package shared

import (
	"errors"
	"slices"
	"time"

	"ottla/internal/storage/diskless/pool"
	"ottla/log"
)

const (
	// maxLoads bounds the requests in flight. Read-ahead leaves some of them to demanded loads.
	maxLoads, maxLoadsAhead = 96, 64
	// maxQueued bounds the demanded loads that wait for memory or a request, and also the failed ones.
	maxQueued = 20_000
	// One read has at most windowLoads loads in flight, within the spans' memory divided by windowShare.
	windowLoads, windowShare = 32, 4

	// reserveTime is how long the outcome of a demanded load waits for its reader.
	reserveTime = 5 * time.Second
	// rereadTime is how long a span stays reserved after its first read, for the readers of the rest.
	rereadTime = 100 * time.Millisecond
	// failureTime is how long a failed load is the answer to reads, from the first of them.
	failureTime = 500 * time.Millisecond

	smallObject = 64 << 10 // bytes up to which an object is always loaded whole
	requestCost = 1 << 20  // bytes that are worth downloading to save a GET
	lookBack    = 8        // earlier objects of the same writer that predict whether an object will be popular
)

var errTooBusy = errors.New("too many reads are waiting for the object store")

// want notes that a partition's reader needs e. o may be nil.
func (o *object) want(e extent) {
	if o == nil || o.popular {
		return
	}
	if i := slices.IndexFunc(o.wanted, e.overlaps); i >= 0 {
		o.wanted[i] = o.wanted[i].union(e.interval)
	} else {
		o.wanted = append(o.wanted, e.interval)
	}
	var worth int64
	for _, w := range o.wanted {
		worth += requestCost + 4*w.size()
	}
	o.popular = len(o.wanted) > 1 && worth >= int64(o.spans[0].objectSize)
}

// widen returns what to load for a reader of e: that, or the whole object.
func (c *Cache) widen(e extent) extent {
	whole := extent{e.id, e.objectSize, interval{0, e.objectSize}}
	if whole.size() > c.memory.maxSpans/windowShare {
		return e
	}
	if whole.size() <= max(smallObject, 2*e.size()) {
		return whole
	}
	for id := e.id; e.id.Serial-id.Serial <= lookBack; id.Serial-- {
		if o := c.objects[id]; o != nil && o.popular {
			return whole
		}
	}
	return e
}

// find returns the span that answers for e, or nil.
func (c *Cache) find(e extent, now time.Time) *span {
	for {
		s := c.objects[e.id].find(e.interval)
		if s == nil || s.err == nil || now.Before(s.Reserved) {
			return s
		}
		c.remove(s)
	}
}

// demand has the first batch of a read loaded, and returns why the read cannot have it now.
func (c *Cache) demand(p *piece, now time.Time) error {
	s := c.find(p.extent, now)
	if s == nil {
		if c.queue.Len() >= maxQueued {
			return storageError(errTooBusy)
		}
		c.objects[p.id].want(p.rest())
		s = c.addSpan(c.widen(p.rest()))
		s.moveTo(&c.queue, now)
		c.admit(now)
	}
	if s.err != nil {
		s.ReserveAtMost(now.Add(failureTime))
		return storageError(s.err)
	}
	c.setDemanded(s)
	return &log.PendingError{Ready: s.ready}
}

// readAhead starts the loads that pieces need, as far as no demanded load suffers from it.
func (c *Cache) readAhead(pieces []piece, now time.Time) {
	loads, window := 0, c.memory.maxSpans/windowShare
	for i := 0; i < len(pieces) && loads < windowLoads && window > 0; i++ {
		p := &pieces[i]
		if !p.pointer {
			continue
		}
		s := c.find(p.extent, now)
		if s != nil && p.continues {
			continue
		}
		if s == nil {
			c.objects[p.id].want(p.rest())
			s = c.beginAhead(c.widen(p.rest()), now)
		}
		if s == nil || s.err != nil {
			return
		}
		c.objects[p.id].want(p.rest())
		if window -= s.size(); s.data == nil {
			loads++
		} else {
			s.moveTo(s.List, now)
		}
	}
}

func (c *Cache) beginAhead(e extent, now time.Time) *span {
	outage := c.failure.err != nil && !c.failure.damaged
	if outage || c.queue.Len() > 0 || c.loads >= maxLoadsAhead || c.memory.ahead+e.cost() > c.memory.allowedSpans()/2 ||
		!c.evict(&c.used, e.cost(), now) {
		return nil
	}
	s := c.addSpan(e)
	c.begin(s)
	s.ahead = true
	c.memory.ahead += s.charge
	return s
}

// admit starts demanded loads in the order of their arrival, as far as the limits allow.
func (c *Cache) admit(now time.Time) {
	for c.queue.Len() > 0 && c.loads < maxLoads {
		s := c.queue.Front().Value.(*span)
		if !c.evict(&c.used, s.cost(), now) && !c.evict(&c.unread, s.cost(), now) && c.memory.spans > 0 {
			return
		}
		c.begin(s)
	}
}

// begin reserves the memory of a load, and has unlock start it.
func (c *Cache) begin(s *span) {
	s.Unlist()
	s.charge = s.cost()
	c.memory.spans += s.charge
	c.loads++
	c.deferred = append(c.deferred, func() { c.o.Go(func() { c.load(s) }) })
}

// load is the job that gets one span from the store.
func (c *Cache) load(s *span) {
	buffer := pool.Take(s.size())
	err := c.o.Bucket.Get(c.ctx, Key(s.id), int64(s.from), *buffer)

	c.mu.Lock()
	defer c.unlock()
	now := time.Now()
	c.loads--
	s.data, s.release = *buffer, func() { pool.Free(buffer) }
	if !s.ahead {
		s.Reserved = now.Add(reserveTime)
	}
	switch {
	case c.ctx.Err() != nil:
		c.remove(s)
	case err != nil:
		c.fail(s, err, now)
	default:
		s.moveTo(&c.unread, now)
		c.failure.loaded()
		c.metrics.loads.Inc()
		c.metrics.loadedBytes.Add(float64(s.size()))
	}
	close(s.ready)
	c.admit(now)
}
