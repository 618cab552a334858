package log

import (
	"math"
	"time"

	"ottla/log/segment"
)

// Write-back sends the records that are durable in the redo log to their segments on the disk, piece by piece. It
// makes nothing durable, but it leaves little for the segment's next sync, which producers may have to wait for.

// offerWriteBack queues a log whose records the redo log has taken, if it has a piece to write. The caller holds
// Log.ioLock.
func (s *scheduler) offerWriteBack(w *flush) {
	w.active.OpenDirect()
	if w.active.PieceIsDue() || w.size/behindPiece > (w.size-w.newBytes()-w.redoOnly)/behindPiece {
		s.writeBack.add(w.log)
	}
}

// startNextWriteBack starts to write one of the logs, in rotation, and does not wait. Logs too slow to fill a piece
// would otherwise all be written at the end of a generation. A constrained disk saves these small requests.
func (s *scheduler) startNextWriteBack(logs []*Log) {
	if len(logs) > 0 && !s.constrained.Load() {
		logs[s.rotation.Add(1)%uint64(len(logs))].startSync()
	}
}

// writeBackLog writes a log's whole pieces, and its producer snapshot if one is due.
func (s *scheduler) writeBackLog(l *Log) {
	if active := l.active(); active != nil && active.PieceIsDue() {
		s.inTurnAndPause(writeBackWork, l.writeBlocks)
	}
	s.writeBackPieces(l, s.inTurnAndPause)
	if l.isSnapshotDue() {
		s.inTurn(writeBackWork, func() int64 {
			l.mu.Lock()
			l.captureSnapshotIfDue()
			l.mu.Unlock()
			return s.dir.flusher.flushAlone(l)
		})
	}
}

// writeBackPieces writes the whole pieces that the log has in the page cache by now. A log that has fallen behind
// gets larger turns.
func (s *scheduler) writeBackPieces(l *Log, inTurn func(workClass, func() int64) int64) {
	l.mu.Lock()
	left := l.writeBackSpan().Size()
	l.mu.Unlock()
	for size := max(s.piece(), left/4); left > 0; left -= size {
		inTurn(writeBackWork, func() int64 { return l.writeBack(size) })
	}
}

// inTurnAndPause is inTurn that spreads pieces out, because logs that share a load fill theirs at the same time.
// Other work may use the disk during the pause.
func (s *scheduler) inTurnAndPause(class workClass, write func() int64) int64 {
	began := s.now()
	bytes := s.inTurn(class, write)
	s.mu.Lock()
	now := s.now()
	pause, isPaced := began+s.model.spacing(bytes, now)-now, s.pacing && !s.pinned
	s.mu.Unlock()
	if isPaced && pause >= timerSlack {
		time.Sleep(pause)
	}
	return bytes
}

// writeBackSpan returns the whole pieces of the active segment that wait in the page cache. The caller holds mu.
func (l *Log) writeBackSpan() segment.Span {
	active := l.stableActive()
	if active == nil {
		return segment.Span{}
	}
	from := max(active.Durable()-l.pending.redoOnly, 0)
	return segment.Span{From: from, To: max(from, active.Written()/leastPiece*leastPiece)}
}

// writeBack writes about size bytes of writeBackSpan, and returns how many. A failure is that of a sync. It takes
// the directory offline before the file is unpinned, because another descriptor would not report it.
func (l *Log) writeBack(size int64) (bytes int64) {
	var file *segment.Handle
	l.mu.Lock()
	d, span := l.dir(), l.writeBackSpan()
	span.To = min(span.To, (span.From+size+leastPiece-1)/leastPiece*leastPiece)
	if span.Size() > 0 {
		file = l.active().PinDirty()
		l.pending.redoOnly = l.active().Durable() - span.To
	}
	l.mu.Unlock()
	if file == nil {
		return 0
	}
	if err := d.awaitWrites(func() error { return file.WriteBack(span) }); err != nil {
		d.markFailed(err)
	}
	file.Release()
	d.reportFailure()
	return span.Size()
}

// awaitWrites calls wait, which counts as a stalled write if it takes too long.
func (d *directory) awaitWrites(wait func() error) error {
	return d.store.watch.Track("write", d.path, wait)
}

// awaitFile writes back all of a .log file.
func (d *directory) awaitFile(file *segment.Handle) error {
	return d.awaitWrites(func() error { return file.WriteBack(segment.Span{To: math.MaxInt32}) })
}

// writeInTurns sends a span of a new file from the page cache to the disk, with one call of write for each piece.
func (s *scheduler) writeInTurns(span segment.Span, write func(segment.Span) error) (err error) {
	for span.Size() > 0 && err == nil {
		piece := segment.Span{From: span.From, To: min(span.From+s.piece(), span.To)}
		s.inTurn(maintenanceWork, func() int64 {
			err = s.dir.awaitWrites(func() error { return write(piece) })
			return piece.Size()
		})
		span.From = piece.To
	}
	return err
}
