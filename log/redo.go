package log

import (
	"context"
	"path"
	"slices"
	"time"

	"ottla/log/redo"
	"ottla/log/sabotage"
	"ottla/log/segment"
)

const (
	// redoBytes is the most that the redo log usually takes of one log in a pass. Beyond it, a sync of the log's
	// own file costs less.
	redoBytes = redo.MaxBytes
	// lapBytes is how long a lap of the redo log is, more or less: what a start after a crash has to put back is no more than two of them. On a small disk it is a part of it, down to leastLap. A long one means that logs'
	// own files are synced for more bytes at a time, and are done before the next lap ends, so that passes need not do without.
	lapBytes = 32 << 20
	leastLap = 8 << 20
	lapPart  = 512
	// A generation of many logs goes on until it has lapBytesPerLog for each, up to longestLap, because each
	// of them costs a sync at its end. It takes disk space for that in steps of lapGrowth.
	lapBytesPerLog = 256 << 10
	longestLap     = 128 << 20
	lapGrowth      = 8 << 20
	// requestSaving multiplies redoBytes and lapBytesPerLog on a disk that is short of requests.
	requestSaving = 4
	// The files always have space for a pass of passBytes. A pass takes up to maxPassBytes if the disk has space:
	// each log beyond the limit syncs its own file, and the slower pass makes the next one larger still.
	passBytes    = 1 << 20
	maxPassBytes = 16 << 20
	// lapLogs is how many logs a lap is for, more or less, and a pass at most: the files of all of them stay open until it is over.
	lapLogs = 2048
	// lapTime is how long records may be in the redo log without being durable in their own file.
	lapTime = 5 * time.Second
	// writeTime is how long records may be in memory and the redo log alone while nothing else is written: backups and tools that read the files are to find them there.
	writeTime = 100 * time.Millisecond
	// redoPause is how long passes do without after a full disk.
	redoPause = 10 * time.Second
)

// redoLog has the flusher's passes sync one file instead of many: see package redo. A pass writes down there what was appended to logs with few new bytes. When a lap is over, a goroutine
// syncs the logs' own files; the next lap but one overwrites it, and until these syncs are done passes do without.
type redoLog struct {
	dir     *directory
	bytes   int64         // see lapBytes
	longest int64         // see longestLap
	logs    int           // see lapLogs
	wake    chan struct{} // signals that a generation is full or too old
	alarm   *time.Timer   // signals wake some time after a generation has begun
	idle    chan struct{} // signals that bytes in memory are due to be written
	late    *time.Timer   // signals idle

	turn chan struct{} // the token of who writes; what follows is theirs
	file *redo.Log
	used [2]int64 // bytes of each file that have been written, and are overwritten without a journal commit
	// spoiled is a generation in which a write has failed, and may have left frames that count. It takes no more
	// records, so that no new frame can end where one of those begins.
	spoiled uint64
	placed  bool      // the disk has had space for the files
	pause   time.Time // nothing is written before
	waits   bool      // late is set
	now     []*Log    // with records in this lap
	past    []*Log    // with records in the lap before that may not be durable in their own files
	// retiring says that the previous generation's file must not be reused yet. past may be empty meanwhile.
	retiring bool
}

func newRedoLog(d *directory) *redoLog {
	longest := int64(leastLap)
	if disk, err := d.fs.Space(d.path); err == nil {
		longest = min(max(longest, disk.Total/lapPart), longestLap)
	}
	bytes := min(longest, lapBytes)
	r := &redoLog{
		dir: d, bytes: bytes, longest: longest, logs: d.store.logsPerLap(),
		wake: make(chan struct{}, 1), idle: make(chan struct{}, 1), turn: make(chan struct{}, 1),
		file: redo.New(d.fs, d.path, bytes+2*passBytes),
	}
	r.alarm = time.AfterFunc(time.Hour, r.stir)
	r.alarm.Stop()
	r.late = time.AfterFunc(time.Hour, func() { r.idle <- struct{}{} })
	r.late.Stop()
	return r
}

func (r *redoLog) stir() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// record makes those logs durable that have little to sync and nothing else to do. What it cannot do is left to the logs' own files. The caller has the tokens of all logs.
// It returns how many round trips to the disk that has taken.
func (r *redoLog) record(work []flush) (trips int) {
	if sabotage.On(sabotage.SkipFsync) {
		return 0
	}
	var few [16]*flush // a small pass allocates nothing
	perLog := r.dir.disk.redoLimit()
	taken, bytes := r.choose(few[:0], work, perLog, max(passBytes, r.longest/(longestLap/maxPassBytes)))
	if len(taken) == 0 {
		return 0
	}
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	if r.dir.err() != nil || !r.ready() {
		return 0
	}
	if bytes > passBytes+redoBytes && !r.reserve(r.file.Size()+bytes) {
		taken, _ = r.choose(taken[:0], work, min(perLog, redoBytes), passBytes)
	}
	before := r.file.Size()
	taken, err := r.write(taken)
	if err != nil && r.file.IsOpen() {
		r.spoiled = r.file.Lap()
	}
	if r.file.Size() > before || r.spoiled == r.file.Lap() {
		r.note(taken)
	}
	r.file.Drop() // what an error has left
	if err != nil && passing(err) {
		r.pause, r.placed = time.Now().Add(redoPause), false
		return 0
	}
	for _, w := range taken {
		w.recorded, w.err, w.lost = true, err, err != nil
		if w.newEpochs && w.l.lap == r.file.Lap() {
			w.newEpochs, w.lapEpochs = false, true
		}
		if err == nil {
			r.dir.disk.offerWriteBack(w)
		}
	}
	if !r.waits {
		r.waits = true
		r.late.Reset(writeTime)
	}
	if used := &r.used[r.file.Lap()%2]; r.file.Size() > *used {
		*used = r.file.Size()
		return syncTrips
	}
	return 1
}

