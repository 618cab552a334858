package bucket

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ottla/internal/base/lazy"
	"ottla/log/vfs"
)

const (
	// tempDir holds the files that are being written. It stays, so a used store is never empty.
	tempDir = ".tmp"
	// A temporary file that has not changed for tempMaxAge was left by a crash. A younger one may belong
	// to another broker that shares the directory.
	tempMaxAge = time.Hour
	// maxFileCalls bounds the threads that a hanging file system can take.
	maxFileCalls = 64
	chunkBytes   = 256 << 10
)

// tempName matches what rand.Text returns. tempDir may be older than the store, and hold a person's files.
var tempName = lazy.Regexp(`^[A-Z2-7]{26,}$`)

var chunks = sync.Pool{New: func() any { return new([chunkBytes]byte) }}

// directory keeps each object in a file whose path below root is its key. Several processes may share it.
type directory struct {
	fs    vfs.FS
	root  string
	inUse func() bool
	slots chan struct{}

	tableMode fs.FileMode

	seen    atomic.Bool  // this process has found or created the store
	created atomic.Bool  // this process has made root and tempDir durable
	swept   atomic.Int64 // when tempDir was last cleaned, in Unix seconds
}

func newDirectory(c Config, root string) (backend, error) {
	if c.Endpoint != "" || c.Region != "" || c.AccessKey != "" || c.SecretKey != "" ||
		c.Credentials != "" && c.Credentials != "static" {
		return nil, errors.New("ottla.storage.url is a directory, so ottla.storage.endpoint, .region, .credentials, " +
			".access.key and .secret.key would have no effect: remove them, or set the URL to s3://BUCKET/PREFIX")
	}
	d := &directory{fs: c.FS, root: root, inUse: c.InUse, slots: make(chan struct{}, maxFileCalls), tableMode: c.TableFileMode}
	if d.fs == nil {
		d.fs = vfs.OS{}
	}
	return d, nil
}

// run calls work on another goroutine, so that the deadline holds when the file system hangs. The caller
// may read what work wrote only if run returns nil.
func (d *directory) run(a *attempt, work func() error) error {
	done := make(chan error, 1)
	select {
	case d.slots <- struct{}{}:
		go func() {
			defer func() { <-d.slots }()
			done <- work()
		}()
	case <-a.ctx.Done():
	}
	select {
	case err := <-done:
		if err == nil || a.ctx.Err() == nil {
			return err
		}
	case <-a.ctx.Done():
	}
	cause := context.Cause(a.ctx)
	if errors.Is(cause, context.DeadlineExceeded) {
		return fmt.Errorf("the file system does not respond (%w): check the disk or mount", cause)
	}
	return cause
}

// present fails if the store was used and is gone. An unmounted file system leaves a directory that is
// missing or empty.
func (d *directory) present() error {
	// Ask this first: another goroutine may create the store after the directory has been read.
	used := d.seen.Load() || d.inUse != nil && d.inUse()
	entries, err := d.fs.ReadDir(d.root)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" }):
		d.seen.Store(true)
	case used:
		return errors.New("the directory is missing or empty, but this cluster has stored objects in it: " +
			"mount its file system, or correct ottla.storage.url. If the objects are gone for good, run " +
			"`ottla storage reclaim --accept-loss`")
	}
	return nil
}

// create makes the store's directories durable, at the first Put.
func (d *directory) create() error {
	if err := d.present(); err != nil {
		return err
	}
	temp := path.Join(d.root, tempDir)
	if _, err := d.fs.Stat(temp); err == nil && d.created.Load() {
		return nil
	}
	if err := d.fs.MkdirAll(temp); err != nil {
		return err
	}
	for dir := d.root; ; dir = path.Dir(dir) {
		// An ancestor that cannot be read or synced is not one that a broker has created.
		err := d.fs.SyncDir(dir)
		foreign := errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EROFS)
		if err != nil && (dir == d.root || !foreign) {
			return err
		}
		if dir == "/" {
			break
		}
	}
	d.seen.Store(true)
	d.created.Store(true)
	return nil
}

