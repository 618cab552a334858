package log

// This file keeps the note from which a load learns how late the batches beyond ottla-arrivals were. Without it, a
// crash would make the timestamps of a slow clock count as arrivals, and delayed jobs would run early.

import (
	"errors"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"ottla/log/batch"
	"ottla/log/vfs"
)

// lateNotePrefix is followed by milliseconds in the name of an empty file. A name needs no sync of its own.
const lateNotePrefix = "ottla-late-"

// lateHeadroom is the factor by which the lateness may grow before the note changes again.
const lateHeadroom = 4

// lateNote bounds Arrival.LateMs for the batches that ottla-arrivals lacks. Log.mu guards it.
type lateNote struct {
	boundMs  int64 // 0 without a file
	isNeeded bool  // a batch was late since the last save of the arrivals began
	// durableAt is the durable end offset from which the name is durable too.
	durableAt int64
}

func parseLateNote(name string) (boundMs int64, ok bool) {
	digits, ok := strings.CutPrefix(name, lateNotePrefix)
	if !ok {
		return 0, false
	}
	boundMs, err := strconv.ParseInt(digits, 10, 64)
	return boundMs, err == nil && boundMs > 0
}

func (n lateNote) path(dir string) string {
	return path.Join(dir, lateNotePrefix+strconv.FormatInt(n.boundMs, 10))
}

// create writes the note, if there is one, into a partition directory.
func (n lateNote) create(fsys vfs.FS, dir string) error {
	if n.boundMs == 0 {
		return nil
	}
	return createEmpty(fsys, n.path(dir))
}

// createEmpty creates a file, unless it exists.
func createEmpty(fsys vfs.FS, name string) error {
	f, err := fsys.Create(name)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.Close()
}

// noteLateness raises the note before later batches are written. The flush that acknowledges them makes the name
// durable, but a power cut before that could keep a batch without it. So a job with a delay or TTL waits for a sync.
// Other batches do not, because after a stall all partitions get late ones at once. The caller holds mu.
func (l *Log) noteLateness(batches []byte, a Arrival, c *Config) error {
	note := &l.arrivals.late
	if a.LateMs == 0 || l.tp == metadataLog {
		return nil
	}
	note.isNeeded = true
	if a.LateMs > note.boundMs {
		next := lateNote{boundMs: lateHeadroom * min(a.LateMs, nowMs()), isNeeded: true, durableAt: l.end.Load() + 1}
		err := l.dir().fs.Rename(note.path(l.path()), next.path(l.path()))
		if gone(err) { // the first note
			err = next.create(l.dir().fs, l.path())
		}
		if err != nil {
			return l.fileFailed(err)
		}
		*note, l.pending.newFiles = next, true
	}
	if c.Durable && l.durable.Load() < note.durableAt && batch.MayCountFromArrival(batches) {
		if err := l.syncDir(); err != nil {
			return l.fileFailed(err)
		}
		note.durableAt = 0
	}
	return nil
}

// dropLateNote removes the note once a save has covered all late batches. The caller holds Log.ioLock.
func (l *Log) dropLateNote() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	note := &l.arrivals.late
	if note.boundMs == 0 || note.isNeeded {
		return nil
	}
	if err := l.dir().fs.Remove(note.path(l.path())); err != nil && !gone(err) {
		return err
	}
	note.boundMs = 0
	return nil
}
