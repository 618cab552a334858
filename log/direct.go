package log

// A flush with too many new bytes for the redo log writes the appends that bypass the page cache (see cache.go)
// itself. Smaller flushes leave them to the write-back.

// waitsForDirect tells whether the flush is to write whole blocks directly, before it syncs the log's own file.
func (w *flush) waitsForDirect() bool {
	return w.active != nil && !w.activeDurable && w.active.WaitsForDirect()
}

// writeDirect leaves less than a block of the flush to the page cache. Log.ioLock keeps the file's name stable.
func (w *flush) writeDirect() {
	if w.waitsForDirect() {
		written, err := w.active.WriteOutDirect()
		w.unwritten = err
		w.log.dir().metrics().wroteDirect(written)
	}
}

// writeBlocks writes the active segment's whole blocks directly, and returns their size. It does not sync them, and
// appends go on meanwhile. If the disk is full they stay in memory, and a flush tries again.
func (l *Log) writeBlocks() int64 {
	l.mu.Lock()
	d, active := l.dir(), l.active()
	l.mu.Unlock()
	if active == nil {
		return 0
	}
	written, err := active.WriteBlocks()
	d.metrics().wroteDirect(written)
	if err != nil && !isTransient(err) {
		d.fail(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if written > 0 && active == l.stableActive() {
		l.pending.redoOnly = active.Durable() - active.Written()
	}
	return int64(written)
}
