package log

import (
	"context"
	"path"
	"slices"
	"time"

	"ottla/internal/base/async"
	"ottla/log/redo"
	"ottla/log/sabotage"
	"ottla/log/segment"
)

// What one group commit writes to the redo log.
const (
	// redoBytes is the usual limit for one log. Beyond it, a sync of the log's own file costs less.
	redoBytes = redo.MaxBytes
	// The files always have space for commitBytes. A group commit writes up to maxCommitBytes if the disk has space.
	// Each log beyond the limit syncs its own file, and that delay makes the next group commit larger still.
	commitBytes    = 1 << 20
	maxCommitBytes = 16 << 20
	// requestSaving multiplies redoBytes and generationBytesPerLog on a disk that is short of requests.
	requestSaving = 4
)

// When a generation ends. A start after a crash replays at most two. Long generations need fewer syncs of the logs'
// own files, and leave those syncs time to finish before the next generation is full.
const (
	// A generation usually has generationBytes. On a small disk it has 1/generationDiskShare of the disk, but at
	// least minGenerationBytes.
	generationBytes     = 32 << 20
	minGenerationBytes  = 8 << 20
	generationDiskShare = 512
	// Each log costs a sync at the end. So a generation with many logs goes on until it has generationBytesPerLog
	// for each, up to maxGenerationBytes. It reserves disk space for that in steps of generationGrowth.
	generationBytesPerLog = 256 << 10
	maxGenerationBytes    = 128 << 20
	generationGrowth      = 8 << 20
	// generationLogs is about how many logs a generation takes. Their files stay open until it ends.
	generationLogs = 2048
	// generationTime is how long records may be durable in the redo log alone.
	generationTime = 5 * time.Second
)

const (
	// writeOutDelay is how long durable records may wait in memory before they are written to their segment.
	// Backups and other tools read the segments of a running node.
	writeOutDelay = 100 * time.Millisecond
	// redoPause is how long group commits bypass the redo log after a transient error, such as a full disk.
	redoPause = 10 * time.Second
)

// redoLog is the write-ahead log of a log directory. A group commit copies the small appends of many logs into it,
// and so syncs one file instead of many. Package redo has the format.
//
// Two files are overwritten in alternation, and one use of a file is a generation. When a generation ends, a goroutine
// retires it by syncing the segments that it covers (redo_retire.go). Only then may its file be reused. If the next
// generation is full before that, group commits sync each log's own file.
type redoLog struct {
	dir        *directory
	usualBytes int64 // generationBytes for this disk
	maxBytes   int64 // maxGenerationBytes for this disk
	maxLogs    int   // generationLogs for this node's limit of open files

	retireDue     chan struct{} // signals that a generation is full or too old
	retireTimer   *time.Timer
	writeOutDue   chan struct{} // signals that writeOutDelay has passed
	writeOutTimer *time.Timer

	writeLock semaphore // held while the redo log is written; guards the fields below
	file      *redo.Log
	used      [2]int64 // bytes of each file that have been written, and are overwritten without a journal commit
	// failedGeneration is a generation in which a write has failed, and may have left valid frames. It takes no more
	// records, so that no new frame can end where one of those begins.
	failedGeneration  uint64
	hasSpace          bool      // the disk has had space for the files
	pausedUntil       time.Time // see redoPause
	writeOutScheduled bool      // writeOutTimer is set
	current           []*Log    // the logs with records in the current generation
	previous          []*Log    // those of the previous one, whose own files may not be synced yet
	retiring          bool      // the previous generation's file must not be reused yet, even if previous is empty
}

func newRedoLog(d *directory) *redoLog {
	longest := int64(minGenerationBytes)
	if disk, err := d.fs.Space(d.path); err == nil {
		longest = min(max(longest, disk.Total/generationDiskShare), maxGenerationBytes)
	}
	usual := min(longest, generationBytes)
	r := &redoLog{
		dir: d, usualBytes: usual, maxBytes: longest, maxLogs: d.store.logsPerGeneration(),
		retireDue: make(chan struct{}, 1), writeOutDue: make(chan struct{}, 1), writeLock: newSemaphore(),
		file: redo.New(d.fs, d.path, usual+2*commitBytes),
	}
	r.retireTimer = time.AfterFunc(time.Hour, func() { async.Signal(r.retireDue) })
	r.retireTimer.Stop()
	r.writeOutTimer = time.AfterFunc(time.Hour, func() { r.writeOutDue <- struct{}{} })
	r.writeOutTimer.Stop()
	return r
}

