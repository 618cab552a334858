package log

import (
	"sync/atomic"

	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/protocol"
)

// transactionState is what read_committed consumers need of a log. They read it without Log.mu.
type transactionState struct {
	unstable      atomic.Pointer[unstable] // nil if no transaction holds the last stable offset back
	highWatermark atomic.Int64             // the last argument of LastStable while one does
	unconfirmed   unconfirmedOffsets
	seen          bool // a transactional or control batch was appended or replayed in this run; guarded by Log.mu
}

// unstable is the oldest transaction that holds the last stable offset back.
type unstable struct {
	first protocol.Offset
	until protocol.Offset // the high watermark has to pass it: the marker, or the largest offset of all while there is none
}

// LastStable returns the last stable offset for the high watermark high: the start of the first transaction that is
// open, or whose marker is not committed. A log without transactions takes no lock.
func (l *Log) LastStable(high protocol.Offset) protocol.Offset {
	for {
		u := l.transactions.unstable.Load()
		if u == nil || sabotage.On(sabotage.ReadOpen) {
			return high
		}
		l.transactions.highWatermark.Store(int64(high))
		if high <= u.until {
			return min(high, u.first)
		}
		l.mu.Lock()
		l.producers.Committed(high)
		l.transactions.update(&l.producers)
		l.mu.Unlock()
	}
}

// update finds the oldest unstable transaction after a change of the producer state. The caller holds Log.mu.
func (t *transactionState) update(producers *producer.State) {
	first, until, ok := producers.FirstUnstable()
	switch u := t.unstable.Load(); {
	case !ok && u != nil:
		t.unstable.Store(nil)
	case ok && (u == nil || u.first != first || u.until != until):
		t.unstable.Store(&unstable{first, until})
	}
}

// applyToProducers tells the producer state of a batch that was appended to the segment s. The caller holds mu.
func (l *Log) applyToProducers(s *segment.Segment, h *batch.Header, b []byte, now int64) {
	apply(&l.producers, s, h, b, now)
	l.transactions.seen = l.transactions.seen || inTransaction(h)
	if h.Attributes.Transactional() {
		if l.producers.Crowded() {
			l.producers.Committed(protocol.Offset(l.transactions.highWatermark.Load()))
		}
		l.transactions.update(&l.producers)
	}
}

// inTransaction tells whether the batch may open or end a transaction.
func inTransaction(h *batch.Header) bool {
	return h.Attributes.Transactional() || h.Attributes.Control()
}

// abortions hears of transactions that were aborted: the segment of their markers.
type abortions interface{ AddAborted(segment.Aborted) }

// apply tells state of a batch, and s of a transaction that it has aborted. b is needed of control batches only.
func apply(state *producer.State, s abortions, h *batch.Header, b []byte, now int64) {
	if !h.Attributes.Control() {
		state.Applied(h, now)
		return
	}
	if !h.HasProducer() {
		return
	}
	m, ok, err := batch.ParseMarker(b, batch.MaxDecompressed)
	if err != nil || !ok {
		return
	}
	if e, ended := state.AppliedMarker(h, m, now); ended && e.Aborted && s != nil {
		s.AddAborted(segment.Aborted{ProducerID: e.ProducerID, First: e.First, Last: e.Last, LastStable: e.LastStable})
	}
}

// endCompactedTransactions ends the transactions that a producer snapshot shows as open below the cleaned offset.
// Compaction never passes an open transaction, so it has removed their markers.
func (l *Log) endCompactedTransactions() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.producers.Decided(protocol.Offset(l.cleaning.offset.Load()))
	l.transactions.update(&l.producers)
}
