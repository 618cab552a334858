package shared

import (
	"container/list"
	"slices"
	"time"

	"ottla/internal/storage/diskless/pool"
	"ottla/internal/storage/eviction"
	"ottla/log/batch"
)

// interval is the bytes of an object from one position up to another.
type interval struct{ from, to int32 }

func (i interval) size() int64               { return int64(i.to - i.from) }
func (i interval) contains(j interval) bool  { return i.from <= j.from && j.to <= i.to }
func (i interval) overlaps(j interval) bool  { return i.from < j.to && j.from < i.to }
func (i interval) union(j interval) interval { return interval{min(i.from, j.from), max(i.to, j.to)} }

// extent is an interval of a certain object.
type extent struct {
	id         batch.SharedObject
	objectSize int32
	interval
}

// spanOverhead is the bookkeeping of a span, in bytes.
const spanOverhead = 512

// cost returns the memory that loading e takes.
func (e extent) cost() int64 { return pool.Capacity(e.size()) + spanOverhead }

// object is what the cache has of one shared object. It is forgotten with its last span.
type object struct {
	spans []*span // oldest first
	// wanted has about one interval for each partition that is read, until the object is popular.
	wanted  []interval
	popular bool // one GET of all of it is cheaper than one for each partition
}

// find returns the oldest span that contains i, or nil. o may be nil.
func (o *object) find(i interval) *span {
	if o != nil {
		for _, s := range o.spans {
			if s.contains(i) {
				return s
			}
		}
	}
	return nil
}

// span is the subject of one GET. Cache.mu guards it; data is fixed while it is pinned.
type span struct {
	extent
	ready   chan struct{} // closed when the load is over
	data    []byte        // nil until it is loaded
	release func()        // of data
	err     error

	charge  int64 // its part of memory.spans
	ahead   bool  // no read has asked for it
	pins    int   // by readers that are copying from it
	removed bool
	touched time.Time
	eviction.Place
}

// moveTo makes s the newest span of l.
func (s *span) moveTo(l *list.List, now time.Time) {
	s.touched = now
	s.Move(s, l)
}

func (c *Cache) addSpan(e extent) *span {
	if c.objects == nil {
		c.objects = map[batch.SharedObject]*object{}
	}
	o := c.objects[e.id]
	if o == nil {
		o = &object{}
		c.objects[e.id] = o
	}
	s := &span{extent: e, ready: make(chan struct{})}
	o.spans = append(o.spans, s)
	return s
}

// remove forgets a span that is not being loaded. Its memory is free once it has no pin.
func (c *Cache) remove(s *span) {
	if s.List == &c.queue {
		close(s.ready)
	}
	s.Unlist()
	o := c.objects[s.id]
	if o.spans = slices.DeleteFunc(o.spans, func(other *span) bool { return other == s }); len(o.spans) == 0 {
		delete(c.objects, s.id)
	}
	if s.removed = true; s.pins == 0 {
		c.free(s)
	}
}

func (c *Cache) unpin(s *span) {
	if s.pins--; s.pins == 0 && s.removed {
		c.free(s)
	}
}

func (c *Cache) free(s *span) {
	c.setDemanded(s)
	c.memory.spans -= s.charge
	if s.release != nil {
		c.deferred = append(c.deferred, s.release)
	}
	s.data, s.release, s.charge = nil, nil, 0
}

func (c *Cache) setDemanded(s *span) {
	if s.ahead {
		c.memory.ahead -= s.charge
		s.ahead = false
	}
}

// evict removes spans of l until n more bytes fit, and reports whether they do.
func (c *Cache) evict(l *list.List, n int64, now time.Time) bool {
	limit := c.memory.allowedSpans()
	fits := func() bool { return c.memory.spans+n <= limit }
	for s := range eviction.OldestFirst[span](l) {
		if fits() {
			break
		}
		if s.pins == 0 && !now.Before(s.Reserved) {
			c.remove(s)
		}
	}
	return fits()
}