// commit makes those flushes durable that have few new records and no other work. It leaves the others to the logs' own
// files. It returns how many round trips to the disk it took. The caller holds each Log.ioLock.
func (r *redoLog) commit(work []flush) (trips int) {
	if sabotage.On(sabotage.SkipFsync) {
		return 0
	}
	var few [16]*flush // a small group commit allocates nothing
	perLog := r.dir.disk.redoLimit()
	taken, bytes := r.choose(few[:0], work, perLog, max(commitBytes, r.maxBytes/(maxGenerationBytes/maxCommitBytes)))
	if len(taken) == 0 {
		return 0
	}
	r.writeLock.acquire()
	defer r.writeLock.release()
	if r.dir.err() != nil || !r.ready() {
		return 0
	}
	if bytes > commitBytes+redoBytes && !r.reserve(r.file.Size()+bytes) {
		taken, _ = r.choose(taken[:0], work, min(perLog, redoBytes), commitBytes)
	}
	before := r.file.Size()
	taken, err := r.write(taken)
	if err != nil && r.file.IsOpen() {
		r.failedGeneration = r.file.Generation()
	}
	if r.file.Size() > before || r.failedGeneration == r.file.Generation() {
		r.track(taken)
	}
	r.file.Drop() // entries that an error has left unwritten
	if err != nil && isTransient(err) {
		r.pausedUntil, r.hasSpace = time.Now().Add(redoPause), false
		return 0
	}
	for _, w := range taken {
		w.activeDurable, w.err, w.syncFailed = true, err, err != nil
		if w.writeEpochs && w.log.flushing.generation == r.file.Generation() {
			w.writeEpochs, w.deferEpochs = false, true
		}
		if err == nil {
			r.dir.disk.offerWriteBack(w)
		}
	}
	if !r.writeOutScheduled {
		r.writeOutScheduled = true
		r.writeOutTimer.Reset(writeOutDelay)
	}
	if used := &r.used[r.file.Generation()%2]; r.file.Size() > *used {
		*used = r.file.Size()
		return syncTrips
	}
	return 1
}

// choose appends to taken the flushes that fit the redo log, until their new bytes reach limit.
func (r *redoLog) choose(taken []*flush, work []flush, perLog, limit int64) (_ []*flush, bytes int64) {
	for i := range work {
		if w := &work[i]; bytes < limit && len(taken) < r.maxLogs && w.fitsRedoLog(perLog) {
			taken = append(taken, w)
			bytes += w.newBytes()
		}
	}
	return taken, bytes
}

// writeOut puts the records that wait in memory into their logs' own files.
func (r *redoLog) writeOut() {
	r.writeLock.acquire()
	r.writeOutScheduled = false
	logs := slices.Concat(r.previous, r.current)
	r.writeLock.release()
	for _, l := range logs {
		l.writeBlocks()
		l.writeOut()
	}
	r.dir.disk.startNextWriteBack(logs)
}

// startSync starts the write-back of the active segment. It does not wait, and makes nothing durable.
func (l *Log) startSync() {
	var h *segment.Handle
	l.mu.Lock()
	if s := l.stableActive(); s != nil { // a truncation changes its segment without mu
		h = s.PinDirty()
	}
	l.mu.Unlock()
	if h != nil {
		h.StartSync()
		h.Release()
	}
}

// track records that the current generation has entries of these logs.
func (r *redoLog) track(taken []*flush) {
	for _, w := range taken {
		if w.log.flushing.generation != r.file.Generation() {
			w.log.flushing.generation = r.file.Generation()
			r.current = append(r.current, w.log)
		}
	}
}

