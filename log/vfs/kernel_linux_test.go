//go:build linux

package vfs

import (
	"math"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSpaceIsCountedInFragments(t *testing.T) {
	for name, c := range map[string]struct {
		stat unix.Statfs_t
		want Space
	}{
		"virtiofs":    {unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 100, Bavail: 10}, Space{409600, 40960}},
		"no f_frsize": {unix.Statfs_t{Bsize: 512, Blocks: 100, Bavail: 10}, Space{51200, 5120}},
		"unlimited": {unix.Statfs_t{Frsize: 4096, Blocks: math.MaxUint64, Bavail: 1 << 60},
			Space{math.MaxInt64 - 4095, math.MaxInt64 - 4095}},
	} {
		if got := spaceOf(&c.stat); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

func TestCorruptMetadataIsADiskFailure(t *testing.T) {
	if !DiskFailed(pathError("open", "a", syscall.EUCLEAN)) || DiskFailed(pathError("open", "a", syscall.EMFILE)) {
		t.Error("EUCLEAN must fail a disk, and EMFILE must not")
	}
}
