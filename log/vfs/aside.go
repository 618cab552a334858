package vfs

import (
	"golang.org/x/sys/unix"
)

// ReadAside reads as io.ReaderAt does, and leaves in the page cache only what was there before: whoever reads all data once must not drive out what others read again.
func ReadAside(f File, p []byte, off int64) (int, error) {
	fd, ok := f.FD()
	if !ok || len(p) == 0 {
		return f.ReadAt(p, off)
	}
	// What is cached comes at once; everything else is an error or a short count here.
	n, err := unix.Preadv2(int(fd), [][]byte{p}, off, unix.RWF_NOWAIT)
	if err == nil && n == len(p) {
		return n, nil
	}
	n, err = f.ReadAt(p, off)
	_ = unix.Fadvise(int(fd), off, int64(n), unix.FADV_DONTNEED) // advice: nothing depends on it
	return n, err
}

// Stride is for who reads a file from one end to the other, a portion of size bytes at off being the last: it has the disk go on with as much behind that, without waiting, and forgets what lies before it. What others have
// in the page cache stays there: if the next portion is in it already nothing is done.
func Stride(f File, off int64, size int) {
	fd, ok := f.FD()
	if !ok || size <= 0 {
		return
	}
	next := off + int64(size)
	var last [1]byte
	if _, err := unix.Preadv2(int(fd), [][]byte{last[:]}, next+int64(size)-1, unix.RWF_NOWAIT); err != unix.EAGAIN {
		return // in the cache, beyond the end, or not to be known
	}
	_ = unix.Fadvise(int(fd), next, int64(size), unix.FADV_WILLNEED) // advice: nothing depends on it
	Uncache(f, max(0, off-2*int64(size)), off)
}

// largestFolio is how many bytes the page cache may keep in one piece. Such a piece goes as a whole or not at all.
const largestFolio = 2 << 20

// Uncache has the page cache forget what lies between two positions and is on the disk, for who goes through a file in order: with the piece that the call before had to leave.
func Uncache(f File, from, to int64) {
	if fd, ok := f.FD(); ok && from < to {
		from -= from % largestFolio
		_ = unix.Fadvise(int(fd), from, to-from, unix.FADV_DONTNEED) // advice: nothing depends on it
	}
}