// choose appends to taken the flushes that the redo log can stand for, until their new bytes reach a limit.
func (r *redoLog) choose(taken []*flush, work []flush, perLog, limit int64) (_ []*flush, bytes int64) {
	for i := range work {
		if w := &work[i]; bytes < limit && len(taken) < r.logs && w.little(perLog) {
			taken = append(taken, w)
			bytes += w.newBytes()
		}
	}
	return taken, bytes
}

// writeOut puts the records that wait in memory into their logs' own files.
func (r *redoLog) writeOut() {
	r.turn <- struct{}{}
	r.waits = false
	logs := slices.Concat(r.past, r.now)
	<-r.turn
	for _, l := range logs {
		l.writeBlocks()
		l.writeOut()
	}
	r.dir.disk.startNextWriteBack(logs)
}

// startSync has the disk begin with what is unsynced of the active segment. Nothing is durable by that.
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

// note makes this lap one with records of the logs.
func (r *redoLog) note(taken []*flush) {
	for _, w := range taken {
		if w.l.lap != r.file.Lap() {
			w.l.lap = r.file.Lap()
			r.now = append(r.now, w.l)
		}
	}
}

// little tells whether the redo log can stand for w.
func (w *flush) little(limit int64) bool {
	if w.active == nil || !w.plain() || w.l.tp == metadataLog { // its secrets could not be erased here
		return false
	}
	from := w.active.Durable()
	return from >= 0 && from < w.size && w.size-from <= limit
}

// ready tells whether this lap takes more, or begins the next if the one before can be overwritten.
func (r *redoLog) ready() bool {
	if !r.pause.IsZero() && time.Now().Before(r.pause) {
		return false
	}
	if !r.placed {
		r.placed = r.dir.room.takeSpare(2 * (r.bytes + 2*passBytes))
	}
	if !r.placed {
		return false
	}
	if len(r.now) == 0 {
		r.alarm.Reset(lapTime)
	}
	if len(r.now) < r.logs && r.spoiled != r.file.Lap() && (r.file.Size() < r.bytes || r.lengthen()) {
		return true
	}
	if r.retiring {
		return false
	}
	r.next()
	r.stir()
	return true
}

// lengthen tells whether a generation that has reached the usual size may go on, and reserves disk space
// for that.
func (r *redoLog) lengthen() bool {
	size := r.file.Size()
	return size < r.capacity() && r.reserve(size)
}

// capacity is the size at which the current generation ends, if the disk has space. The caller holds turn.
func (r *redoLog) capacity() int64 {
	bytes := int64(len(r.now)) * lapBytesPerLog
	if r.dir.disk.fewRequests.Load() {
		bytes *= requestSaving
	}
	return max(r.bytes, min(bytes, r.longest))
}

// reserve makes the generation's file large enough for size bytes and a further pass. It leaves the last space of a
// disk to the records.
func (r *redoLog) reserve(size int64) bool {
	return r.dir.room.left.Load() >= r.longest && r.file.Grow((size/lapGrowth+1)*lapGrowth+2*passBytes) == nil
}

// next begins a lap. That before the last is over, and nobody needs it.
func (r *redoLog) next() {
	r.past, r.now, r.retiring = r.now, nil, true
	r.file.Turn()
}

// write leaves out logs whose records cannot be read: their own files are synced.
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

func (r *redoLog) add(w *flush) (readable bool, err error) {
	w.l.mu.Lock()
	from, h := w.active.Durable(), w.active.PinDirty()
	w.l.mu.Unlock()
	if h == nil {
		return true, nil // another flush of the log's own file came first
	}
	defer h.Release()
	var unreadable error
	for at := from; at < w.size && err == nil; at += redo.MaxBytes {
		size := int(min(w.size-at, redo.MaxBytes))
		err = r.file.Add(path.Base(w.l.path()), w.active.Base(), at, size, func(b []byte) error {
			_, unreadable = h.ReadAt(b, at)
			return unreadable
		})
		if unreadable != nil && at > from {
			r.note([]*flush{w}) // a truncation has to void the earlier entries
		}
	}
	if unreadable != nil {
		w.l.corruption.unreadable(unreadable)
		return false, nil
	}
	return true, err
}

// run ends laps until ctx does.
func (r *redoLog) run(ctx context.Context) {
	defer r.alarm.Stop()
	defer r.late.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
			r.retire()
		case <-r.idle:
			r.writeOut()
		}
	}
}
