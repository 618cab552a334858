package replica

import (
	"math"
	"sync"

	"ottla/log/purgatory"
	"ottla/protocol"
)

// stable has the read_committed fetches that wait. While a transaction is open, the high watermark would wake them in
// vain.
type stable struct {
	waiters purgatory.List

	mu   sync.Mutex
	at   protocol.Offset // the last stable offset that the waiters were told of
	high protocol.Offset // the high watermark at the last call of wake
}

// StableWaiters is Waiters for the last stable offset. The two are one list until a fetch waits during a transaction.
func (p *Partition) StableWaiters() *purgatory.List {
	if s := p.stable.Load(); s != nil {
		return &s.waiters
	}
	high := protocol.Offset(p.highWatermark.Load())
	at := p.log.LastStable(high)
	if at == high {
		return &p.waiters
	}
	s := &stable{at: at, high: high}
	s.waiters.EnterSegment(p.log.SegmentBefore(at))
	p.stable.CompareAndSwap(nil, s) // what moves in between is found by the read that follows
	return &p.stable.Load().waiters
}

// wake tells the waiting requests the high watermark, and how many more bytes lie below it.
func (p *Partition) wake(high protocol.Offset, bytes int64) {
	p.waiters.Advance(high, bytes)
	p.waiters.EnterSegment(p.log.SegmentBefore(high))
	at := p.log.LastStable(high) // also lets the log forget the transactions that are committed
	s := p.stable.Load()
	if s == nil {
		return
	}
	s.mu.Lock()
	from, lagged := s.at, s.at < s.high
	s.at, s.high = max(s.at, at), high
	s.mu.Unlock()
	if at <= from {
		if at >= high && bytes > 0 { // the high watermark passed these bytes before their append was counted
			s.waiters.Advance(from, bytes)
		}
		return
	}
	// bytes is that of the high watermark. It applies only if the two offsets moved together.
	if lagged || at < high || bytes == unmeasured {
		bytes = p.bytesFor(&s.waiters, from, at)
	}
	s.waiters.Advance(at, max(1, bytes))
	s.waiters.EnterSegment(p.log.SegmentBefore(at))
}

// unmeasured stands for a number of bytes that is not known. It satisfies every fetch: an early
// response is harmless, and a late one stalls the consumer.
const unmeasured = math.MaxInt32

// bytesFor measures the batches between two offsets for the fetches that wait in list. It leaves the
// log alone if none waits. A fetch that is woken by a failure meets the error in its own read.
func (p *Partition) bytesFor(list *purgatory.List, from, to protocol.Offset) int64 {
	if _, waiting := list.Waiting(); !waiting {
		return unmeasured
	}
	return p.bytesBetween(from, to)
}

// bytesBetween is the size of the batches between two offsets, or unmeasured if the log cannot tell.
func (p *Partition) bytesBetween(from, to protocol.Offset) int64 {
	n, err := p.log.BytesBetween(from, to)
	if err != nil {
		return unmeasured
	}
	return n
}

// rewindWaiters makes the waiter lists forget any high watermark above high. It wakes no waiter, so the
// caller may hold mu.
func (p *Partition) rewindWaiters(high protocol.Offset) {
	p.waiters.Rewind(high)
	if s := p.stable.Load(); s != nil {
		s.mu.Lock()
		s.at = protocol.NoOffset // the last stable offset may have fallen further than the high watermark
		s.mu.Unlock()
	}
}

// failWaiters ends all waits, because the leadership is over or the log is offline.
func (p *Partition) failWaiters() {
	p.waiters.Fail()
	if s := p.stable.Load(); s != nil {
		s.mu.Lock()
		s.at = protocol.NoOffset // the next leadership may begin lower
		s.mu.Unlock()
		s.waiters.Fail()
	}
}
