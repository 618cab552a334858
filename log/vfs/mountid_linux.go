//go:build linux && !portable

package vfs

import (
	"fmt"
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// MountID uses the best evidence that the kernel offers:
//
//   - The identity of the superblock, which every container that shares the volume sees alike.
//   - The mount id. A restarted container gets a new one, so that a kill there counts as a power
//     cut, which is the safe mistake. Before Linux 6.8 the kernel reuses ids, so that a remount can
//     go unnoticed.
func (OS) MountID(dir string) string {
	var stat unix.Stat_t
	if unix.Stat(dir, &stat) != nil {
		return ""
	}
	device := fmt.Sprintf("%d:%d", unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev)))
	if id, ok := superblockID("/sys", device); ok {
		return fmt.Sprintf("device %s superblock %d", device, id)
	}
	var x unix.Statx_t
	const ids = unix.STATX_MNT_ID | unix.STATX_MNT_ID_UNIQUE
	if unix.Statx(unix.AT_FDCWD, dir, 0, ids, &x) == nil && x.Mask&ids != 0 {
		return fmt.Sprintf("device %s mount %d", device, x.Mnt_id)
	}
	return "device " + device
}

// superblockID is the inode number of the directory that ext4, XFS and F2FS create in sysfs when a
// device is mounted and remove when its last mount goes. sysfs numbers its inodes in sequence.
func superblockID(sysfs, device string) (uint64, bool) {
	target, err := os.Readlink(path.Join(sysfs, "dev/block", device))
	if err != nil {
		return 0, false
	}
	for _, driver := range []string{"ext4", "xfs", "f2fs"} {
		var stat unix.Stat_t
		if unix.Stat(path.Join(sysfs, "fs", driver, path.Base(target)), &stat) == nil {
			return stat.Ino, true
		}
	}
	return 0, false
}
