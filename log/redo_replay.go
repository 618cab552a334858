package log

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path"
	"slices"

	"ottla/log/redo"
	"ottla/log/segment"
	"ottla/log/vfs"
)

// replay restores the bytes that a crash may have taken from the segments, syncs them and removes the redo
// log. It runs before any log is loaded.
func (d *directory) replay() error {
	files := map[string]struct{}{}
	var bytes int64
	err := redo.Replay(d.fs, d.path, func(e redo.Entry) error {
		if _, ok := parsePartitionDir(e.Dir); !ok {
			return fmt.Errorf("redo log of %s: %q is not a partition directory", d.path, e.Dir)
		}
		name := path.Join(d.path, e.Dir, segment.Name(e.Base, segment.LogSuffix))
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
	names := slices.Sorted(maps.Keys(files))
	errs := make([]error, len(names))
	d.flusher.inParallel(len(names), func(i int) { errs[i] = d.change(names[i], vfs.File.SyncData) })
	if err := cmp.Or(errs...); err != nil {
		return err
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
