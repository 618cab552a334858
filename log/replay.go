package log

import (
	"errors"
	"log/slog"

	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/protocol"
)

var (
	errReplayCRC   = errors.New("cannot restore transaction state from a batch with a wrong CRC")
	errReplayOrder = errors.New("cannot restore producer state from a batch whose base offset is out of order")
)

// replay applies the batches of [from, end) to state and makes it the log's. Until then the last
// stable offset stays as it was.
func (l *Log) replay(state *producer.State, segs []*segment.Segment, from, end protocol.Offset) error {
	r := replayer{l: l, state: state, segs: segs, end: end, toLogEnd: true, contiguous: l.contiguous(l.config.Load())}
	r.in = func(o protocol.Offset) abortions { return segs[segmentAt(segs, o)] }
	if !l.status.loaded.Load() && l.appending.unchanged {
		// The shutdown may have omitted the snapshot, and no recovery has checked these batches.
		active := segs[len(segs)-1]
		r.checkAll = from >= active.Base() && active.Size() <= maxRebuildBytes
	}
	if err := r.run(from); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.producers, l.snapshots.bytesSince = *state, r.bytes
	l.transactions.seen = l.transactions.seen || r.usedTxn
	l.transactions.update(&l.producers)
	return nil
}

// replayer rebuilds producer state from the batches before end.
type replayer struct {
	l     *Log
	state *producer.State
	segs  []*segment.Segment
	end   protocol.Offset
	in    func(marker protocol.Offset) abortions // who is told of the transaction that a marker aborts
	// checkAll checks the CRC of every batch. Otherwise a batch is read beyond its header only if it
	// does not continue an earlier one.
	checkAll   bool
	contiguous bool // offsets have no gaps
	toLogEnd   bool // no batch follows end
	truncating bool // what follows end is being removed, and may be corrupt

	// previous has the header of each producer's last batch that was applied.
	previous map[protocol.ProducerID]batch.Header

	bytes   int64           // of the batches replayed
	usedTxn bool            // one of them was transactional or a control batch
	next    protocol.Offset // after the last batch, or NoOffset if that was corrupt
	reached protocol.Offset // like next, but also after a corrupt batch, and where the replay begins at first
	buf     []byte
	now     int64
}

func (r *replayer) run(from protocol.Offset) error {
	if from >= r.end {
		return nil
	}
	r.now, r.next, r.previous = nowMs(), protocol.NoOffset, map[protocol.ProducerID]batch.Header{}
	r.reached = from
	if err := r.l.headers(r.segs, from, r.visit); err != nil {
		return err
	}
	r.passGap(r.end)
	return nil
}

// passGap ends the open transactions if batches are missing between the last one and offset to, and the gap begins
// below the log start offset. Retention may have deleted a segment with their markers. No reader can reach their
// earlier records, and a transaction that goes on begins anew with its next batch.
func (r *replayer) passGap(to protocol.Offset) {
	if r.reached < min(to, r.l.start.log()) {
		r.state.Decided(r.reached)
	}
}

func (r *replayer) visit(c *segment.Cursor) (more bool, err error) {
	h := &c.Header
	if r.outOfOrder(c) {
		return false, c.Corrupt(errReplayOrder)
	}
	if h.BaseOffset >= r.end {
		return false, nil
	}
	r.passGap(h.BaseOffset)
	r.reached = h.NextOffset()
	r.bytes += int64(h.Size())
	if r.checkAll || !r.continues(h) {
		if r.buf, err = c.Batch(r.buf); err != nil {
			return false, err
		}
		if !batch.CheckCRC(r.buf) {
			return true, r.skip(c)
		}
	}
	apply(r.state, r.in(h.BaseOffset), h, r.buf, r.now)
	r.next, r.usedTxn = h.NextOffset(), r.usedTxn || inTransaction(h)
	if h.HasProducer() {
		r.previous[h.ProducerID] = *h
	}
	return !r.truncating || r.next != r.end, nil
}

// outOfOrder reports whether the base offset of the cursor's batch, which no CRC covers, must be wrong.
func (r *replayer) outOfOrder(c *segment.Cursor) bool {
	switch base := c.Header.BaseOffset; {
	case base < r.next, r.toLogEnd && base >= r.end:
		return true
	case !r.contiguous:
		return false
	case c.Position == 0:
		return !isBase(r.segs, base)
	default:
		return r.next != protocol.NoOffset && base > r.next
	}
}

// continues reports whether earlier batches confirm every field of h that producer state depends on, so
// that its CRC need not be checked. That spares a start from reading nearly all records.
func (r *replayer) continues(h *batch.Header) bool {
	if h.Attributes.Control() || h.Count != h.LastOffsetDelta+1 {
		return false
	}
	if !h.HasProducer() {
		return h.ProducerID == -1 && h.BaseSequence < 0 && !h.Attributes.Transactional()
	}
	last, ok := r.previous[h.ProducerID]
	return ok && !last.Attributes.Control() && last.Attributes.Transactional() == h.Attributes.Transactional() &&
		last.ProducerEpoch == h.ProducerEpoch && h.BaseSequence > 0 && last.LastSequence() == h.BaseSequence-1
}

// skip leaves out a batch with a wrong CRC: a corrupt producer id or sequence could make a new batch
// look like a retry. It fails if the outcome of a transaction may depend on the batch.
func (r *replayer) skip(c *segment.Cursor) error {
	if _, _, open := r.state.FirstUnstable(); open || inTransaction(&c.Header) {
		return c.Corrupt(errReplayCRC)
	}
	r.l.dir().logger().Warn("batch has a wrong CRC; restoring producer state without it",
		slog.String("partition", r.l.tp.String()), slog.Int64("offset", int64(c.Header.BaseOffset)))
	r.l.corruption.suspectIn(c.Corrupt(errReplayCRC))
	r.next = protocol.NoOffset
	return nil
}
