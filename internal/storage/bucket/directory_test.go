package bucket_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/log/vfs"
)

const root = "/data/store"

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, c bucket.Config) bucket.Bucket {
	t.Helper()
	b, err := bucket.Open(c)
	must(t, err)
	return b
}

func openOn(t *testing.T, disk vfs.FS) bucket.Bucket {
	t.Helper()
	return open(t, bucket.Config{URL: bucket.DirectoryURL(root), FS: disk})
}

// everyCall makes one call of each operation.
func everyCall(ctx context.Context, b bucket.Bucket) map[bucket.Op]error {
	return map[bucket.Op]error{
		bucket.OpGet:    b.Get(ctx, "a/key", 0, make([]byte, 1)),
		bucket.OpList:   b.List(ctx, "a/", func(bucket.Info) error { return nil }),
		bucket.OpDelete: b.Delete(ctx, []string{"a/key", "a/other"}),
		bucket.OpPut:    bucket.PutBytes(ctx, b, "a/key", []byte("x")),
	}
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	text := fmt.Sprint(err)
	if !strings.Contains(text, want) || strings.Contains(text, "\n") || strings.Contains(text, secret) ||
		errors.Is(err, bucket.ErrNotFound) {
		t.Errorf("got %v, want one line with %q and no secret", err, want)
	}
}

func wantEntries(t *testing.T, disk vfs.FS, dir string, want int) {
	t.Helper()
	if entries, err := disk.ReadDir(dir); err != nil || len(entries) != want {
		t.Errorf("%s has %v (%v), want %d entries", dir, entries, err, want)
	}
}

func TestMemoryConforms(t *testing.T) { buckettest.CheckConformance(t, buckettest.NewMemory()) }

func TestDirectoryConformsAndLeavesNoEmptyDirectories(t *testing.T) {
	disk := vfs.NewMem()
	buckettest.CheckConformance(t, openOn(t, disk))
	wantEntries(t, disk, root, 1)
}

func TestDirectoryIsCreatedByTheFirstPut(t *testing.T) {
	disk := vfs.NewMem()
	b := openOn(t, disk)
	if err := b.Get(t.Context(), "key", 0, nil); !errors.Is(err, bucket.ErrNotFound) {
		t.Errorf("Get: %v", err)
	}
	must(t, b.List(t.Context(), "", func(info bucket.Info) error { return fmt.Errorf("listed %v", info) }))
	must(t, b.Delete(t.Context(), []string{"a/key"}))
	wantEntries(t, disk, "/", 0)
}

func TestPowerCutLeavesAnObjectWholeOrAbsent(t *testing.T) {
	disk, random := vfs.NewMem(), rand.New(rand.NewPCG(1, 2))
	data := bytes.Repeat([]byte("0123456789"), 60_000)
	var cuts []*vfs.Mem
	cut := func() { cuts = append(cuts, disk.CrashClone(random, 0.5), disk.CrashClone(random, 0.9)) }
	rule := vfs.Rule{Ops: vfs.OpWrite | vfs.OpSync | vfs.OpRename | vfs.OpSyncDir, After: cut}
	b := openOn(t, vfs.NewFaulty(disk, rule))
	must(t, bucket.PutBytes(t.Context(), b, "a/b/key", data))
	cuts = append(cuts, disk.CrashClone(random, 0))
	for i, after := range cuts {
		got := make([]byte, len(data))
		err := openOn(t, after).Get(t.Context(), "a/b/key", 0, got)
		if returned := i == len(cuts)-1; !returned && errors.Is(err, bucket.ErrNotFound) {
			continue
		}
		if err != nil || !bytes.Equal(got, data) {
			t.Errorf("cut %d of %d: the object is not whole: %v", i+1, len(cuts), err)
		}
	}
}

func TestTemporaryFilesAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		faulty := vfs.NewFaulty(disk, vfs.Rule{Ops: vfs.OpWrite, Err: syscall.ENOSPC})
		b := openOn(t, faulty)
		if err := bucket.PutBytes(t.Context(), b, "key", []byte("x")); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("Put on a full disk: %v", err)
		}
		wantEntries(t, disk, root+"/.tmp", 0)

		faulty.Set()
		crashed, inUseByAnotherBroker := strings.Repeat("A", 26), strings.Repeat("B", 26)
		for _, name := range []string{"notes.txt", crashed, inUseByAnotherBroker} {
			time.Sleep(2 * time.Hour)
			f, err := disk.Create(root + "/.tmp/" + name)
			must(t, err)
			must(t, f.Close())
		}
		must(t, bucket.PutBytes(t.Context(), b, "key", []byte("x")))
		wantEntries(t, disk, root+"/.tmp", 2)
		for _, name := range []string{"notes.txt", inUseByAnotherBroker} {
			_, err := disk.Stat(root + "/.tmp/" + name)
			must(t, err)
		}
	})
}

