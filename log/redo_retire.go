package log

import (
	"errors"
	"fmt"
	"path"

	"ottla/log/redo"
	"ottla/log/sabotage"
)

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
