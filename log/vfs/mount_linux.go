//go:build linux && !portable

package vfs

import (
	"io/fs"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Mount knows ext4 and XFS: of other kinds it is not known here that syncfs waits for the disk. Before Linux 5.17 syncfs drops errors of the journal.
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
	dir *os.File // open since before the first write: the kernel tells each descriptor once of every failed write-back since
}

// SyncAll loses no error that fdatasync of each file would give:
//
//   - syncfs writes back every dirty page of the file system, waits for them, commits the journal with all changes of sizes and blocks, and has the disk empty its cache. It
//     returns the errors of the commit, and any write-back error on the file system since dir was opened or the last call.
//   - sync_file_range then looks at each file as fdatasync does: it finds pages that are dirty still, tries those again, and returns the file's own write-back errors, which are kept
//     for each open file. It neither commits nor empties caches, so it costs next to nothing where syncfs has done the work.
//   - What fails for all files at once (the journal was given up, the file system shut down or made read-only) lasts until the next mount: fdatasync of one file finds it.
//
// Errors of other files, even deleted ones, count too: that disk is not to be trusted.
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
