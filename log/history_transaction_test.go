package log_test

import (
	"fmt"
	"time"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// transactional is the producer that writes nothing but transactions.
const transactional = 2

// openSince is where the open transaction of a log begins, NoOffset if there is none.
func openSince(all []written) protocol.Offset {
	first := protocol.NoOffset
	for _, w := range all {
		switch {
		case w.marker:
			first = protocol.NoOffset
		case w.txn && first < 0:
			first = w.base
		}
	}
	return first
}

// enlisted begins the check of a batch; the coordinator would find it well.
func (h *history) enlisted(l *log.Log, raw []byte) log.Guard {
	var head batch.Header
	err := batch.ParseHeader(raw, &head)
	if err == nil {
		var g log.Guard
		if g, err = l.StartVerification(&head); err == nil {
			return g
		}
	}
	h.failf("enlist: %w", err)
	return 0
}

// endTransaction commits or aborts the open transaction of a partition.
func (h *history) endTransaction(p *part) {
	if openSince(p.batches) < 0 || h.err != nil {
		return
	}
	l := h.logs[p.tp]
	w := written{base: p.end(), next: p.end() + 1, epoch: p.epoch, times: []int64{time.Now().UnixMilli()}, producer: transactional, marker: true, commit: h.rng.IntN(2) == 0}
	w.pepoch, _ = nextSequence(p.sent(), transactional)
	var info log.AppendInfo
	err := l.EndTransaction(log.TransactionEnd{ProducerID: transactional, ProducerEpoch: w.pepoch, Commit: w.commit}, p.epoch, &info)
	if err == nil && info.BaseOffset != w.base {
		err = fmt.Errorf("it is at %d", info.BaseOffset)
	}
	if err == nil {
		w.bytes, err = readBytes(l, w.base, w.next, 1)
	}
	if err != nil {
		h.failf("marker in %s at %d: %w", p.tp, w.base, err)
		return
	}
	h.say("%s: transaction ends at %d, commit %v", p.tp, w.base, w.commit)
	p.add(w)
}

// compareTransactions reads as a consumer with isolation.level=read_committed does. all is what the log has.
func (h *history) compareTransactions(l *log.Log, all []written, start, end protocol.Offset) error {
	open, left := openSince(all), openSince(from(all, start)) // whose first records were deleted may be forgotten, until it has more
	stable := l.LastStable(end)
	switch {
	case open < 0 && stable != end, open >= start && stable != open, left >= 0 && stable > max(left, start):
		return fmt.Errorf("last stable offset is %d: the open transaction begins at %d, the log is [%d, %d)", stable, open, start, end)
	}
	aborted := map[protocol.Offset]bool{} // batches
	var under []protocol.Offset
	for _, w := range all {
		switch {
		case w.txn:
			under = append(under, w.base)
		case w.marker:
			for _, base := range under {
				aborted[base] = !w.commit
			}
			under = nil
		}
	}
	if err := l.TrustTransactionIndexes(stable); err != nil {
		return err
	}
	for at := start; at < stable; {
		var r log.Range
		list, err := l.ReadCommitted(at, stable, 1+h.dice.IntN(3000), true, &r)
		if err != nil {
			return fmt.Errorf("read committed at %d of %d: %w", at, stable, err)
		}
		if r.Source == nil {
			return nil // a gap up to the end, as in readBytes
		}
		b := make([]byte, r.Size)
		_, err = r.Source.ReadAt(b, r.Position)
		r.Source.Release()
		if err != nil {
			return err
		}
		dropping := false
		for len(b) > 0 {
			var head batch.Header
			if err := batch.ParseHeader(b, &head); err != nil {
				return err
			}
			for len(list) > 0 && list[0].FirstOffset <= head.LastOffset() {
				dropping, list = true, list[1:]
			}
			if head.Attributes.Control() {
				dropping = false
			} else if head.Attributes.Transactional() && dropping != aborted[head.BaseOffset] {
				return fmt.Errorf("a consumer drops the batch at %d: %v; it was aborted: %v", head.BaseOffset, dropping, aborted[head.BaseOffset])
			}
			at, b = head.NextOffset(), b[head.Size():]
		}
	}
	return nil
}
