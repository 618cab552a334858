package sim

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// transaction is one of a producer, as its coordinator knows it: that never fails here, and it has one partition.
type transaction struct {
	batches int // until it ends
	values  []value
	over    bool // its outcome is decided, and the marker on its way: nothing more belongs to it
	failed  bool // the producer has lost its place, and takes another id after this one
	end     log.TransactionEnd
}

// outcome is what has become of a transaction's records.
type outcome int8

const (
	undecided outcome = iota
	committed
	aborted
)

// begin begins the producer's next transaction.
func (p *producer) begin() { p.txn = &transaction{batches: 1 + p.d.s.dice.IntN(4)} }

// decide ends the transaction: from here on its outcome stands, whatever becomes of markers.
func (p *producer) decide(commit bool) {
	t := p.txn
	t.over = true
	// With transaction.version 2 the marker has the epoch of the producer's next transaction.
	t.end = log.TransactionEnd{ProducerID: p.id, ProducerEpoch: p.pepoch + 1, Commit: commit, Version: 2}
	what := aborted
	if commit {
		what = committed
	}
	for _, v := range t.values {
		p.log.outcomes[v] = what
	}
	p.d.s.cover.Transactions++
	p.tries++
	p.send()
}

// ended goes on after a marker that is on all replicas.
func (p *producer) ended() {
	if p.pepoch, p.sequence = p.pepoch+1, 0; p.txn.failed {
		p.renew()
	}
	p.begin()
}

// enlist asks the coordinator whether a batch still belongs to a transaction, where the partition does not know that. The answer takes its time; then the batch is appended with the guard of the check.
func (q *produce) enlist(to *node, h *batch.Header, again func()) (asked bool) {
	part, err := to.replicas.manager.Leader(q.log.topic.id, q.log.partition)
	if err != nil {
		return false // the append meets it
	}
	if q.guard, err = part.StartVerification(h); err != nil || q.guard == 0 {
		return false
	}
	if q.txn.over {
		to.s.cover.LateBatches++
		q.answer(kerr.InvalidTxnState)
		return true
	}
	q.checked = true
	to.s.after(to.s.net.latency(), again)
	return true
}

// readCommitted is read for a consumer with isolation.level=read_committed: dropped says that the record is one of a transaction that was aborted. epoch is that of the last batch.
// gaps says that compaction may have removed batches, or their records.
func readCommitted(b []byte, from protocol.Offset, gaps bool, list []protocol.AbortedTransaction,
	each func(at protocol.Offset, e entry, dropped bool) bool,
) (next protocol.Offset, epoch protocol.LeaderEpoch, err error) {
	under := map[protocol.ProducerID]bool{}
	next, epoch = from, protocol.NoLeaderEpoch
	for len(b) > 0 {
		var h batch.Header
		if err := batch.ParseHeader(b, &h); err != nil {
			return next, epoch, err
		}
		for len(list) > 0 && list[0].FirstOffset <= h.LastOffset() {
			under[list[0].ProducerID], list = true, list[1:]
		}
		if gaps {
			next = max(next, h.BaseOffset)
		}
		if h.Attributes.Control() && (h.Count > 0 || !gaps) {
			if m, ok, err := batch.ParseMarker(b[:h.Size()], 1<<20); err != nil || !ok {
				return next, epoch, fmt.Errorf("the marker at offset %d: %v, %w", h.BaseOffset, ok, err)
			} else if m.Type == batch.MarkerAbort {
				delete(under, h.ProducerID)
			}
		}
		next, err = read(b[:h.Size()], next, func(at protocol.Offset, e entry) bool {
			return each(at, e, h.Attributes.Transactional() && under[h.ProducerID])
		})
		if err != nil {
			return next, epoch, err
		}
		b, epoch = b[h.Size():], h.LeaderEpoch
	}
	return next, epoch, nil
}

// consumersSeeWhatWasDecided: a consumer with read_committed is given all records of the transactions that were committed, and none of the others.
func (l *ledger) consumersSeeWhatWasDecided(at protocol.Offset, v value, dropped bool) {
	what, of := l.outcomes[v]
	if l.hasLost() || !dropped && (!of || what == committed) || dropped && what == aborted {
		return // a marker that is lost leaves its transaction to the next one
	}
	l.failf("ConsumersSeeWhatWasDecided: record %v at offset %d is dropped: %v; its transaction: %d", v, at, dropped, what)
}

// transactionsEnd tells of a consumer with read_committed that waits for a transaction which nobody will end.
func (d *data) transactionsEnd() error {
	for _, c := range d.consumers {
		if c.isolation > 0 && c.next < protocol.Offset(len(c.log.known)) && !c.log.hasLost() && !c.log.deleted() {
			return fmt.Errorf("a consumer of %s with read_committed is at offset %d of %d", c.log, c.next, len(c.log.known))
		}
	}
	return nil
}
