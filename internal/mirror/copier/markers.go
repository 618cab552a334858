package copier

// This file finds transactions whose marker the source has compacted away before it was copied. Such a transaction
// would stay open here, or end with the marker of its producer's next one, which may commit aborted records. A
// cleaner keeps a marker while the transaction has a batch, and for delete.retention.ms after that.

import (
	"slices"
	"time"

	"ottla/log"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

// trace is the search of the source for a batch of a transaction that is open here.
type trace struct {
	producer  protocol.ProducerID
	first, at protocol.Offset
	cleared   protocol.Offset // the source has the markers of the open transactions that begin below
}

// openAtGap returns the transactions that are still open where a step first passes a place that a marker may have had.
func openAtGap(open []producer.Info, s step, end protocol.Offset) []producer.Info {
	var h batch.Header
	for data := s.batches; len(data) > 0; data, end = data[h.Size():], h.NextOffset() {
		if batch.ParseHeader(data, &h) != nil || h.BaseOffset > end || h.Attributes.Control() && h.Count == 0 {
			return open
		}
		if h.Attributes.Control() {
			open = slices.DeleteFunc(open, func(txn producer.Info) bool { return txn.ID == h.ProducerID })
		}
	}
	if s.skipTo > end {
		return open
	}
	return nil
}

// startTrace reports whether a step must wait for a trace, which it then begins.
func (p *partition) startTrace(s step, now time.Time) (bool, error) {
	c, h := &p.cursor, &p.health
	if !s.compacted && s.skipTo <= c.end || c.sourceStart >= c.end || !h.mayHaveExpired(h.completeAt, now) {
		return false, nil
	}
	open, err := p.log.OpenTransactions()
	for _, txn := range openAtGap(open, s, c.end) {
		if seen, _ := h.appends.coveredAt(txn.TxnFirst); txn.TxnFirst >= c.trace.cleared && h.mayHaveExpired(seen, now) {
			c.stage, c.trace = tracing, trace{producer: txn.ID, first: txn.TxnFirst, at: max(txn.TxnFirst, c.sourceStart)}
			return true, nil
		}
	}
	return false, err
}

func (c *cursor) followTrace(r reply, now time.Time) (step, error) {
	t, asked := &c.trace, c.trace.at
	var h batch.Header
	for data := dropBelow(r.data, asked); t.at < c.end; data, t.at = data[h.Size():], h.NextOffset() {
		whole, err := parseWhole(data, &h)
		if err != nil {
			return step{}, c.unreadable(err)
		}
		if !whole {
			break
		}
		c.withheld = suspicion{}
		if h.BaseOffset < c.end && h.ProducerID == t.producer {
			c.stage, t.cleared = copying, t.first+1
			return step{}, nil
		}
	}
	switch {
	case t.at >= c.end:
	case t.at > asked || r.crowded:
		return step{starved: t.at == asked}, nil
	case r.high < c.end || !c.withheld.heldFor(patience, now):
		return step{}, errWithheld
	}
	return step{}, stopf("The copy was behind for longer than delete.retention.ms, and the source has compacted the "+
		"transaction at offset %d away, so it is not known whether that was committed", t.first)
}

// checkMarkers stops a partition that has missed the end of a transaction. Its outcome cannot be learnt, and no
// offset is free for a marker, so read_committed consumers would wait at it for ever.
func (p *partition) checkMarkers(offsets log.Offsets, now time.Time) error {
	h := &p.health
	if offsets.LastStable < min(offsets.HighWatermark, h.decided) {
		open, err := p.log.OpenTransactions()
		if err != nil {
			return err
		}
		// The source's last stable offset is at least its log start, even inside an open transaction.
		if len(open) > 0 && max(open[0].TxnFirst, p.cursor.sourceStart, p.logStart) < h.decided {
			if !h.unmarked.heldFor(patience, now) {
				return nil
			}
			return stopf("The source removed the marker of the transaction at offset %d before it was copied, so "+
				"the transaction cannot end here", open[0].TxnFirst)
		}
	}
	h.unmarked = suspicion{}
	return nil
}
