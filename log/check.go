package log

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// checkBuffers are for ranges that are checked.
var checkBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Check verifies a range that Read has found from offset from on. A follower cannot do that itself, because a batch's
// base offset and leader epoch lie outside its CRC. A corrupt batch is reported to the scrubber and the log's owner,
// unless isCurrent returns false because the log may have been truncated since the read.
//
// Errors: KAFKA_STORAGE_ERROR.
func (l *Log) Check(from protocol.Offset, r *Range, isCurrent func() bool) error {
	buf := checkBuffers.Get().(*[]byte)
	defer checkBuffers.Put(buf)
	b := slices.Grow((*buf)[:0], r.Size)[:r.Size]
	if *buf = b; cap(b) > 4<<20 {
		*buf = nil // one of a rare size
	}
	if n, err := r.Source.ReadAt(b, r.Position); n < len(b) {
		l.corruption.unreadable(err)
		return storageError(err)
	}
	l.mu.Lock()
	entries := slices.Clone(l.epochs.entries)
	l.mu.Unlock()
	at, err := checkBatches(b, from, r.Next, func(h *batch.Header, expected protocol.Offset) error {
		if h.BaseOffset > expected && l.gapFree() {
			return fmt.Errorf("base offset is %d, expected %d", h.BaseOffset, expected)
		}
		return l.checkEpoch(entries, h)
	})
	if err == nil {
		return nil
	}
	if !isCurrent() {
		return storageError(err)
	}
	l.MarkSuspect(at)
	err = fmt.Errorf("%w: offset %d: %w", ErrCorrupt, at, err)
	l.corruption.unreadable(err)
	return fmt.Errorf("%w: %s", storageError(ErrCorrupt), err) // why the bytes are no batch would be an answer to a producer
}

// checkEpoch holds a batch against the history of leader epochs. Where compaction has been, batches may begin before their records do.
func (l *Log) checkEpoch(history []checkpoint.Epoch, h *batch.Header) error {
	if e := covering(history, h.BaseOffset); e >= 0 && h.LeaderEpoch != e && l.gapFree() {
		return fmt.Errorf("leader epoch is %d, expected %d", h.LeaderEpoch, e)
	}
	return nil
}

// checkBatches goes through batches, the first of which holds the offset from, and none of which has a record at or past next. It tells which offset is the first that is not there as it should be.
func checkBatches(b []byte, from, next protocol.Offset, exact func(h *batch.Header, expected protocol.Offset) error) (protocol.Offset, error) {
	at := from
	for first := true; len(b) > 0; first = false {
		var h batch.Header
		if err := batch.ParseHeader(b, &h); err != nil {
			return at, err
		}
		switch {
		case h.Size() > len(b):
			return at, io.ErrUnexpectedEOF
		case !batch.CheckCRC(b[:h.Size()]):
			return at, errBadCRC
		case h.LastOffset() < at, !first && h.BaseOffset < at, h.NextOffset() > next:
			return at, fmt.Errorf("batch with offsets %d to %d is out of order", h.BaseOffset, h.LastOffset())
		}
		if err := exact(&h, at); err != nil {
			return at, err
		}
		at, b = h.NextOffset(), b[h.Size():]
	}
	return at, nil
}

var errBadCRC = errors.New("CRC is wrong")
