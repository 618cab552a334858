package vfs

import (
	"bytes"
	"compress/flate"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func TestJournalIsCheckedWithoutFallocate(t *testing.T) {
	name := filepath.Join(t.TempDir(), ".lock")
	must(t, os.WriteFile(name, nil, 0o600))
	ext3 := func(int, int64, int64) error { return unix.EOPNOTSUPP }
	// A file that cannot be truncated stands for a journal that starts no transaction.
	for flag, want := range map[int]error{os.O_RDWR: nil, os.O_RDONLY: syscall.EINVAL} {
		f, err := os.OpenFile(name, flag, 0)
		must(t, err)
		j := &osJournal{file: f, fallocate: ext3}
		for range 2 {
			if err := j.Check(); !errors.Is(err, want) {
				t.Errorf("open flag %d: %v, want %v", flag, err, want)
			}
		}
		must(t, j.Close())
	}
}

func TestSyncDirSucceedsWhereDirectoriesHaveNoFsync(t *testing.T) {
	if _, err := os.Stat("/proc/self"); err == nil { // procfs answers EINVAL, as SMB does
		must(t, OS{}.SyncDir("/proc/self"))
	}
	for _, errno := range []error{syscall.EIO, syscall.ENOSPC, syscall.EROFS} {
		wantErr(t, dirSyncError(&fs.PathError{Op: "sync", Err: errno}), errno)
	}
}

func TestOneKindOfLockIsEnough(t *testing.T) {
	for _, c := range []struct{ flock, fcntl, want error }{
		{nil, unix.EINVAL, nil},
		{unix.ENOLCK, nil, nil},
		{unix.ENOSYS, nil, nil},
		{unix.EOPNOTSUPP, unix.EAGAIN, ErrLocked},
		{unix.EAGAIN, nil, ErrLocked},
		{unix.EIO, nil, unix.EIO},
		{unix.ENOLCK, unix.ENOLCK, unix.ENOLCK},
	} {
		err := takeLocks(func() error { return c.flock }, func() error { return c.fcntl })
		if !errors.Is(err, c.want) {
			t.Errorf("flock %v, fcntl %v: %v, want %v", c.flock, c.fcntl, err, c.want)
		}
	}
}

func TestCheckWritableNamesTheCause(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(dir+"/file", nil, 0o600))
	must(t, os.Symlink(dir+"/unmounted", dir+"/dangling"))
	must(t, os.Symlink(dir, dir+"/link"))
	must(t, os.Mkdir(dir+"/closed", 0o555))
	want := map[string]string{
		"": "", "new/and/deep": "", "link": "", "link/new": "",
		"file":          dir + "/file: not a directory",
		"file/data":     dir + "/file: not a directory",
		"dangling":      "is a symbolic link to " + dir + "/unmounted",
		"dangling/data": "is a symbolic link to " + dir + "/unmounted",
	}
	if os.Geteuid() != 0 {
		want["closed"], want["closed/data"] = "with mode 0555", dir+"/closed belongs to uid"
	}
	for name, text := range want {
		err := CheckWritable(OS{}, filepath.Join(dir, name))
		if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
			t.Errorf("%q: %v, want %q", name, err, text)
		}
	}
}

// thinDisk is the machine's disk with the fallocate of ZFS, which succeeds and reserves nothing.
type thinDisk struct{ OS }

type thinFile struct{ File }

func (thinFile) Allocate(int64, int64) error { return nil }

func (d thinDisk) Create(name string) (File, error) {
	f, err := d.OS.Create(name)
	return thinFile{f}, err
}

func (d thinDisk) Open(name string) (File, error) {
	f, err := d.OS.Open(name)
	return thinFile{f}, err
}

func TestBallastIsWrittenWhereFallocateReservesNothing(t *testing.T) {
	const size = 2 << 20
	for _, sparseBefore := range []bool{false, true} {
		dir := t.TempDir()
		name := filepath.Join(dir, "ballast")
		if sparseBefore {
			must(t, os.WriteFile(name, nil, 0o600))
			must(t, os.Truncate(name, size))
		}
		b, err := NewReserve(thinDisk{}, nil).Add(dir, "ballast")
		must(t, err)
		must(t, b.Fill(size/2))
		must(t, b.Fill(size))
		data, err := os.ReadFile(name)
		must(t, err)
		var packed bytes.Buffer
		w, err := flate.NewWriter(&packed, flate.BestSpeed)
		must(t, err)
		_, err = w.Write(data)
		must(t, errors.Join(err, w.Close()))
		if len(data) != size || packed.Len() < size {
			t.Errorf("sparse before %v: %d bytes compress to %d", sparseBefore, len(data), packed.Len())
		}
		if bytes.Equal(data[:4096], data[size/2:][:4096]) {
			t.Errorf("sparse before %v: the second fill repeats the first", sparseBefore)
		}
	}
}
