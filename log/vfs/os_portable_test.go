//go:build !linux || portable

package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// linuxCalls tells whether OS has fallocate and leases.
const linuxCalls = false

func TestFsyncFollowsOnlyAFullSyncThatIsNotImplemented(t *testing.T) {
	for _, c := range []struct {
		full, plain, want error
		fsyncs            int
	}{
		{nil, nil, nil, 0},
		{syscall.ENOTSUP, nil, nil, 1},
		{syscall.EINVAL, nil, nil, 1},
		{syscall.ENOTTY, nil, nil, 1},
		{syscall.ENOTSUP, syscall.EIO, syscall.EIO, 1},
		{syscall.EIO, nil, syscall.EIO, 0},
		{syscall.ENOSPC, nil, syscall.ENOSPC, 0},
	} {
		fsyncs, interrupted := 0, false
		full := func(int) error {
			if !interrupted {
				interrupted = true
				return syscall.EINTR
			}
			return c.full
		}
		err := syncDescriptor(0, full, func(int) error { fsyncs++; return c.plain })
		if !errors.Is(err, c.want) || fsyncs != c.fsyncs {
			t.Errorf("%+v: %v after %d calls of fsync", c, err, fsyncs)
		}
	}
}

func TestSyncReportsTheKernelsError(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "a"))
	must(t, err)
	must(t, f.Close())
	closed := &osFile{File: f}
	wantErr(t, closed.Sync(), syscall.EBADF)
	wantErr(t, closed.SyncData(), syscall.EBADF)
}

func TestOnlySystemVolumesHaveAStableMountID(t *testing.T) {
	if a, b := (OS{}).MountID("/"), NewFaulty(OS{}).MountID("/"); a == "" || a != b {
		t.Errorf("the root volume has the ids %q and %q", a, b)
	}
	defer func(volumes []string) { systemVolumes = volumes }(systemVolumes)
	systemVolumes = []string{filepath.Join(t.TempDir(), "absent")}
	if a, b := (OS{}).MountID("/"), (OS{}).MountID("/"); a == "" || a == b {
		t.Errorf("a volume that can be unplugged has the ids %q and %q", a, b)
	}
}
