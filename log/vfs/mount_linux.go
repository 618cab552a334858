//go:build linux && !portable

package vfs

import (
	"io/fs"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Mount supports ext4 and XFS, whose syncfs is known to wait for the disk. It needs Linux 5.17,
// because syncfs drops journal errors in earlier kernels.
func (OS) Mount(dir string) Mount {
	var kind unix.Statfs_t
	if !syncfsTells() || !isMountPoint(dir) || unix.Statfs(dir, &kind) != nil {
		return nil
	}
	if kind.Type != unix.EXT4_SUPER_MAGIC && kind.Type != unix.XFS_SUPER_MAGIC {
		return nil
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil
	}
	return &osMount{dir: f}
}

// isMountPoint tells whether dir is on another device than its parent. The kernel resolves "..",
// because the parent of a symbolic link's target is not the directory that holds the link.
func isMountPoint(dir string) bool {
	var here, above unix.Stat_t
	return unix.Stat(dir, &here) == nil && unix.Stat(dir+"/..", &above) == nil && here.Dev != above.Dev
}

// syncfsTells tells whether the kernel is 5.17 or newer.
func syncfsTells() bool {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return false
	}
	major, rest, _ := strings.Cut(unix.ByteSliceToString(u.Release[:]), ".")
	minor, _, _ := strings.Cut(rest, ".")
	a, err := strconv.Atoi(major)
	if err != nil {
		return false
	}
	b, err := strconv.Atoi(minor)
	return err == nil && (a > 5 || a == 5 && b >= 17)
}

type osMount struct {
	// dir is opened before the first write. The kernel reports each later write-back error once
	// per descriptor.
	dir *os.File
}

// SyncAll reports every error that an fdatasync of each file would:
//
//   - syncfs writes back all dirty pages of the file system, waits for them, commits the journal
//     and flushes the disk's cache. It returns the commit's error, and any write-back error on the
//     file system since dir was opened or since the last call.
//   - sync_file_range then checks each file as fdatasync does: it retries pages that are still
//     dirty, and returns the file's own write-back errors. It neither commits nor flushes caches,
//     so it is cheap after syncfs.
//   - A failure of the whole file system (an aborted journal, a shutdown, a read-only remount)
//     lasts until the next mount, so an fdatasync of one file finds it.
//
// Errors of other files, even deleted ones, count too, because they show that the disk is failing.
func (m *osMount) SyncAll(descriptors []uintptr) error {
	fail := func(call string, err error) error { return &fs.PathError{Op: call, Path: m.dir.Name(), Err: err} }
	if err := retry(func() error { return unix.Syncfs(int(m.dir.Fd())) }); err != nil {
		return fail("syncfs", err)
	}
	const all = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	for i, fd := range descriptors {
		if err := retry(func() error { return unix.SyncFileRange(int(fd), 0, 0, all) }); err != nil {
			return fail("sync_file_range", err)
		}
		if i > 0 {
			continue
		}
		if err := retry(func() error { return unix.Fdatasync(int(fd)) }); err != nil {
			return fail("fdatasync", err)
		}
	}
	return nil
}

func (m *osMount) Close() error { return m.dir.Close() }
