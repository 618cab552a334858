//go:build linux && !portable

package vfs

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// BirthTime returns when a file was created, as text. It is empty if the file system does not tell.
func (OS) BirthTime(name string) string {
	var x unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, name, 0, unix.STATX_BTIME, &x) != nil || x.Mask&unix.STATX_BTIME == 0 {
		return ""
	}
	return fmt.Sprintf("%d.%09d", x.Btime.Sec, x.Btime.Nsec)
}

// VolumeID identifies the block device that holds a file. The id stays when the volume is attached to another machine,
// and a volume made from a snapshot has another. It is empty if the device has none, as with NFS, btrfs and ZFS.
// The id of a loop device is only the path of its image.
func (OS) VolumeID(name string) string {
	var s unix.Stat_t
	if unix.Stat(name, &s) != nil {
		return ""
	}
	device := uint64(s.Dev)
	return volumeID(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(device), unix.Minor(device)))
}

// OnNetwork reports whether a file is on NFS or SMB.
func (OS) OnNetwork(name string) bool {
	var s unix.Statfs_t
	if unix.Statfs(name, &s) != nil {
		return false
	}
	kind := uint32(s.Type)
	return kind == unix.NFS_SUPER_MAGIC || kind == unix.CIFS_SUPER_MAGIC || kind == unix.SMB2_SUPER_MAGIC
}

// volumeID reads the id of an NVMe, SCSI, virtio, LVM or loop device from its directory in sysfs.
func volumeID(dir string) string {
	if _, err := os.Stat(dir + "/partition"); err == nil {
		dir += "/.." // not cleaned, because dir is a link
	}
	for _, attribute := range []string{"wwid", "device/wwid", "serial", "dm/uuid", "loop/backing_file"} {
		content, err := os.ReadFile(dir + "/" + attribute)
		if id := strings.Trim(string(content), " \n\x00"); err == nil && id != "" {
			return id
		}
	}
	return ""
}
