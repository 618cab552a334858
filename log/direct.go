package log

import (
	"context"
	"slices"
	"sync"

	"ottla/log/sabotage"
	"ottla/log/segment"
)

// When the appends that bypass the page cache (see cache.go) are written. A flush with too many new bytes
// for the redo log writes them itself. Smaller flushes leave them to the pieceWriter.

// waitingForDirect lists the logs of a pass that want selects and that have blocks to write directly.
func waitingForDirect(work []flush, want func(*flush) bool) (direct []*flush) {
	for i := range work {
		if w := &work[i]; w.active != nil && !w.recorded && w.err == nil && want(w) && w.active.WaitsForDirect() {
			direct = append(direct, w)
		}
	}
	return direct
}

// writeDirect writes the active segment's whole blocks. Log.turn keeps the file's name stable.
func (w *flush) writeDirect() {
	written, err := w.active.WriteOutDirect()
	w.unwritten = err
	w.l.dir().metrics().wroteDirect(written)
}

// writeDirect precedes the sync of the logs' own files, and leaves less than a block to the page cache.
func (d *directory) writeDirect(work []flush) {
	direct := waitingForDirect(work, func(w *flush) bool { return w.unwritten == nil })
	if len(direct) > 0 {
		d.flusher.inParallel(len(direct), func(i int) { direct[i].writeDirect() })
	}
}

// syncBlocks makes the whole blocks of large flushes durable in the logs' own files. The redo log then takes
// the rest, less than a block, which costs half of what a partial page in the page cache does.
func (d *directory) syncBlocks(work []flush) {
	large := waitingForDirect(work, func(w *flush) bool { return w.plain() && !w.little() })
	if len(large) > 0 && !sabotage.On(sabotage.SkipFsync) {
		d.flusher.inParallel(len(large), func(i int) { large[i].syncBlocks() })
	}
}

func (w *flush) syncBlocks() {
	if w.writeDirect(); w.unwritten != nil {
		return
	}
	w.l.mu.Lock()
	written, h := w.active.Written(), w.active.PinDirty()
	w.l.mu.Unlock()
	if h == nil {
		return
	}
	defer h.Release()
	if w.size-written > redoBytes { // the direct write did not take place
		return
	}
	if w.err = h.SyncData(); w.err != nil {
		w.lost = true
		return
	}
	w.l.mu.Lock()
	w.active.SetDurable(min(written, w.size))
	w.l.mu.Unlock()
	// The file stays pinned for a later flush, so this one is complete only if there will be one.
	w.recorded = written > w.size
}

// writeBlocks writes the active segment's whole blocks directly, without a lock and without a sync.
func (l *Log) writeBlocks() {
	if active := l.active(); active != nil {
		l.dir().writeBlocks(active)
	}
}

// writeBlocks leaves the bytes in memory if the disk is full, and a flush tries again.
func (d *directory) writeBlocks(s *segment.Segment) {
	written, err := s.WriteBlocks()
	d.metrics().wroteDirect(written)
	if err != nil && !passing(err) {
		d.fail(err)
	}
}

// pieceWriter writes the records that are durable in the redo log to their own files, one piece at a time.
// No producer waits for it.
type pieceWriter struct {
	dir  *directory
	wake chan struct{} // one token: the queue is not empty

	mu    sync.Mutex
	queue []*segment.Segment
}

// offer queues the active segment of w if it has a piece to write. The caller holds Log.turn.
func (p *pieceWriter) offer(w *flush) {
	w.active.OpenDirect()
	if !w.active.PieceIsDue() {
		return
	}
	p.mu.Lock()
	if !slices.Contains(p.queue, w.active) {
		p.queue = append(p.queue, w.active)
	}
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// next returns nil if the queue is empty.
func (p *pieceWriter) next() *segment.Segment {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		return nil
	}
	s := p.queue[0]
	p.queue = slices.Delete(p.queue, 0, 1)
	return s
}

func (p *pieceWriter) writeAll() {
	for s := p.next(); s != nil; s = p.next() {
		if s.PieceIsDue() {
			p.dir.writeBlocks(s)
		}
	}
}

// run works until ctx ends.
func (p *pieceWriter) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
			p.writeAll()
		}
	}
}