func (d *directory) put(a *attempt, key string, body io.ReaderAt, size int64) error {
	return d.run(a, func() error {
		if err := d.create(); err != nil {
			return err
		}
		d.sweep()
		temp := path.Join(d.root, tempDir, rand.Text())
		err := d.write(temp, key, body, size)
		if err == nil {
			err = d.publish(a, temp, path.Join(d.root, key))
		}
		if err != nil {
			_ = d.fs.Remove(temp) // sweep removes it otherwise
		}
		return err
	})
}

func (d *directory) write(name, key string, body io.ReaderAt, size int64) (err error) {
	f, err := d.fs.Create(name)
	if err != nil {
		return err
	}
	defer func() {
		if closeErr := f.Close(); err == nil {
			err = closeErr
		}
	}()
	chunk := chunks.Get().(*[chunkBytes]byte)
	defer chunks.Put(chunk)
	var steps syncSteps
	for offset := int64(0); offset < size; offset += chunkBytes {
		if err := steps.wrote(offset, f.SyncData); err != nil {
			return err
		}
		p := chunk[:min(chunkBytes, size-offset)]
		if _, err := body.ReadAt(p, offset); err != nil {
			return err
		}
		if _, err := f.WriteAt(p, offset); err != nil {
			return err
		}
	}
	if err := d.share(f, key); err != nil {
		return err
	}
	return f.Sync()
}

// share opens a table's file to its readers. All other objects stay private to the broker's user.
func (d *directory) share(f vfs.File, key string) error {
	fd, hasMode := f.FD()
	if d.tableMode == 0 || !hasMode || !strings.HasPrefix(key, "tables/") {
		return nil
	}
	if err := syscall.Fchmod(int(fd), uint32(d.tableMode)); err != nil {
		return fmt.Errorf("apply ottla.iceberg.file.mode: %w", err)
	}
	return nil
}

// publish gives a temporary file its final name, durably.
func (d *directory) publish(a *attempt, temp, name string) error {
	for tries := 1; ; tries++ {
		if err := a.progress(); err != nil {
			return err
		}
		if _, err := d.fs.Stat(temp); err != nil {
			return err // do not create directories in place of a store that has just vanished
		}
		err := d.fs.MkdirAll(path.Dir(name))
		if err == nil {
			err = d.fs.Rename(temp, name)
		}
		if err == nil {
			break
		}
		// A Delete may have removed a directory while it was still empty.
		if raced := errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist); !raced || tries == 10 {
			return err
		}
	}
	// Sync every level: a concurrent Put may have created a directory and not synced its parent yet.
	for dir := path.Dir(name); ; dir = path.Dir(dir) {
		if err := d.fs.SyncDir(dir); err != nil || dir == d.root {
			return err
		}
	}
}

// sweep removes the temporary files of crashed processes. What it fails to remove waits for the next sweep.
func (d *directory) sweep() {
	now, last := time.Now(), d.swept.Load()
	if now.Sub(time.Unix(last, 0)) < tempMaxAge || !d.swept.CompareAndSwap(last, now.Unix()) {
		return
	}
	entries, _ := d.fs.ReadDir(path.Join(d.root, tempDir))
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && now.Sub(info.ModTime()) >= tempMaxAge && tempName().MatchString(e.Name()) {
			_ = d.fs.Remove(path.Join(d.root, tempDir, e.Name()))
		}
	}
}

// absent reports whether err says that a path does not exist.
func absent(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) }

