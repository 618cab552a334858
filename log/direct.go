package log

import (
	"context"
	"slices"
	"sync"

	"ottla/log/segment"
)

// A flush with too many new bytes for the redo log writes the appends that bypass the page cache (see cache.go)
// itself. Smaller flushes leave them to the pieceWriter.

// waitsForDirect tells whether the flush is to write whole blocks directly, before it syncs the log's own file.
func (w *flush) waitsForDirect() bool {
	return w.active != nil && !w.recorded && w.active.WaitsForDirect()
}

// writeDirect leaves less than a block of the flush to the page cache. Log.turn keeps the file's name stable.
func (w *flush) writeDirect() {
	if w.waitsForDirect() {
		written, err := w.active.WriteOutDirect()
		w.unwritten = err
		w.l.dir().metrics().wroteDirect(written)
	}
}

// writeBlocks writes the active segment's whole blocks directly. It does not sync them, and appends go on meanwhile.
func (l *Log) writeBlocks() {
	l.mu.Lock()
	d, active := l.dir(), l.active()
	l.mu.Unlock()
	if active != nil {
		d.writeBlocks(active)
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
// No acknowledgement depends on it, but other writes to the same file wait for the piece under way.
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
