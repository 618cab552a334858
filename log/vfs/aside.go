package vfs

import (
	"unsafe"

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

// beyondReadahead is farther, in bytes, than the kernel reads ahead by itself.
const beyondReadahead = 16 << 20

// Stride is for who reads a file from one end to the other, a portion of size bytes at off being the last: it has the disk go on with as much behind that, without waiting, and forgets what lies before it. What others have
// in the page cache stays there, which is told by what lies far ahead: the next portion may be there for this reader's sake.
func Stride(f File, off int64, size int) {
	fd, ok := f.FD()
	end, err := f.Size()
	if !ok || err != nil || size <= 0 {
		return
	}
	next := off + int64(size)
	missing := !Cached(f, min(next+int64(size), end)-1)
	if missing {
		_ = unix.Fadvise(int(fd), next, int64(size), unix.FADV_WILLNEED) // advice: nothing depends on it
	}
	if missing || !Cached(f, min(next+beyondReadahead, end)-1) {
		Uncache(f, max(0, off-2*int64(size)), off)
	}
}

// Cached tells whether the page cache has the byte at off; true if that is not to be known. Unlike a read that does not wait, asking fetches nothing.
func Cached(f File, off int64) bool {
	fd, ok := f.FD()
	if !ok {
		return true
	}
	page, err := unix.Mmap(int(fd), off-off%int64(unix.Getpagesize()), 1, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return true
	}
	var resident byte
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&page[0])), 1, uintptr(unsafe.Pointer(&resident)))
	return unix.Munmap(page) != nil || errno != 0 || resident&1 == 1
}

// LargestFolio is how many bytes the page cache may keep in one piece. Such a piece goes as a whole or not at all.
const LargestFolio = 2 << 20

// Uncache has the page cache forget what lies between two positions and is on the disk, for who goes through a file in order: with the piece that the call before had to leave.
func Uncache(f File, from, to int64) {
	if fd, ok := f.FD(); ok && from < to {
		from -= from % LargestFolio
		_ = unix.Fadvise(int(fd), from, to-from, unix.FADV_DONTNEED) // advice: nothing depends on it
	}
}
