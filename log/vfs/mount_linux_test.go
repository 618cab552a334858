//go:build linux && !portable

package vfs

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestLinkIntoAnotherFileSystemIsNotItsRoot(t *testing.T) {
	if _, err := os.Stat("/proc/self/mountinfo"); err != nil || !syncfsTells() {
		t.Skip("/proc is not mounted, or the kernel is too old")
	}
	var x unix.Statx_t
	must(t, unix.Statx(unix.AT_FDCWD, "/proc", 0, unix.STATX_MNT_ID, &x))
	if x.Mnt_id == 0 {
		t.Skip("statx gives no mount id, as under qemu-user 7.2")
	}
	for target, want := range map[string]bool{"/proc": true, "/proc/self": false} {
		link := filepath.Join(t.TempDir(), "data")
		must(t, os.Symlink(target, link))
		if got := isFileSystemRoot(link); got != want {
			t.Errorf("a link to %s is the root of a file system: %v", target, got)
		}
	}
}

func TestBindMountOfADirectoryIsNotAWholeFileSystem(t *testing.T) {
	const mountinfo = `61 60 254:16 / /mnt/disk\0401 rw,relatime shared:1 - xfs /dev/vdb rw
612 61 254:0 /var/lib/docker/volumes/kafka/_data /var/lib/kafka/data rw,relatime - ext4 /dev/vda rw
`
	for id, want := range map[uint64]bool{61: true, 612: false, 6: false, 60: false} {
		if got := mountsWholeFileSystem(mountinfo, id); got != want {
			t.Errorf("mount %d holds a whole file system: %v, want %v", id, got, want)
		}
	}
}

func TestMountIDIsStableWithinAMount(t *testing.T) {
	a, b := (OS{}).MountID(t.TempDir()), NewFaulty(OS{}).MountID(t.TempDir())
	if a == "" || a != b {
		t.Errorf("two directories of one mount: %q and %q", a, b)
	}
}

func TestSuperblockIDFollowsTheDriversDirectory(t *testing.T) {
	sysfs := t.TempDir()
	must(t, os.MkdirAll(sysfs+"/dev/block", 0o755))
	must(t, os.Symlink("../../devices/virtual/block/loop3", sysfs+"/dev/block/7:3"))
	if _, ok := superblockID(sysfs, "7:3"); ok {
		t.Fatal("a device that is not mounted has a superblock")
	}
	must(t, os.MkdirAll(sysfs+"/fs/xfs/loop3", 0o755))
	first, found := superblockID(sysfs, "7:3")
	must(t, os.Rename(sysfs+"/fs/xfs/loop3", sysfs+"/old")) // keeps its inode number in use
	must(t, os.Mkdir(sysfs+"/fs/xfs/loop3", 0o755))
	if second, ok := superblockID(sysfs, "7:3"); !found || !ok || first == second {
		t.Errorf("ids %d (%v) and %d (%v)", first, found, second, ok)
	}
}