func TestDeleteKeepsALinkToAnotherDisk(t *testing.T) {
	dir := t.TempDir()
	must(t, os.Symlink(t.TempDir(), filepath.Join(dir, "a")))
	b := open(t, bucket.Config{URL: bucket.DirectoryURL(dir)})
	for _, key := range []string{"a/deleted", "a/kept"} {
		must(t, bucket.PutBytes(t.Context(), b, key, []byte("x")))
	}
	must(t, b.Delete(t.Context(), []string{"a/deleted"}))
	wantEntries(t, vfs.OS{}, filepath.Join(dir, "a"), 1)
}

func TestVanishedDirectoryIsNeitherEmptyNorCreatedAgain(t *testing.T) {
	for _, left := range []string{"/data", root, root + "/lost+found"} {
		disk := vfs.NewMem()
		running := openOn(t, disk)
		must(t, bucket.PutBytes(t.Context(), running, "a/key", []byte("x")))
		must(t, disk.RemoveAll(root))
		must(t, disk.MkdirAll(left))
		restarted := open(t, bucket.Config{URL: "file://" + root, FS: disk, InUse: func() bool { return true }})
		for _, b := range []bucket.Bucket{running, restarted} {
			for _, err := range everyCall(t.Context(), b) {
				wantError(t, err, "mount its file system")
			}
		}
		wantEntries(t, disk, left, 0)
		if _, err := disk.Stat(root + "/.tmp"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the store was created again: %v", err)
		}
	}
}

func TestHangingFileSystemHitsTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		b := openOn(t, disk)
		must(t, bucket.PutBytes(t.Context(), b, "a/key", []byte("x")))
		must(t, bucket.PutBytes(t.Context(), b, "kept", []byte("x")))
		back := make(chan struct{})
		disk.Set(vfs.Rule{Ops: vfs.OpRead | vfs.OpReadDir | vfs.OpRemove, Before: func() { <-back }})
		p := make([]byte, 1)
		wantError(t, b.Get(t.Context(), "kept", 0, p), "does not respond")
		for range 20 { // more calls than the store has threads for
			for _, err := range everyCall(t.Context(), b) {
				wantError(t, err, "does not respond (no progress for 30s)")
			}
		}
		close(back)
		synctest.Wait()
		if p[0] != 0 {
			t.Error("Get wrote into its buffer after it had returned")
		}
		must(t, b.Get(t.Context(), "kept", 0, p))
	})
}

func TestDeadlineScalesWithTheSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		b := open(t, bucket.Config{URL: "file://" + root, FS: disk, StallTimeout: 5 * time.Second})
		disk.Set(vfs.Rule{Ops: vfs.OpWrite, Before: func() { time.Sleep(time.Second) }})
		must(t, bucket.PutBytes(t.Context(), b, "slow", make([]byte, 4<<20)))
		disk.Set(vfs.Rule{Ops: vfs.OpWrite, Before: func() { time.Sleep(4 * time.Second) }})
		wantError(t, bucket.PutBytes(t.Context(), b, "trickling", make([]byte, 4<<20)), "not finished after 42s")
		time.Sleep(time.Minute)
	})
}

func TestPutsRaceWithTheRemovalOfEmptyDirectories(t *testing.T) {
	b := open(t, bucket.Config{URL: bucket.DirectoryURL(filepath.Join(t.TempDir(), "a b#c?d%"))})
	var group sync.WaitGroup
	for i := range 4 {
		group.Go(func() {
			key := fmt.Sprint("a/b/", i)
			for range 5 {
				err := errors.Join(bucket.PutBytes(t.Context(), b, key, []byte("x")),
					b.Get(t.Context(), key, 0, make([]byte, 1)), b.Delete(t.Context(), []string{key}))
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
}

func TestStatsTellSinceWhenTheStoreFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, metrics := vfs.NewFaulty(vfs.NewMem()), bucket.NewMetrics(nil)
		b := open(t, bucket.Config{URL: "file://" + root, FS: disk, Metrics: metrics})
		must(t, bucket.PutBytes(t.Context(), b, "key", []byte("abc")))
		disk.Set(vfs.Rule{Ops: vfs.OpWrite, Err: syscall.ENOSPC})
		began := time.Now()
		for range 5 {
			wantError(t, bucket.PutBytes(t.Context(), b, "key", []byte("abc")), "no space")
			time.Sleep(time.Minute)
			must(t, b.Get(t.Context(), "key", 0, make([]byte, 2)))
		}
		s := metrics.Stats()
		if !s.FailingSince.Equal(began) || !errors.Is(s.LastError, syscall.ENOSPC) || s.BytesWritten != 3 ||
			s.BytesRead != 10 || s.Total(bucket.OpPut) != 6 || s.Requests[bucket.OpPut][bucket.Failed] != 5 {
			t.Errorf("while only writes fail: %+v", s)
		}
		disk.Set()
		must(t, bucket.PutBytes(t.Context(), b, "key", nil))
		if err := b.Get(t.Context(), "none", 0, nil); !errors.Is(err, bucket.ErrNotFound) {
			t.Error(err)
		}
		if s := metrics.Stats(); !s.FailingSince.IsZero() {
			t.Errorf("after the recovery: %+v", s)
		}
	})
}
