package replica

// This file decides which partition a leader sends to a follower next. Producers wait for *new* records, so those come
// first. *Old* records are committed ones for a follower that is catching up, and get a share.

import (
	"math"
	"time"
)

const (
	// maxPartitionBytes bounds one partition's new records in a response, so that it keeps no other waiting.
	maxPartitionBytes = 1 << 20

	// New records may queue behind old ones: at the leader's disk, on the connection and at the follower's disk. So a
	// response has as many old ones as take about one round trip at oldBytesPerSecond, and at least minOldBytes.
	minOldBytes       = 512 << 10
	oldBytesPerSecond = 250e6

	// maxPassed bounds how many responses in a row begin with new records while old ones wait. It also bounds the turns
	// in a row for the newest partitions with old records, whose followers may never catch up.
	maxPassed = 16

	// noOldRecords is sendQueues.reserved after new records.
	noOldRecords = math.MaxInt
)

// sendQueues has the subscribers for which there is something to send. Subscription.mu guards it.
type sendQueues struct {
	fresh   subscriberQueue // new records, errors and divergences
	old     subscriberQueue
	offsets subscriberQueue // only a high watermark or a log start offset

	hasUrgentOffsets bool // the follower's own consumers wait for one of offsets
	awaitsDisk       bool // old records wait for a prefetch

	passed   int // responses that have not begun with the old records that wait
	oldTurns int
	// fastestRoundTrip is the least time from sending new records to their acknowledgement, or 0.
	fastestRoundTrip time.Duration

	// Of the response that is being built.
	reserved int  // bytes that old records leave free
	isFull   bool // it takes no further partition
}

func (q *sendQueues) clear() {
	q.fresh, q.old, q.offsets = subscriberQueue{}, subscriberQueue{}, subscriberQueue{}
}

func (q *sendQueues) hasAnswerFor(sub *subscriber) bool {
	return sub.queue == &q.fresh || sub.queue == &q.old
}

func (sub *subscriber) fetchesOldRecords() bool {
	return sub.catchingUp && int64(sub.fetchOffset) < sub.partition.highWatermark.Load()
}

// pushAnswer puts old records at the front of their queue. So a few partitions are served until they are complete: the
// disk reads sequentially, and they join the ISR one by one.
func (q *sendQueues) pushAnswer(sub *subscriber) {
	if (!sub.isRefused() && sub.fetchesOldRecords()) || sub.outOfTieredRange(sub.err) {
		q.old.pushFront(sub)
	} else {
		q.fresh.push(sub)
	}
}

// popAnswer returns the next subscriber of a response that has maxBytes left, or nil, and the bytes that it may use.
func (q *sendQueues) popAnswer(maxBytes int, first bool) (_ *subscriber, budget int) {
	if first {
		q.isFull = false
	}
	if q.isFull {
		return nil, 0
	}
	if q.old.first == nil || q.awaitsDisk || !q.takeOldTurn(maxBytes, first) {
		q.reserved = noOldRecords
		return q.fresh.pop(), min(maxBytes, maxPartitionBytes)
	}
	sub := q.old.first
	q.oldTurns++
	if q.oldTurns%maxPassed == 0 {
		sub = q.old.last
	}
	sub.dequeue()
	return sub, maxBytes - q.reserved
}

// takeOldTurn reports whether old records come next, and then sets reserved.
func (q *sendQueues) takeOldTurn(maxBytes int, first bool) bool {
	if first {
		q.passed++
	}
	// Producers wait for the whole response, so only every second one has old records after its new ones.
	mayFollowNew := q.reserved == noOldRecords && q.passed > 0 && q.passed%2 == 0 && maxBytes >= maxPartitionBytes
	switch {
	case q.passed > maxPassed:
		q.reserved = 0
	case !first && maxBytes-q.reserved >= minOldBytes/2:
		// Partitions that lack little share a response. Fewer bytes would cost the follower as much as many.
	case q.fresh.first != nil:
		return false
	case first || mayFollowNew:
		oldBytes := max(minOldBytes, int(q.fastestRoundTrip.Seconds()*oldBytesPerSecond))
		q.reserved = max(0, maxBytes-oldBytes)
	default:
		return false
	}
	if first { // later in a response, a batch may not fit
		q.passed = 0
	}
	return true
}

func (q *sendQueues) noteRoundTrip(took time.Duration) {
	if q.fastestRoundTrip == 0 || took < q.fastestRoundTrip {
		q.fastestRoundTrip = took
	}
}

// subscriberQueue is a list through the subscribers' own links, so it allocates nothing.
type subscriberQueue struct{ first, last *subscriber }

func (q *subscriberQueue) push(sub *subscriber) {
	sub.queue, sub.prev = q, q.last
	if q.last == nil {
		q.first = sub
	} else {
		q.last.next = sub
	}
	q.last = sub
}

func (q *subscriberQueue) pushFront(sub *subscriber) {
	sub.queue, sub.next = q, q.first
	if q.first == nil {
		q.last = sub
	} else {
		q.first.prev = sub
	}
	q.first = sub
}

// pop returns nil if the queue is empty.
func (q *subscriberQueue) pop() *subscriber {
	sub := q.first
	if sub != nil {
		sub.dequeue()
	}
	return sub
}

// dequeue takes the subscriber out of its queue, if it is in one.
func (sub *subscriber) dequeue() {
	q := sub.queue
	if q == nil {
		return
	}
	if sub.prev == nil {
		q.first = sub.next
	} else {
		sub.prev.next = sub.next
	}
	if sub.next == nil {
		q.last = sub.prev
	} else {
		sub.next.prev = sub.prev
	}
	sub.queue, sub.next, sub.prev = nil, nil, nil
}