func (d *directory) get(a *attempt, key string, position int64, p []byte) error {
	return d.run(a, func() error {
		f, err := d.fs.OpenReadOnly(path.Join(d.root, key))
		if absent(err) {
			if err := d.present(); err != nil {
				return err
			}
			return ErrNotFound
		}
		if err != nil {
			return err
		}
		defer f.Close()
		d.seen.Store(true)
		size, err := f.Size()
		if err != nil {
			return err
		}
		if int64(len(p)) > size-position {
			return ErrShort
		}
		chunk := chunks.Get().(*[chunkBytes]byte)
		defer chunks.Put(chunk)
		for offset := 0; offset < len(p); offset += chunkBytes {
			part := chunk[:min(chunkBytes, len(p)-offset)]
			if n, err := f.ReadAt(part, position+int64(offset)); n < len(part) {
				return err
			}
			if err := a.deliver(p[offset:], part); err != nil {
				return err
			}
		}
		return nil
	})
}

// list walks the directories that can hold the prefix. Its errors are not transient, so no page is
// fetched again.
func (d *directory) list(prefix string) func(*attempt) (page, error) {
	start, _ := path.Split(prefix)
	w := &walk{directory: d, prefix: prefix, dirs: []string{start}}
	return func(a *attempt) (page, error) {
		var objects []Info
		err := d.run(a, func() (err error) {
			objects, err = w.next(a)
			return err
		})
		if err != nil {
			return page{}, err
		}
		return page{objects, len(w.dirs)+len(w.entries) > 0}, nil
	}
}

// walk is a list in progress. Its directories are relative to the root, and empty or end with "/".
type walk struct {
	*directory
	prefix  string
	dirs    []string // not read yet
	dir     string
	entries []fs.DirEntry // of dir, not visited yet
}

func (w *walk) next(a *attempt) (objects []Info, err error) {
	for steps := 0; steps < maxPageKeys && len(w.dirs)+len(w.entries) > 0; steps++ {
		if err := a.progress(); err != nil {
			return nil, err
		}
		if len(w.entries) == 0 {
			w.dir, w.dirs = w.dirs[len(w.dirs)-1], w.dirs[:len(w.dirs)-1]
			if w.entries, err = w.fs.ReadDir(path.Join(w.root, w.dir)); err != nil && !absent(err) {
				return nil, err
			}
			continue
		}
		entry := w.entries[0]
		w.entries = w.entries[1:]
		key := w.dir + entry.Name()
		if !ValidKey(key) || !strings.HasPrefix(key, w.prefix) || key == "lost+found" {
			continue
		}
		switch info, err := w.fs.Stat(path.Join(w.root, key)); {
		case absent(err): // deleted meanwhile
		case err != nil:
			return nil, err
		case info.IsDir():
			w.dirs = append(w.dirs, key+"/")
		default:
			objects = append(objects, Info{Key: key, Size: info.Size(), Modified: info.ModTime()})
		}
	}
	return objects, w.present()
}

// deleteLimit is low enough for a request to meet its deadline on a slow disk.
func (d *directory) deleteLimit() int { return 100 }

func (d *directory) delete(a *attempt, keys []string) error {
	return d.run(a, func() error {
		changed := map[string]bool{}
		var refused error
		for _, key := range keys {
			// A delete that has been given up must stop, because its caller's checks have aged.
			if err := a.progress(); err != nil {
				return err
			}
			name := path.Join(d.root, key)
			switch err := d.fs.Remove(name); {
			case err == nil || absent(err):
				changed[path.Dir(name)] = true
			case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EBUSY), errors.Is(err, syscall.ENOTEMPTY):
				refused = undeletableError{err}
			default:
				return err
			}
		}
		for _, dir := range slices.Sorted(maps.Keys(changed)) {
			if err := a.progress(); err != nil {
				return err
			}
			if err := d.fs.SyncDir(dir); err != nil && !absent(err) {
				return err
			}
			d.removeEmpty(dir)
		}
		return cmp.Or(d.present(), refused)
	})
}

// removeEmpty removes dir and its ancestors below the root, as far as they are empty.
func (d *directory) removeEmpty(dir string) {
	for ; dir != d.root; dir = path.Dir(dir) {
		// Remove takes files too, and a key's prefix may name one. The slash keeps it from taking a symbolic link.
		if info, err := d.fs.Stat(dir); err != nil || !info.IsDir() || d.fs.Remove(dir+"/") != nil {
			return
		}
	}
}
