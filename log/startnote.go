package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// startNote has the start offsets up to which retention has deleted segments ahead of the checkpoints,
// because the disk was full. It tells a load after a crash that those segments are not missing.
//
// The note is the name of a file in the partition's directory, and the file's contents mean nothing. There
// is at most one. A load removes it once the checkpoints have caught up.
//
// Invariant: local ≤ the base offset of a loaded log's first segment, unless the disk was too full for the
// load to lower the note. A higher note would hide the loss of segments, so it goes when the log is emptied.
type startNote struct{ log, local protocol.Offset }

// The suffix makes earlier releases remove the file.
const startNoteFormat = "%020d.%020d.start" + segment.DeletedSuffix

func (n startNote) name() string { return fmt.Sprintf(startNoteFormat, n.local, n.log) }

func parseStartNote(name string) (n startNote, ok bool) {
	if !strings.HasSuffix(name, segment.DeletedSuffix) { // every load asks about every file, and Sscanf is slow
		return startNote{}, false
	}
	_, err := fmt.Sscanf(name, startNoteFormat, &n.local, &n.log)
	return n, err == nil && n.name() == name
}

// readStartNote returns the note in a partition's directory, or the zero value.
func readStartNote(fsys vfs.FS, dir string) (n startNote, found bool, err error) {
	entries, err := fsys.ReadDir(dir)
	for _, e := range entries {
		if n, ok := parseStartNote(e.Name()); ok {
			return n, true, err
		}
	}
	return startNote{}, false, err
}

// write makes the note durable. A full XFS disk refuses even an empty file, so it renames the previous note
// or an index of old, a segment that has left the log. The caller holds Log.ioLock.
func (n startNote) write(l *Log, old *segment.Segment) error {
	fsys, dir := l.dir().fs, l.path()
	previous, found, err := readStartNote(fsys, dir)
	if err != nil {
		return err
	}
	spare := []string{segment.Name(old.Base(), segment.TimeIndexSuffix), segment.Name(old.Base(), segment.IndexSuffix)}
	if found {
		spare = []string{previous.name()}
	}
	to := path.Join(dir, n.name())
	old.Close() // or a reader could miss the index, and take the log offline
	for _, name := range spare {
		if err = fsys.Rename(path.Join(dir, name), to); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = createEmpty(fsys, to)
	}
	if err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

// removeStartNote durably removes the note, if there is one.
func (l *Log) removeStartNote() error {
	fsys, dir := l.dir().fs, l.path()
	note, found, err := readStartNote(fsys, dir)
	if !found || err != nil {
		return err
	}
	if err := fsys.Remove(path.Join(dir, note.name())); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

// fit is for a load that has found the note and the segments. It removes a note that the checkpoints have
// caught up with, and lowers one whose deletions a crash has cut short.
func (n startNote) fit(l *Log, found []*segment.Segment) error {
	fsys, dir := l.dir().fs, l.path()
	_, start, _ := l.dir().checkpoints.startOffsetsOf(l.tp, l.config.Load())
	if len(found) == 0 || min(n.local, found[0].Base()) <= start {
		return l.removeStartNote()
	}
	base := found[0].Base()
	if n.local <= base {
		return nil
	}
	lowered := startNote{log: min(n.log, base), local: base}
	if err := fsys.Rename(path.Join(dir, n.name()), path.Join(dir, lowered.name())); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}
