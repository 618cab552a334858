//go:build linux && !portable

package vfs

import (
	"cmp"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Mount supports ext4 and XFS, whose syncfs is known to wait for the disk. It needs Linux 5.17,
// because syncfs drops journal errors in earlier kernels.
func (OS) Mount(dir string) Mount {
	if !isFileSystemRoot(dir) || !hasReliableSyncfs(dir) {
		return nil
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil
	}
	return &osMount{dir: f}
}

func hasReliableSyncfs(name string) bool {
	var kind unix.Statfs_t
	if !syncfsTells() || unix.Statfs(name, &kind) != nil {
		return false
	}
	if kind.Type == unix.EXT4_SUPER_MAGIC {
		_, err := ext4ErrorCounter(name)
		return err == nil
	}
	return kind.Type == unix.XFS_SUPER_MAGIC
}

// syncfs also touches fd, because ext4 counts a failed write of metadata only at the next change: see ext4Errors.
func syncfs(fd int) error {
	defer syncfsCalls.Add(1)
	err := retry(func() error { return unix.Syncfs(fd) })
	return cmp.Or(err, retry(func() error { return unix.Futimes(fd, nil) }))
}

// isFileSystemRoot tells whether dir is the top directory of its file system. Being a mount point is
// not enough: a container's volume is usually a bind mount of one directory of the host's disk.
func isFileSystemRoot(dir string) bool {
	var x unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_MNT_ID, &x) != nil ||
		x.Mask&unix.STATX_MNT_ID == 0 || x.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0 {
		return false
	}
	mountinfo, err := os.ReadFile("/proc/self/mountinfo")
	return err == nil && mountsWholeFileSystem(string(mountinfo), x.Mnt_id)
}

// mountsWholeFileSystem looks a mount up in the text of /proc/self/mountinfo. A line starts with the
// mount's id, its parent's id, the device, and the directory of the file system that is mounted.
func mountsWholeFileSystem(mountinfo string, mountID uint64) bool {
	id := strconv.FormatUint(mountID, 10)
	for line := range strings.Lines(mountinfo) {
		if fields := strings.Fields(line); len(fields) > 3 && fields[0] == id {
			return fields[3] == "/"
		}
	}
	return false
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
	return err == nil && (a > 5 || (a == 5 && b >= 17))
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
// syncfs also reports errors of other files, even deleted ones. Such an error has the Op "syncfs", and
// leaves each file's own error for its next sync to report.
func (m *osMount) SyncAll(descriptors []uintptr) error {
	fail := func(call string, err error) error { return &fs.PathError{Op: call, Path: m.dir.Name(), Err: err} }
	if err := syncfs(int(m.dir.Fd())); err != nil {
		return fail("syncfs", err)
	}
	for i, fd := range descriptors {
		if err := awaitWriteback(fd); err != nil {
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

// awaitWriteback writes a file's dirty pages, and returns the errors that its descriptor has not reported yet.
func awaitWriteback(fd uintptr) error { return awaitRange(fd, 0, 0) }

// awaitRange is awaitWriteback for n bytes at off, or for all from there on if n is 0.
func awaitRange(fd uintptr, off, n int64) error {
	const all = unix.SYNC_FILE_RANGE_WAIT_BEFORE | unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
	return retry(func() error { return unix.SyncFileRange(int(fd), off, n, all) })
}

func (m *osMount) Close() error { return m.dir.Close() }
