//go:build linux && !portable

package vfs

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

func TestImitationOfMeminfoIsNotBelieved(t *testing.T) {
	name := filepath.Join(t.TempDir(), "meminfo")
	must(t, os.WriteFile(name, []byte("MemTotal: 1 kB\nDirty: 0 kB\nWriteback: 0 kB\n"), 0o600))
	for _, name := range []string{name, name + ".missing", "/proc/self/status"} {
		if got := unwrittenBytes(name); got != math.MaxInt64 {
			t.Errorf("%s gives %d bytes", name, got)
		}
	}
}

func TestBarrierCoversOnlyItsFileSystemAndKeepsTheLock(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, ".lock")
	lock, err := OS{}.Lock(name)
	must(t, err)
	defer func() { must(t, lock.Close()) }()
	b := OS{}.OpenBarrier(name)
	if b == nil {
		t.Skip("this kernel or file system has no reliable syncfs")
	}
	if !b.Covers(dir) || b.Covers("/proc") {
		t.Errorf("it covers its directory: %v, and /proc: %v", b.Covers(dir), b.Covers("/proc"))
	}
	must(t, b.Close())
	if _, err := (OS{}).Lock(name); err == nil {
		t.Error("closing the barrier has released the lock")
	}
}
