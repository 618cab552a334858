package vfs_test

import (
	"errors"
	"io/fs"
	"path"
	"strings"
	"sync"
	"testing"

	"ottla/log/vfs"
)

// foldingFS is a file system in memory that preserves case and ignores it, as APFS does by default.
type foldingFS struct {
	*vfs.Mem
	mu sync.Mutex // makes a lookup and its mkdir one step
}

func (f *foldingFS) resolve(name string) string {
	resolved := "/"
	for part := range strings.SplitSeq(path.Clean(name), "/") {
		entries, _ := f.Mem.ReadDir(resolved) // the call that follows reports a missing directory
		for _, e := range entries {
			if strings.EqualFold(e.Name(), part) {
				part = e.Name()
			}
		}
		resolved = path.Join(resolved, part)
	}
	return resolved
}

func (f *foldingFS) Create(n string) (vfs.File, error)       { return f.Mem.Create(f.resolve(n)) }
func (f *foldingFS) Open(n string) (vfs.File, error)         { return f.Mem.Open(f.resolve(n)) }
func (f *foldingFS) OpenReadOnly(n string) (vfs.File, error) { return f.Mem.OpenReadOnly(f.resolve(n)) }
func (f *foldingFS) ReadDir(n string) ([]fs.DirEntry, error) { return f.Mem.ReadDir(f.resolve(n)) }
func (f *foldingFS) Stat(n string) (fs.FileInfo, error)      { return f.Mem.Stat(f.resolve(n)) }
func (f *foldingFS) SyncDir(n string) error                  { return f.Mem.SyncDir(f.resolve(n)) }
func (f *foldingFS) Remove(n string) error                   { return f.Mem.Remove(f.resolve(n)) }
func (f *foldingFS) RemoveAll(n string) error                { return f.Mem.RemoveAll(f.resolve(n)) }
func (f *foldingFS) Rename(a, b string) error                { return f.Mem.Rename(f.resolve(a), f.resolve(b)) }

func (f *foldingFS) MkdirAll(n string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Mem.MkdirAll(f.resolve(n))
}

func check(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func touch(fsys vfs.FS, name string) error {
	f, err := fsys.Create(name)
	if err != nil {
		return err
	}
	return f.Close()
}

func errorOf[T any](_ T, err error) error { return err }

// guard returns a guard of dir, and the collisions that it has reported.
func guard(t *testing.T, disk vfs.FS, dir string) (vfs.FS, *[]string) {
	t.Helper()
	check(t, disk.MkdirAll(dir), nil)
	check(t, touch(disk, path.Join(dir, ".lock")), nil)
	var reports []string
	g, err := vfs.GuardCase(disk, dir, ".lock", func(name, existing string) {
		reports = append(reports, name+" "+existing)
	})
	check(t, err, nil)
	return g, &reports
}

func TestCaseSensitiveDirectoryNeedsNoGuard(t *testing.T) {
	for _, other := range []string{"d/other", "d/.LOCK"} {
		disk := vfs.NewMem()
		check(t, disk.MkdirAll("d"), nil)
		check(t, touch(disk, other), nil)
		if g, _ := guard(t, disk, "d"); g != vfs.FS(disk) {
			t.Errorf("with %s the directory is guarded", other)
		}
	}
}

func TestSecondSpellingNeverReachesTheFirst(t *testing.T) {
	for _, dir := range []string{"/data", "data/", ".", "/"} {
		for _, pastTheGuard := range []bool{false, true} {
			disk := &foldingFS{Mem: vfs.NewMem()}
			g, reports := guard(t, disk, dir)
			first, second, other := path.Join(dir, "Orders-0"), path.Join(dir, "orders-0"), path.Join(dir, "other")
			creator := g
			if pastTheGuard {
				creator = disk
			}
			check(t, creator.MkdirAll(first), nil)
			check(t, touch(creator, first+"/0.log"), nil)
			check(t, g.MkdirAll(other), nil)

			check(t, g.MkdirAll(second), vfs.ErrCaseCollision)
			check(t, touch(g, second+"/1.log"), vfs.ErrCaseCollision)
			check(t, errorOf(g.Lock(second+"/lock")), vfs.ErrCaseCollision)
			check(t, g.Rename(other, second), vfs.ErrCaseCollision)
			check(t, errorOf(g.Stat(second)), fs.ErrNotExist)
			check(t, errorOf(g.ReadDir(second)), fs.ErrNotExist)
			check(t, errorOf(g.Open(second+"/0.log")), fs.ErrNotExist)
			check(t, errorOf(g.OpenReadOnly(second+"/0.log")), fs.ErrNotExist)
			check(t, g.SyncDir(second), fs.ErrNotExist)
			check(t, g.Rename(second, second+"-delete"), fs.ErrNotExist)
			check(t, g.Remove(second+"/0.log"), fs.ErrNotExist)
			check(t, g.RemoveAll(second), nil)
			check(t, errorOf(g.Stat(first+"/0.log")), nil)
			check(t, g.SyncDir(dir), nil)
			if got := strings.Join(*reports, ","); got != "orders-0 Orders-0" {
				t.Errorf("%s: reported %q", dir, got)
			}

			check(t, g.Rename(first, first+"-delete"), nil)
			check(t, g.MkdirAll(second), nil)
			check(t, g.MkdirAll(first), vfs.ErrCaseCollision)
			check(t, g.RemoveAll(second), nil)
			check(t, g.MkdirAll(first), nil)
		}
	}
}

func TestOneOfConcurrentSpellingsIsCreated(t *testing.T) {
	for range 50 {
		g, reports := guard(t, &foldingFS{Mem: vfs.NewMem()}, "d")
		names := []string{"d/ab-0", "d/Ab-0", "d/aB-0", "d/AB-0"}
		errs := make([]error, len(names))
		var all sync.WaitGroup
		for i, name := range names {
			all.Go(func() { errs[i] = g.MkdirAll(name) })
		}
		all.Wait()
		created := 0
		for _, err := range errs {
			if err == nil {
				created++
			}
		}
		if created != 1 || len(*reports) != len(names)-1 {
			t.Fatalf("errors %v, reports %q", errs, *reports)
		}
	}
}
