//go:build linux && !portable

package vfs

import (
	"os"
	"path/filepath"
	"testing"
)

func TestLinkIntoAnotherFileSystemIsNoMountPoint(t *testing.T) {
	if !isMountPoint("/proc") {
		t.Skip("/proc is not mounted")
	}
	for target, want := range map[string]bool{"/proc": true, "/proc/self": false} {
		link := filepath.Join(t.TempDir(), "data")
		must(t, os.Symlink(target, link))
		if got := isMountPoint(link); got != want {
			t.Errorf("a link to %s is a mount point: %v", target, got)
		}
	}
}

func TestMountIDIsStableWithinAMount(t *testing.T) {
	a, b := MountID(OS{}, t.TempDir()), MountID(NewFaulty(OS{}), t.TempDir())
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
