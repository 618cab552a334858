package state

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"ottla/protocol"
)

// write is one operation of a share partition's queue, with the callers that share it.
type write struct {
	op       operation
	deadline time.Time
	done     []func(error)
}

// Write stores an update, and calls done once: with nil when the update is replicated and durable.
// It does not block and does not keep u.Ranges. One partition's writes complete in order, and those
// that wait together share a record, so the caller need not batch them. done runs on another
// goroutine and must not block. After FENCED_LEADER_EPOCH, FENCED_STATE_EPOCH, or any other error,
// the caller drops its copy of the state and reads it again.
//
// An update without ranges and start offset appends nothing. It tells whether the epochs still hold.
func (c *Client) Write(key Key, epochs Epochs, u Update, done func(error)) {
	deadline := time.Now().Add(retryFor)
	c.mu.Lock()
	queue := c.writes[key]
	idle := len(queue) == 0
	var firstErr error // of the parts of a large update; their callbacks run one after the other
	for more := true; more; {
		part := u.Ranges[:min(len(u.Ranges), maxWriteRanges)]
		u.Ranges = u.Ranges[len(part):]
		more = len(u.Ranges) > 0
		if n := len(queue); n < 2 || !queue[n-1].takes(epochs, part) {
			op := operation{kind: opWrite, key: key, epochs: epochs, Update: Update{StartOffset: protocol.NoOffset}}
			queue = append(queue, &write{op: op, deadline: deadline})
		}
		w, last := queue[len(queue)-1], !more
		w.add(u.StartOffset, part)
		w.done = append(w.done, func(err error) {
			firstErr = cmp.Or(firstErr, err)
			if last {
				done(firstErr)
			}
		})
	}
	c.writes[key] = queue
	first := queue[0]
	c.mu.Unlock()
	if idle {
		c.send(first)
	}
}

// takes reports whether more ranges may join a write that has not started.
func (w *write) takes(epochs Epochs, ranges []Range) bool {
	return w.op.epochs == epochs && len(w.op.Ranges)+len(ranges) <= maxWriteRanges
}

func (w *write) add(start protocol.Offset, ranges []Range) {
	u := &w.op.Update
	if start > u.StartOffset {
		u.StartOffset = start
		u.Ranges = slices.DeleteFunc(u.Ranges, func(r Range) bool { return r.Last < start })
	}
	for _, r := range ranges {
		if n := len(u.Ranges); n > 0 && r.continues(u.Ranges[n-1]) {
			u.Ranges[n-1].Last = r.Last
		} else if r.Last >= u.StartOffset {
			u.Ranges = append(u.Ranges, r)
		}
	}
}

// send starts the first write of a queue. An answer that comes before send returns gets a goroutine
// of its own, because the caller of Write may hold a lock that its callback takes.
func (c *Client) send(w *write) {
	var returned atomic.Bool
	c.start(&call{ctx: c.lifetime, op: &w.op, deadline: w.deadline, done: func(res result) {
		if returned.Load() {
			c.complete(w, res.err)
		} else {
			go c.complete(w, res.err)
		}
	}})
	returned.Store(true)
}

// complete tells the callers of the first write of a queue, and starts the next write. The write
// stays in the queue until they all know, so that no later callback overtakes theirs.
func (c *Client) complete(w *write, err error) {
	c.mu.Lock()
	for len(w.done) > 0 { // drained may add to them
		callers := w.done
		w.done = nil
		c.mu.Unlock()
		for _, done := range callers {
			done(err)
		}
		c.mu.Lock()
	}
	key := w.op.key
	queue := slices.Delete(c.writes[key], 0, 1)
	if len(queue) == 0 {
		delete(c.writes, key)
		c.mu.Unlock()
		return
	}
	c.writes[key] = queue
	next := queue[0]
	c.mu.Unlock()
	c.send(next)
}

// drained returns a channel that is closed when the present writes of a share partition have ended.
func (c *Client) drained(key Key) <-chan struct{} {
	ended := make(chan struct{})
	c.mu.Lock()
	defer c.mu.Unlock()
	if queue := c.writes[key]; len(queue) > 0 {
		last := queue[len(queue)-1]
		last.done = append(last.done, func(error) { close(ended) })
	} else {
		close(ended)
	}
	return ended
}
