package batch

import (
	"errors"

	"ottla/internal/base/mem"
)

// shortenedBytes is what Stream keeps of the key, and of the value, of a record that is too long.
const shortenedBytes = 1 << 10

// blockingTurns is turns for Stream. It is separate so that no producer waits for a visitor that blocks.
var blockingTurns = make(chan struct{}, 1)

// Stream is Visit for a visitor that may block. A batch that decompresses to more than 1 MiB is read one record at a
// time, and those of its records that exceed both 1 MiB and maxRecordBytes are shortened: they have the first 1 KiB of
// their key and of their value, and no headers. The caller bounds the number of concurrent calls. If the codec needs
// the batch in one piece, they take turns.
//
// Errors: those of Reader. Any of them may come after some records have been visited.
func Stream(b []byte, maxDecompressed, maxRecordBytes int, visit func(r *Record, shortened bool) bool) error {
	var r Reader
	defer r.Close()
	if err := r.Reset(b, min(smallWhole, maxDecompressed)); err == nil {
		return r.each(func(rec *Record) bool { return visit(rec, false) })
	} else if !isLarge(err, maxDecompressed) {
		return err
	}
	records := b[HeaderSize:r.h.Size()]
	if inOnePiece(r.h.Attributes.Codec(), records) {
		blockingTurns <- struct{}{}
		defer func() { <-blockingTurns }()
		var held mem.Account
		held.Set(bytesBehind(blockingTurns))
		defer held.Set(0)
	}
	return streamLarge(b, maxDecompressed, max(maxRecordBytes, smallWhole), visit)
}

// streamLarge reads a batch whose header and size the caller has checked.
func streamLarge(b []byte, maxDecompressed, maxRecordBytes int, visit func(r *Record, shortened bool) bool) error {
	var h Header
	h.decode(b)
	w, err := openWalker(b[HeaderSize:h.Size()], &h, stored, maxDecompressed)
	if err != nil {
		return err
	}
	defer w.release()
	w.whole, w.shortenAbove = true, maxRecordBytes
	_, _, err = w.find(&h, func(rec *Record) bool { return !visit(rec, w.skipped) })
	return err
}

// visitOversized is Visit for a batch above largestWhole. It fails at a record above half of that, because a record's
// buffer grows by doubling.
func visitOversized(b []byte, maxDecompressed int, visit func(*Record) bool) error {
	var err, tooLong error
	slowly(turns, func() {
		err = streamLarge(b, maxDecompressed, largestWhole()/2, func(r *Record, shortened bool) bool {
			if shortened {
				tooLong = errTooLarge(largestWhole())
			}
			return !shortened && visit(r)
		})
	})
	return errors.Join(err, tooLong)
}
