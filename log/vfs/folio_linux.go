//go:build linux && !portable

package vfs

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// smallPage is the page size with which a huge page has LargestFolio bytes.
const smallPage = 4 << 10

// populateEnds tells whether MADV_POPULATE_READ gives up after a read error. Some earlier kernels retry for ever.
var populateEnds = sync.OnceValue(func() bool { return kernelAtLeast(6, 9) })

// failedFault is when a fault last failed, in Unix nanoseconds. The kernel repeats a failed read under a lock
// that the whole process needs to map memory, so a failing disk must not get many faults.
var failedFault atomic.Int64

const pauseAfterFailedFault = time.Hour

// readFolio tries to read the LargestFolio bytes at off into one huge page of the page cache. prefetch
// allocates 512 small pages for them, at seven times the CPU time. Errors do not matter here, because the
// caller reads what is still missing.
func readFolio(fd int, off int64) {
	if !populateEnds() || time.Since(time.Unix(0, failedFault.Load())) < pauseAfterFailedFault {
		return
	}
	const pages = LargestFolio / smallPage
	missing, known := missingPages(fd, off, off+LargestFolio)
	if !known || missing < pages*3/4 || unix.Getpagesize() != smallPage {
		return
	}
	if !readsLittleAhead(fd) || !inOneExtent(fd, off) {
		return
	}
	// The kernel keeps its read-ahead state for each open file. After a fault through fd, it would go on
	// reading ahead whenever fd is read.
	own, err := unix.Open("/proc/self/fd/"+strconv.Itoa(fd), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	defer unix.Close(own)
	if missing < pages {
		evict(fd, off, LargestFolio) // the pages between direct writes are in the way
	}
	if faultHugePage(own, off) != nil {
		failedFault.Store(time.Now().UnixNano())
		return
	}
	// The page has a mark that starts read-ahead. A read this far from its end only clears the mark.
	var first [1]byte
	_, _ = unix.Pread(fd, first[:], off)
}

// faultHugePage asks for a huge page in the only way that Linux has, by a fault in a mapping. The kernel
// takes the fault inside madvise, so a truncated file or a failing disk gives an error and no SIGBUS.
func faultHugePage(fd int, off int64) error {
	mapping, err := unix.Mmap(fd, off, smallPage, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return err
	}
	// Without MADV_RANDOM the kernel would read the next huge page too.
	for _, advice := range [...]int{unix.MADV_HUGEPAGE, unix.MADV_RANDOM, unix.MADV_POPULATE_READ} {
		if err == nil {
			err = unix.Madvise(mapping, advice)
		}
	}
	return errors.Join(err, unix.Munmap(mapping))
}

// inOneExtent tells whether the LargestFolio bytes at off are contiguous on the disk. ext4 reads any other
// huge page block by block, at several times the cost of small pages.
func inOneExtent(fd int, off int64) bool {
	const fiemap = 0xc020660b // FS_IOC_FIEMAP, which only counts the extents if it gets no space for them
	request := struct {
		start, length    uint64
		_, extents, _, _ uint32
	}{start: uint64(off), length: LargestFolio}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), fiemap, uintptr(unsafe.Pointer(&request)))
	return errno == 0 && request.extents == 1
}

// readsLittleAhead tells whether a file is on a block device whose read-ahead stays within a huge page.
// On another device the page's mark would start reads that the caller cannot pace.
func readsLittleAhead(fd int) bool {
	var stat unix.Stat_t
	if unix.Fstat(fd, &stat) != nil {
		return false
	}
	little, known := littleReadAhead.Load(stat.Dev)
	if !known {
		kb, err := readAheadKB(uint64(stat.Dev))
		little = err == nil && kb<<10 <= LargestFolio/2
		littleReadAhead.Store(stat.Dev, little)
	}
	return little.(bool)
}

// littleReadAhead has the result of readsLittleAhead by device number. Asking costs as much as the read.
var littleReadAhead sync.Map

func readAheadKB(number uint64) (int, error) {
	device := fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(number), unix.Minor(number))
	setting, err := os.ReadFile(device + "/bdi/read_ahead_kb")
	if err != nil {
		setting, err = os.ReadFile(device + "/../bdi/read_ahead_kb") // a partition has its disk's
	}
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(string(bytes.TrimSpace(setting)))
}
