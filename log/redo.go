package log

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"
	"time"

	"ottla/log/redo"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/log/vfs"
)

const (
	// redoBytes is the most that the redo log takes of one log in a pass. Beyond it, a sync of the log's own
	// file costs less.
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
	// passBytes is how much it takes of all logs in a pass, more or less.
	passBytes = 1 << 20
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

	turn   chan struct{} // the token of who writes; what follows is theirs
	file   *redo.Log
	placed bool      // the disk has had space for the files
	pause  time.Time // nothing is written before
	waits  bool      // late is set
	writes uint      // how often it has come
	now    []*Log    // with records in this lap
	past   []*Log    // with records in the lap before that may not be durable in their own files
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
func (r *redoLog) record(work []flush) {
	if sabotage.On(sabotage.SkipFsync) {
		return
	}
	var taken []*flush
	bytes := int64(0)
	for i := range work {
		if w := &work[i]; bytes < passBytes && len(taken) < r.logs && w.little() {
			taken = append(taken, w)
			bytes += w.newBytes()
		}
	}
	if len(taken) == 0 {
		return
	}
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	if r.dir.err() != nil || !r.ready() {
		return
	}
	before := r.file.Size()
	taken, err := r.write(taken)
	if r.file.Size() > before { // also after an error: the frames before it are there, and may count
		r.note(taken)
	}
	r.file.Drop() // what an error has left
	if err != nil && passing(err) {
		r.pause, r.placed = time.Now().Add(redoPause), false
		return
	}
	for _, w := range taken {
		w.recorded, w.err, w.lost = true, err, err != nil
		if w.newEpochs && w.l.lap == r.file.Lap() {
			w.newEpochs, w.lapEpochs = false, true
		}
		if err == nil {
			r.dir.pieces.offer(w)
		}
	}
	if !r.waits {
		r.waits = true
		r.late.Reset(writeTime)
	}
}

// writeOut has the logs' own files take what they have in memory, and the disk begin with one of them, in turns: the syncs at the end of a lap hold everybody up for as long as there is left to write.
func (r *redoLog) writeOut() {
	r.turn <- struct{}{}
	r.waits = false
	r.writes++
	next := r.writes
	logs := slices.Concat(r.past, r.now)
	<-r.turn
	for _, l := range logs {
		l.writeBlocks()
		l.writeOut()
	}
	if len(logs) > 0 {
		logs[next%uint(len(logs))].startSync()
	}
}

// startSync has the disk begin with what is unsynced of the active segment. Nothing is durable by that.
func (l *Log) startSync() {
	var h *segment.Handle
	l.mu.Lock()
	if s := l.active(); s != nil {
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
func (w *flush) little() bool {
	if w.active == nil || !w.plain() || w.l.tp == metadataLog { // its secrets could not be erased here
		return false
	}
	from := w.active.Durable()
	return from >= 0 && from < w.size && w.size-from <= redoBytes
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
	if len(r.now) < r.logs && (r.file.Size() < r.bytes || r.lengthen()) {
		return true
	}
	if len(r.past) > 0 {
		return false
	}
	r.next()
	r.stir()
	return true
}

// lengthen tells whether a generation that has reached the usual size may go on, and reserves disk space
// for that. It leaves the last space of a disk to the records.
func (r *redoLog) lengthen() bool {
	size := r.file.Size()
	if size >= min(int64(len(r.now))*lapBytesPerLog, r.longest) || r.dir.room.left.Load() < r.longest {
		return false
	}
	return r.file.Grow((size/lapGrowth+1)*lapGrowth+2*passBytes) == nil // without the space the generation ends
}

// next begins a lap. That before the last is over, and nobody needs it.
func (r *redoLog) next() {
	r.past, r.now = r.now, nil
	r.file.Turn()
}

// write leaves out logs whose records cannot be read: their own files are synced.
func (r *redoLog) write(taken []*flush) (written []*flush, err error) {
	for i, w := range taken {
		readable, err := r.add(w)
		if err != nil {
			return taken[:i+1], err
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
	err = r.file.Add(path.Base(w.l.path()), w.active.Base(), from, int(w.size-from), func(b []byte) error {
		_, unreadable = h.ReadAt(b, from)
		return unreadable
	})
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

// retire makes the records of the last lap durable in the logs' own files, so that it may be overwritten. If there was none, this lap is the last from now on.
func (r *redoLog) retire() {
	if r.dir.err() != nil {
		return // the redo log may have what the files' own syncs have lost
	}
	r.turn <- struct{}{}
	if len(r.past) == 0 && len(r.now) > 0 {
		r.next()
	}
	past, forget := r.past, r.file.Forgetting()
	<-r.turn
	if len(past) == 0 {
		return
	}
	if sabotage.On(sabotage.EndLapEarly) {
		past = nil
	}
	for _, l := range past {
		l.writeBlocks()
		l.takeTurn()
		err := l.syncFiles()
		if err == nil {
			err = l.saveLapEpochs()
		}
		d := l.dir() // with the token: it cannot move yet
		if waits(err) {
			l.endTurn()
			r.alarm.Reset(lapTime) // until then passes do without
			return
		}
		if err != nil {
			d.failed(err) // before another flush of the log finds nothing left to sync
		}
		l.endTurn()
		d.report()
		if r.dir.err() != nil {
			return
		}
	}
	if err := forget(); err != nil {
		if passing(err) {
			r.alarm.Reset(lapTime) // until then passes do without
			return
		}
		r.dir.fail(err)
		return
	}
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	r.past = nil
	if len(r.now) > 0 {
		r.alarm.Reset(lapTime)
	}
}

// saveLapEpochs writes the checkpoint of epochs, if passes have left that to the end of the lap. Token and errors are as for syncFiles.
func (l *Log) saveLapEpochs() error {
	l.mu.Lock()
	due := l.pending.epochs
	l.mu.Unlock()
	if !due || l.Err() != nil {
		return nil
	}
	if err := l.saveEpochs(); err != nil {
		return fmt.Errorf("%w: %w", errUnwritten, err)
	}
	return nil
}

// errUnwritten says that records, or their epochs, are still in memory alone, but for the redo log.
var errUnwritten = errors.New("cannot write the partition's files")

// waits tells whether syncFiles has failed for want of what comes back, and has lost nothing.
func waits(err error) bool { return errors.Is(err, errUnwritten) && passing(err) }

// syncFiles makes all that was appended so far durable in the log's own files. The caller has the log's token, and tries again after an error that waits: any other is final.
func (l *Log) syncFiles() error {
	var w flush
	l.mu.Lock()
	if w.active = l.active(); w.active != nil {
		w.size = w.active.Size()
		if err := w.active.WriteOut(); err != nil {
			l.mu.Unlock()
			return fmt.Errorf("%w: %w", errUnwritten, err)
		}
	}
	for _, s := range *l.segments.Load() {
		w.take(s)
	}
	l.mu.Unlock()
	w.syncRecords()
	if w.err == nil && len(w.files) > 0 && l.dir().journal != nil {
		w.err = l.dir().journal.Check()
	}
	if w.err != nil || w.active == nil {
		return w.err
	}
	l.mu.Lock()
	w.active.SetDurable(w.size)
	l.mu.Unlock()
	l.uncache(w.active, w.size)
	return nil
}

// leaveRedo comes before files of the log are replaced: what the redo log has of them is made durable here, and must not be put back there any more. The caller has the log's token.
func (l *Log) leaveRedo() error {
	if !l.dir().redo.has(l) {
		return nil
	}
	if err := l.syncFiles(); waits(err) {
		return err
	} else if err != nil {
		l.dir().fail(err) // a full disk, too: what was not synced may be gone
		return err
	}
	err := l.dir().redo.void(l)
	if err != nil && !passing(err) {
		l.dir().fail(err)
	}
	return err
}

// has tells whether the redo log's files have records of the log.
func (r *redoLog) has(l *Log) bool {
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	return r.holds(l.lap)
}

// holds tells whether a lap can be read still.
func (r *redoLog) holds(lap uint64) bool { return lap > 0 && lap+1 >= r.file.Lap() }

// void makes that nothing of the log is put back any more; it has no records there then. The caller has the log's token.
func (r *redoLog) void(l *Log) error {
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	lap := l.lap
	l.lap = 0 // the next records may be another directory's
	if !r.holds(lap) || r.dir.err() != nil || sabotage.On(sabotage.KeepRedo) {
		return nil
	}
	err := r.file.Void(path.Base(l.path()))
	if err == nil {
		err = r.file.Sync()
	}
	if err != nil {
		r.file.Drop()
		l.lap = lap
	}
	return err
}

// remove ends the redo log for good: all logs are durable in their own files.
func (r *redoLog) remove() error {
	return errors.Join(r.file.Close(), redo.Remove(r.dir.fs, r.dir.path))
}

// replay puts back what a crash may have taken from the logs' own files, before anybody looks at them, and ends the redo log that did so. If only the process died the files have
// everything, and are synced.
func (d *directory) replay() error {
	files := map[string]struct{}{}
	var bytes int64
	err := redo.Replay(d.fs, d.path, func(e redo.Entry) error {
		if _, ok := parseFolder(e.Folder); !ok {
			return fmt.Errorf("redo log of %s: %q is not a partition directory", d.path, e.Folder)
		}
		name := path.Join(d.path, e.Folder, segment.Name(e.Base, segment.LogSuffix))
		files[name] = struct{}{}
		bytes += int64(len(e.Bytes))
		return d.change(name, func(f vfs.File) error {
			_, err := f.WriteAt(e.Bytes, e.Position)
			return err
		})
	})
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := d.change(name, vfs.File.SyncData); err != nil {
			return err
		}
	}
	if len(files) > 0 {
		d.logger().Info("replayed the redo log", slog.String("directory", d.path), slog.Int("files", len(files)),
			slog.Int64("bytes", bytes))
	}
	return redo.Remove(d.fs, d.path)
}

// change does something to a file, unless it was deleted.
func (d *directory) change(name string, do func(vfs.File) error) error {
	f, err := d.store.fs.OpenReserved(name) // a node must start on a full disk
	if gone(err) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(do(f), f.Close())
}
