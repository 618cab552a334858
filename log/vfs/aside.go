package vfs

import (
	"errors"
	"io"
)

// ReadAside reads as io.ReaderAt does, and leaves in the page cache only what was there before: whoever reads all data once must not drive out what others read again.
func ReadAside(f File, p []byte, off int64) (int, error) {
	fd, ok := f.FD()
	if !ok || len(p) == 0 {
		return f.ReadAt(p, off)
	}
	if readCached(int(fd), p, off) {
		return len(p), nil
	}
	n, err := f.ReadAt(p, off)
	evict(int(fd), off, int64(n))
	return n, err
}

// Cached tells whether the page cache has the byte at off; true if that is not to be known. Unlike a read that does not wait, asking fetches nothing.
func Cached(f File, off int64) bool {
	fd, ok := f.FD()
	return !ok || resident(int(fd), off)
}

// CachedRange is Cached for all bytes from one position up to another, which the file has.
func CachedRange(f File, from, to int64) bool {
	fd, ok := f.FD()
	return !ok || from >= to || residentRange(int(fd), from, to)
}

// Prefetch reads the bytes from one position up to another into the page cache, and waits for them.
// Unlike a read it does not make the kernel read further ahead.
//
// It returns errors.ErrUnsupported if the page cache lacks the bytes afterwards, as on a file system with a
// cache of its own (ZFS).
func Prefetch(f File, from, to int64) error {
	fd, ok := f.FD()
	if !ok || from >= to {
		return nil
	}
	// The kernel cuts a request short at the device's limit, which may be this low.
	const leastLimit = 128 << 10
	for at := from; at < to && !fullyCached(int(fd), at, to); at += leastLimit {
		prefetch(int(fd), at, to-at)
	}
	var last [1]byte
	if _, err := f.ReadAt(last[:], to-1); err != nil {
		return err
	}
	if !residentRange(int(fd), to-1, to) {
		return errors.ErrUnsupported
	}
	if residentRange(int(fd), from, to) {
		return nil
	}
	// The disk has answered the last request before an earlier one.
	_, err := io.Copy(io.Discard, io.NewSectionReader(f, from, to-from))
	return err
}

// LargestFolio is how many bytes the page cache may keep in one piece. Such a piece goes as a whole or not at all.
const LargestFolio = 2 << 20

// Uncache has the page cache forget what lies between two positions and is on the disk, for who goes through a file in order: with the piece that the call before had to leave.
func Uncache(f File, from, to int64) {
	if fd, ok := f.FD(); ok && from < to {
		from -= from % LargestFolio
		evict(int(fd), from, to-from)
	}
}

// WriteBack sends the bytes between two positions from the page cache to the disk, and waits for them. They are
// durable only after a sync. An error is a failure of that sync, which the kernel does not report again. Where the
// system has no such call, it does nothing.
func WriteBack(f File, from, to int64) error {
	fd, ok := f.FD()
	if !ok || from >= to {
		return nil
	}
	return writeBack(fd, from, to-from)
}
