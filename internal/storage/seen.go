package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"sync"

	"ottla/internal/storage/bucket"
	"ottla/log/vfs"
)

// seenName is a file in the first log directory. Its lines are the id of the store that the broker has
// last seen, and the URL and endpoint at which it did.
const seenName = "ottla.store"

// seenFile keeps that file. It only saves a request, so a torn or unreadable one counts as none.
type seenFile struct {
	fs       vfs.FS
	dir      string
	location string
	writing  *sync.Mutex
}

func newSeenFile(c bucket.Config, logDir string) seenFile {
	return seenFile{fs: c.FS, dir: logDir, location: c.String() + "\n" + c.Endpoint, writing: new(sync.Mutex)}
}

func (f seenFile) content(id string) []byte { return []byte(id + "\n" + f.location + "\n") }

func (f seenFile) has(id string) bool {
	want := f.content(id)
	got, err := vfs.ReadFile(f.fs, path.Join(f.dir, seenName), int64(len(want)+1))
	return err == nil && bytes.Equal(got, want)
}

func (f seenFile) record(id string) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	if f.has(id) {
		return nil
	}
	name := path.Join(f.dir, seenName)
	if err := f.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remember the object store: %w", err)
	}
	file, err := f.fs.Create(name)
	if err == nil {
		_, err = file.WriteAt(f.content(id), 0)
		err = errors.Join(err, file.Sync(), file.Close(), f.fs.SyncDir(f.dir))
	}
	if err != nil {
		return fmt.Errorf("remember the object store: %w", err)
	}
	return nil
}
