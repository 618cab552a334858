package batch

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
	}
	w, err := openWalker(records, &r.h, stored, maxDecompressed)
	if err != nil {
		return err
	}
	defer w.release()
	w.whole, w.shortenAbove = true, max(maxRecordBytes, smallWhole)
	_, _, err = w.find(&r.h, func(rec *Record) bool { return !visit(rec, w.skipped) })
	return err
}