// fitsRedoLog reports whether an entry of at most limit bytes can replace the sync of w. The metadata log never uses
// the redo log, because its secrets could not be erased there.
func (w *flush) fitsRedoLog(limit int64) bool {
	if w.active == nil || !w.onlyRecords() || w.log.tp == metadataLog {
		return false
	}
	from := w.active.Durable()
	return from >= 0 && from < w.size && w.size-from <= limit
}

// ready reports whether the redo log can take records. If the current generation is full and the previous one is
// retired, it begins the next. The caller holds writeLock.
func (r *redoLog) ready() bool {
	if !r.pausedUntil.IsZero() && time.Now().Before(r.pausedUntil) {
		return false
	}
	if !r.hasSpace {
		r.hasSpace = r.dir.space.takeSpare(2 * (r.usualBytes + 2*commitBytes))
	}
	if !r.hasSpace {
		return false
	}
	if len(r.current) == 0 {
		r.retireTimer.Reset(generationTime)
	}
	isOpen := len(r.current) < r.maxLogs && r.failedGeneration != r.file.Generation()
	if isOpen && (r.file.Size() < r.usualBytes || r.lengthen()) {
		return true
	}
	if r.retiring {
		return false
	}
	r.nextGeneration()
	async.Signal(r.retireDue)
	return true
}

// lengthen reports whether a generation that has reached the usual size may go on, and reserves disk space for that.
func (r *redoLog) lengthen() bool {
	size := r.file.Size()
	return size < r.capacity() && r.reserve(size)
}

// capacity is the size at which the current generation ends, if the disk has space. The caller holds writeLock.
func (r *redoLog) capacity() int64 {
	bytes := int64(len(r.current)) * generationBytesPerLog
	if r.dir.disk.fewRequests.Load() {
		bytes *= requestSaving
	}
	return max(r.usualBytes, min(bytes, r.maxBytes))
}

// reserve makes the generation's file large enough for size bytes and a further group commit. It leaves the last free
// space of a disk to the segments.
func (r *redoLog) reserve(size int64) bool {
	needed := (size/generationGrowth+1)*generationGrowth + 2*commitBytes
	return r.dir.space.left.Load() >= r.maxBytes && r.file.Grow(needed) == nil
}

// nextGeneration ends the current generation. The previous one must be retired, because its file is reused.
func (r *redoLog) nextGeneration() {
	r.previous, r.current, r.retiring = r.current, nil, true
	r.file.NextGeneration()
}

// write appends the new records of each log, and syncs the redo log once. It leaves out a log whose records cannot be
// read, and that log then syncs its own file.
func (r *redoLog) write(taken []*flush) (written []*flush, err error) {
	written = taken[:0]
	for _, w := range taken {
		readable, err := r.add(w)
		if err != nil {
			return append(written, w), err
		}
		if readable {
			written = append(written, w)
		}
	}
	return written, r.file.Sync()
}

// add copies one log's new records from its active segment into the redo log.
func (r *redoLog) add(w *flush) (readable bool, err error) {
	w.log.mu.Lock()
	from, h := w.active.Durable(), w.active.PinDirty()
	w.log.mu.Unlock()
	if h == nil {
		return true, nil // another flush of the log's own file came first
	}
	defer h.Release()
	var unreadable error
	for at := from; at < w.size && err == nil; at += redo.MaxBytes {
		size := int(min(w.size-at, redo.MaxBytes))
		err = r.file.Add(path.Base(w.log.path()), w.active.Base(), at, size, func(b []byte) error {
			_, unreadable = h.ReadAt(b, at)
			return unreadable
		})
		if unreadable != nil && at > from {
			r.track([]*flush{w}) // a truncation has to invalidate the entries so far
		}
	}
	if unreadable != nil {
		w.log.corruption.unreadable(unreadable)
		return false, nil
	}
	return true, err
}

// run retires generations, and writes out records that wait in memory, until ctx ends.
func (r *redoLog) run(ctx context.Context) {
	defer r.retireTimer.Stop()
	defer r.writeOutTimer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.retireDue:
			r.retire()
		case <-r.writeOutDue:
			r.writeOut()
		}
	}
}
