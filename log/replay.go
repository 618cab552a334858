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
	r := replayer{l: l, state: state, segs: segs, end: end}
	r.in = func(o protocol.Offset) abortions { return segs[segmentAt(segs, o)] }
	if !l.loaded.Load() && l.asFound {
		// The shutdown may have omitted the snapshot, and no recovery has checked these batches.
		active := segs[len(segs)-1]
		r.checkAll = from >= active.Base() && active.Size() <= maxRebuildBytes
	}
	if err := r.run(from); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.producers, l.sinceSnapshot = *state, r.bytes
	l.usedTxn = l.usedTxn || r.usedTxn
	l.noteUnstable()
	return nil
}

// replayer rebuilds producer state from the batches before end.
type replayer struct {
	l     *Log
	state *producer.State
	segs  []*segment.Segment
	end   protocol.Offset
	in    func(marker protocol.Offset) abortions // who is told of the transaction that a marker aborts
	// checkAll checks the CRC and order of every batch, and requires that end is the log end offset.
	// Otherwise only control batches are read beyond their headers.
	checkAll bool

	bytes   int64           // of the batches replayed
	usedTxn bool            // one of them was transactional or a control batch
	next    protocol.Offset // after the last batch that was applied
	buf     []byte
	now     int64
}

func (r *replayer) run(from protocol.Offset) error {
	if from >= r.end {
		return nil
	}
	r.now = nowMs()
	return r.l.headers(r.segs, from, r.visit)
}

func (r *replayer) visit(c *segment.Cursor) (more bool, err error) {
	h := &c.Header
	if r.checkAll && (h.BaseOffset < r.next || h.BaseOffset >= r.end) {
		return false, c.Corrupt(errReplayOrder)
	}
	if h.BaseOffset >= r.end {
		return false, nil
	}
	r.bytes += int64(h.Size())
	if r.checkAll || h.Attributes.Control() {
		if r.buf, err = c.Batch(r.buf); err != nil {
			return false, err
		}
		if !batch.CheckCRC(r.buf) {
			return true, r.skip(c)
		}
	}
	apply(r.state, r.in(h.BaseOffset), h, r.buf, r.now)
	r.next, r.usedTxn = h.NextOffset(), r.usedTxn || inTransaction(h)
	return true, nil
}

// skip leaves out a batch with a wrong CRC: a corrupt producer id or sequence could make a new batch
// look like a retry. It fails if the outcome of a transaction may depend on the batch.
func (r *replayer) skip(c *segment.Cursor) error {
	if _, _, open := r.state.FirstUnstable(); open || inTransaction(&c.Header) {
		return c.Corrupt(errReplayCRC)
	}
	r.l.dir().logger().Warn("batch has a wrong CRC; restoring producer state without it",
		slog.String("partition", r.l.tp.String()), slog.Int64("offset", int64(c.Header.BaseOffset)))
	return nil
}
