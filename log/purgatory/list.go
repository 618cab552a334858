package purgatory

import (
	"sync"
	"sync/atomic"

	"ottla/protocol"
)

// List holds one partition's progress (the offset that it has reached, and the bytes that have become visible), and
// the waiters for more. The zero value stands at offset 0. It must not be copied after first use.
type List struct {
	mu     sync.Mutex
	offset protocol.Offset
	// changes has failedBit, and above it the count of Changes. They share a word because every partition has a list.
	changes atomic.Uint32
	// segment is the low bits of the base offset given to EnterSegment. Read without mu, changed under it.
	segment atomic.Uint32
	// offsets is sorted by the offset awaited, so an Advance looks only at those that it satisfies; every reader in bytes is told of every Advance.
	offsets, bytes nodeList

	// Read without mu, changed under it.
	visible                      atomic.Int64
	offsetsWaiting, bytesWaiting atomic.Int32
}

// failedBit is set by Fail until the next Advance. It changes under List.mu.
const failedBit = 1

func (l *List) failed() bool { return l.changes.Load()&failedBit != 0 }

// Advance says that the partition reached the offset to (lower ones change nothing) and that bytes more bytes became visible to readers. It never blocks and
// calls wakers after its lock was released. It ends the state that Fail began, and then takes over any offset.
func (l *List) Advance(to protocol.Offset, bytes int64) {
	l.mu.Lock()
	l.Touch()
	if l.failed() || to > l.offset {
		l.offset = to
	}
	l.changes.And(^uint32(failedBit))
	var fired *wakes
	for n := l.offsets.head; n != nil && n.at <= l.offset; n = l.offsets.head {
		l.drop(n, Reached)
		if n.waiter.settle(1) {
			fired = fired.add(n.waiter)
		}
	}
	if bytes > 0 {
		l.visible.Add(bytes)
		for n := l.bytes.head; n != nil; n = n.next {
			if n.gain(bytes) {
				fired = fired.add(n.waiter)
			}
		}
	}
	l.mu.Unlock()
	fired.call()
}

// Rewind takes back the offsets above to: the records that had them are gone, and a waiter for one of
// their successors has to wait for a later Advance.
func (l *List) Rewind(to protocol.Offset) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Touch()
	l.offset = min(l.offset, to)
}

// EnterSegment says that the newest visible records lie in the segment that starts at base. If that is
// another segment than before, every reader is woken: a read ends with its segment, so waiting longer
// would not enlarge the response. It takes no lock if the segment is the same.
func (l *List) EnterSegment(base protocol.Offset) {
	if l.segment.Load() == uint32(base) {
		return
	}
	l.mu.Lock()
	var fired *wakes
	if l.segment.Swap(uint32(base)) != uint32(base) {
		for n := l.bytes.head; n != nil; n = n.next {
			if n.waiter.complete(Reached) {
				fired = fired.add(n.waiter)
			}
		}
	}
	l.mu.Unlock()
	fired.call()
}

// Mark is the state of a List before a read.
type Mark struct {
	visible int64
	segment uint32
}

// Mark returns the state of the list. A reader takes it before the read, for Waiter.BytesSince.
func (l *List) Mark() Mark { return Mark{l.visible.Load(), l.segment.Load()} }

// Fail ends every wait on this partition with Failed: the leadership is lost, or the log is deleted or truncated.
//
// Until the next Advance, a new waiter fails at once. So a request that is parked just after the failure does not
// wait for its deadline.
//
// Both a Fail and an Advance can fall between an append and its Waiter.Offset. The waiter then sees the offsets of
// the new leadership, so the caller must compare leader epochs before it acknowledges.
func (l *List) Fail() {
	l.mu.Lock()
	l.Touch()
	l.changes.Or(failedBit)
	var fired *wakes
	for n := l.offsets.head; n != nil; n = l.offsets.head {
		l.drop(n, Failed)
		n.waiter.hurt.Store(true)
		if n.waiter.settle(1) {
			fired = fired.add(n.waiter)
		}
	}
	for n := l.bytes.head; n != nil; n = l.bytes.head {
		l.drop(n, Failed)
		if n.waiter.complete(Failed) {
			fired = fired.add(n.waiter)
		}
	}
	l.mu.Unlock()
	fired.call()
}

// Changes counts the calls of Advance, Rewind, Fail and Touch. A reader that has found nothing need not read again
// while the count is the same as before its read. It takes its Mark first.
func (l *List) Changes() uint32 { return l.changes.Load() >> 1 }

// Touch counts a change that the next read must see, but that wakes no waiter. Call it after making the change.
func (l *List) Touch() { l.changes.Add(failedBit << 1) } // adds 1 to the count, which lies above failedBit

// Visible is how many bytes became visible here since the list began. Note it before a read, and give it to Waiter.Bytes.
func (l *List) Visible() int64 { return l.visible.Load() }

// Waiting reports whether any waiter waits for an offset, and whether any waits for bytes. It takes no lock, so
// every append may call it. It can miss a waiter that is registering, but the registration itself checks the
// progress so far.
func (l *List) Waiting() (offsets, bytes bool) {
	return l.offsetsWaiting.Load() > 0, l.bytesWaiting.Load() > 0
}

// drop unlinks n with its outcome. The caller holds mu.
func (l *List) drop(n *node, outcome Reason) {
	n.outcome = outcome
	if n.bytes {
		l.bytes.remove(n)
		l.bytesWaiting.Add(-1)
	} else {
		l.offsets.remove(n)
		l.offsetsWaiting.Add(-1)
	}
}

// unlink takes n out if it is still in. After it returns no other goroutine touches n's waiter through this list.
func (l *List) unlink(n *node) {
	l.mu.Lock()
	if n.linked {
		l.drop(n, Waiting)
	}
	l.mu.Unlock()
}

// node is one waiter's place in one list. Its links, outcome and linked are guarded by the list's lock.
type node struct {
	list       *List
	waiter     *Waiter
	next, prev *node
	at         protocol.Offset // offset conditions
	countable  int64           // byte conditions: how many more bytes of this list count
	bytes      bool            // which of the list's two queues
	linked     bool
	outcome    Reason
}

// gain counts newly visible bytes for the waiter, and tells whether its waker must be called.
func (n *node) gain(bytes int64) bool {
	bytes = min(bytes, n.countable)
	n.countable -= bytes
	return n.waiter.gain(bytes)
}

// nodeList is a doubly linked list through nodes.
type nodeList struct{ head, tail *node }

func (q *nodeList) pushBack(n *node) { q.insertAfter(q.tail, n) }

// insertSorted keeps the queue sorted by at, equal ones in order of arrival. Offsets are awaited in nearly rising order, so the walk starts at the tail.
func (q *nodeList) insertSorted(n *node) {
	after := q.tail
	for after != nil && after.at > n.at {
		after = after.prev
	}
	q.insertAfter(after, n)
}

// insertAfter links n behind p, or first if p is nil.
func (q *nodeList) insertAfter(p, n *node) {
	n.linked, n.prev = true, p
	if p == nil {
		n.next, q.head = q.head, n
	} else {
		n.next, p.next = p.next, n
	}
	if n.next == nil {
		q.tail = n
	} else {
		n.next.prev = n
	}
}

func (q *nodeList) remove(n *node) {
	if n.prev == nil {
		q.head = n.next
	} else {
		n.prev.next = n.next
	}
	if n.next == nil {
		q.tail = n.prev
	} else {
		n.next.prev = n.prev
	}
	n.next, n.prev, n.linked = nil, nil, false
}
