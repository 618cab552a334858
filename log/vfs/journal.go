package vfs

import (
	"io/fs"
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// Journal tells whether a file system still writes its journal.
//
// ext4 that gives its journal up (an error, a shutdown) drops the transaction that was open. An fdatasync that is on its way then may find that its transaction is neither open nor being
// committed any more, take that for done, and succeed, although the file's new size and blocks are nowhere. For some milliseconds the same holds for calls that come later. What starts a
// transaction fails from the first moment on: so a sync counts if such a call has succeeded after it.
type Journal interface {
	// Check is an error if the journal was given up: no sync that has not been checked before can be believed. It costs a few microseconds.
	Check() error
	Close() error
}

// ext4Magic is f_type of ext2, ext3 and ext4. No file system of macOS has it.
const ext4Magic = 0xef53

// Journal knows ext4, whose driver also mounts ext2 and ext3. The file is an empty one.
func (OS) Journal(name string) Journal {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return nil
	}
	var kind unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &kind) != nil || kind.Type != ext4Magic {
		_ = f.Close() // nothing was written
		return nil
	}
	j := &osJournal{file: f, fallocate: allocate}
	if counter, err := ext4ErrorCounter(name); err == nil && counter != "" { // without sysfs, syncfs is not used
		j.errors.open(counter)
	}
	return j
}

type osJournal struct {
	file        *os.File
	fallocate   func(fd int, off, n int64) error
	noFallocate atomic.Bool // ext3, ext4 without extents, and the portable build
	errors      ext4Errors
}

// Check starts a journal transaction that changes nothing.
func (j *osJournal) Check() error {
	err := retry(j.startTransaction)
	if err == nil || DiskFull(err) { // a full disk is found inside the transaction
		return j.errors.check()
	}
	return &fs.PathError{Op: "check the file system journal at", Path: j.file.Name(), Err: err}
}

// startTransaction reserves the file's first block, which it has after the first call. Without
// fallocate it truncates the file, which is empty, to its own length.
func (j *osJournal) startTransaction() error {
	fd := int(j.file.Fd())
	if !j.noFallocate.Load() {
		if err := j.fallocate(fd, 0, 1); !notImplemented(err) {
			return err
		}
		j.noFallocate.Store(true)
	}
	return unix.Ftruncate(fd, 0)
}

func (j *osJournal) Close() error {
	if j.errors.counter != nil {
		_ = j.errors.counter.Close() // it was only read
	}
	return j.file.Close()
}

// Journal bypasses the rules.
func (f *Faulty) Journal(name string) Journal { return f.fs.Journal(name) }
