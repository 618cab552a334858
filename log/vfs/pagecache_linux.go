//go:build linux && !portable

package vfs

import (
	"errors"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// readCached fills p if the page cache has all of it, without waiting for the disk.
func readCached(fd int, p []byte, off int64) bool {
	n, err := unix.Preadv2(fd, [][]byte{p}, off, unix.RWF_NOWAIT)
	return err == nil && n == len(p)
}

// prefetch and evict are advice, so their errors do not matter.
func prefetch(fd int, off, n int64) { _ = unix.Fadvise(fd, off, n, unix.FADV_WILLNEED) }
func evict(fd int, off, n int64)    { _ = unix.Fadvise(fd, off, n, unix.FADV_DONTNEED) }

// resident tells whether the page cache has the byte at off; true if the kernel does not tell.
func resident(fd int, off int64) bool { return allPagesResident(fd, off, off+1) }

// allPagesResident is resident for every page of a range. The last page alone says little, because a fetch has just
// read the batch header that follows its range.
func allPagesResident(fd int, from, to int64) bool {
	var states [1024]byte // one for each page
	page := int64(unix.Getpagesize())
	step := int64(len(states)) * page
	for at := from - from%page; at < to; at += step {
		size := min(to-at, step)
		mapped, err := unix.Mmap(fd, at, int(size), unix.PROT_READ, unix.MAP_SHARED)
		if err != nil {
			return true
		}
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), uintptr(size),
			uintptr(unsafe.Pointer(&states[0])))
		if unix.Munmap(mapped) != nil || errno != 0 {
			return true
		}
		for _, state := range states[:(size+page-1)/page] {
			if state&1 == 0 {
				return false
			}
		}
	}
	return true
}

// residentRange tells whether the page cache has the bytes from one position up to another, or is
// reading them. Without cachestat, which Linux has from 6.5 and a sandbox may deny, bytes that are
// being read count as missing.
func residentRange(fd int, from, to int64) bool {
	cached, known := allPagesCached(fd, from, to)
	if !known {
		return allPagesResident(fd, from, to)
	}
	return cached
}

// fullyCached is like residentRange, but false without cachestat.
func fullyCached(fd int, from, to int64) bool {
	cached, _ := allPagesCached(fd, from, to)
	return cached
}

// allPagesCached reports whether the page cache has, or is reading, every page of a range.
func allPagesCached(fd int, from, to int64) (cached, known bool) {
	var stat unix.Cachestat_t
	span := unix.CachestatRange{Off: uint64(from), Len: uint64(to - from)}
	if unix.Cachestat(uint(fd), &span, &stat, 0) != nil {
		return false, false
	}
	page := int64(unix.Getpagesize())
	return int64(stat.Cache) > (to-1)/page-from/page, true
}

// bypassCache sets O_DIRECT if the kernel reports that multiples of DirectBlock are aligned.
func bypassCache(fd uintptr) bool {
	var s unix.Statx_t
	if unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &s) != nil || s.Mask&unix.STATX_DIOALIGN == 0 {
		return false
	}
	if s.Dio_offset_align == 0 || max(s.Dio_offset_align, s.Dio_mem_align) > DirectBlock {
		return false
	}
	return setDirect(fd)
}

func setDirect(fd uintptr) bool {
	_, err := unix.FcntlInt(fd, unix.F_SETFL, unix.O_DIRECT)
	return err == nil
}

func writeBack(fd uintptr, off, n int64) error {
	err := awaitRange(fd, off, n)
	// A sandbox that denies the call also denies one that does nothing, which cannot report a failed write.
	mayBeDenied := errors.Is(err, errors.ErrUnsupported) || errors.Is(err, unix.EPERM)
	if err == unix.ENOSYS || (mayBeDenied && unix.SyncFileRange(int(fd), 0, 0, 0) == err) {
		return nil
	}
	return os.NewSyscallError("sync_file_range", err)
}
