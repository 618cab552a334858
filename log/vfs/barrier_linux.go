//go:build linux && !portable

package vfs

import (
	"fmt"
	"math"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// OpenBarrier uses syncfs, on the same kernels and file systems as Mount.
func (OS) OpenBarrier(name string) Barrier {
	var stat unix.Stat_t
	if !hasReliableSyncfs(name) || unix.Stat(name, &stat) != nil {
		return nil
	}
	f, err := openFile(name, os.O_RDWR)
	if err != nil {
		return nil
	}
	return &osBarrier{file: f, device: uint64(stat.Dev)}
}

type osBarrier struct {
	// file is not shared, because the kernel reports each write-back error once per descriptor.
	file   *osFile
	device uint64
}

func (b *osBarrier) Covers(dir string) bool {
	var stat unix.Stat_t
	return unix.Stat(dir, &stat) == nil && uint64(stat.Dev) == b.device
}

func (b *osBarrier) Unwritten() int64 { return unwrittenBytes("/proc/meminfo") }

// unwrittenBytes counts the dirty pages of the whole machine. It believes only the kernel's own file:
// some containers mount another over it, which leaves out their neighbors.
func unwrittenBytes(meminfo string) int64 {
	var kind unix.Statfs_t
	if unix.Statfs(meminfo, &kind) != nil || kind.Type != unix.PROC_SUPER_MAGIC {
		return math.MaxInt64
	}
	text, err := os.ReadFile(meminfo)
	if err != nil {
		return math.MaxInt64
	}
	_, rest, _ := strings.Cut(string(text), "\nDirty:")
	var dirty, writeback int64
	if _, err := fmt.Sscanf(rest, "%d kB\nWriteback: %d kB", &dirty, &writeback); err != nil {
		return math.MaxInt64
	}
	return (dirty + writeback) << 10
}

// Sync ends with an fdatasync, which finds a file system that has shut down. It also flushes the disk's
// cache, which syncfs does too early on ext4 without a journal, and omits on XFS if the journal is clean.
func (b *osBarrier) Sync() error {
	if err := syncfs(b.file.fd); err != nil {
		return pathError("syncfs", b.file.Name(), err)
	}
	return b.file.SyncData()
}

// Confirm collects the file's write-back errors, which may be older than the barrier.
func (b *osBarrier) Confirm(f File) error {
	var stat unix.Stat_t
	fd, ok := f.FD()
	if !ok || unix.Fstat(int(fd), &stat) != nil || uint64(stat.Dev) != b.device {
		return f.SyncData()
	}
	return os.NewSyscallError("sync_file_range", awaitWriteback(fd))
}

func (b *osBarrier) Close() error { return b.file.Close() }
