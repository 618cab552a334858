package spool

// This file takes in the pointers that a pass has found, and puts their objects in order.

import (
	"slices"
	"time"

	"ottla/log/batch"
	"ottla/protocol"
)

// loadDelay lies between finding an object and reading it. Meanwhile the next pass finds its pointers in other
// partitions, and consumers bring it into the broker's cache.
const loadDelay = 300 * time.Millisecond

// Scan collects all pointers of one partition from offset From up to Next.
type Scan struct {
	Queue      *Queue
	From, Next protocol.Offset

	runs    []*run
	objects []batch.SharedObject // of each run
}

// Append notes the next pointer.
func (c *Scan) Append(h *batch.Header, p batch.Pointer) {
	if last := len(c.runs) - 1; last >= 0 && c.objects[last] == p.Object {
		if r := c.runs[last]; r.position+r.size == p.Position {
			r.next, r.size = h.NextOffset(), r.size+p.Size
			return
		}
	}
	c.runs = append(c.runs, &run{base: h.BaseOffset, next: h.NextOffset(), position: p.Position, size: p.Size})
	c.objects = append(c.objects, p.Object)
}

// Runs returns how much of Spool.FreeRuns the scan takes.
func (c *Scan) Runs() int { return len(c.runs) }

// Add has the batches of one pass loaded. It ignores what does not continue a queue.
func (s *Spool) Add(scans []Scan, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loads.prune()
	var found []*object
	for _, c := range scans {
		q := c.Queue
		if q.closed || c.From > q.end {
			continue
		}
		for i, r := range c.runs {
			if r.next <= q.end {
				continue
			}
			o := s.loads.byID[c.objects[i]]
			if o == nil {
				o = &object{id: c.objects[i], notBefore: now.Add(loadDelay)}
				s.loads.byID[o.id], found = o, append(found, o)
			}
			r.queue, r.object = q, o
			q.runs, o.runs = append(q.runs, r), append(o.runs, r)
			q.account(usage{runs: 1})
		}
		q.end = max(q.end, c.Next)
	}
	for _, o := range found {
		s.loads.enqueue(o)
	}
}

// enqueue lets o wait behind the objects that precede it in any partition. So if a backlog is larger than the spool,
// the part that fits is one that can be uploaded.
func (l *loads) enqueue(o *object) {
	if o.queued {
		return
	}
	o.queued = true // first, because two partitions may have two objects in opposite order
	for _, r := range o.runs {
		if i := r.queue.below(r.base); i > 0 {
			l.enqueue(r.queue.runs[i-1].object)
		}
	}
	l.waiting = append(l.waiting, o)
}

// prune forgets the waiting objects that no queue needs.
func (l *loads) prune() {
	l.waiting = slices.DeleteFunc(l.waiting, func(o *object) bool {
		unneeded := !o.needed()
		if unneeded {
			delete(l.byID, o.id)
		}
		return unneeded
	})
}
