package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"
)

// ErrCaseCollision says that a name cannot be created, because its directory ignores case and has
// another spelling of it. Nothing was changed, and the call succeeds once the other name is gone.
var ErrCaseCollision = errors.New("names differ only in case, and the file system is case-insensitive")

// GuardCase keeps apart the entries of dir whose names differ only in case, such as the partitions
// of the topics Orders and orders on the default file system of macOS. Through the result an entry
// exists only under the spelling that it was created with, and creating a second spelling fails with
// ErrCaseCollision. collided is called once for each such name.
//
// probe is a file in dir with a lower-case name. If dir is case-sensitive, the result is fsys itself.
func GuardCase(fsys FS, dir, probe string, collided func(name, existing string)) (FS, error) {
	upper := strings.ToUpper(probe)
	if _, err := fsys.Stat(path.Join(dir, upper)); errors.Is(err, fs.ErrNotExist) {
		return fsys, nil
	} else if err != nil {
		return nil, err
	}
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	named := func(name string) bool {
		return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == name })
	}
	if named(probe) && named(upper) {
		return fsys, nil
	}
	return &caseGuard{FS: fsys, dir: path.Clean(dir), collided: collided, reported: map[string]bool{}}, nil
}

// caseGuard checks the first element below dir of every path. The caller orders the removal of an
// entry with its own calls on that entry, so a call whose spelling is known needs no lock.
type caseGuard struct {
	FS
	dir      string
	collided func(name, existing string)

	// spellings maps the lower-case name of an entry to its name on disk. It is a cache: a miss is
	// looked up on disk, so entries that were created past the guard count too.
	spellings sync.Map

	mu       sync.Mutex // held to change spellings and to create an entry; never across a sync
	reported map[string]bool
}

// entryOf returns the entry of dir that name is or lies in; empty if there is none.
func (g *caseGuard) entryOf(name string) (entry string, whole bool) {
	name = path.Clean(name)
	for below := name; path.Dir(below) != below; below = path.Dir(below) {
		if path.Dir(below) == g.dir && path.Base(below) != ".." {
			return path.Base(below), below == name
		}
	}
	return "", false
}

func (g *caseGuard) known(entry string) bool {
	spelling, _ := g.spellings.Load(strings.ToLower(entry))
	return entry == "" || spelling == entry
}

// onDisk returns the spelling that entry has on disk; empty if it has none. The caller holds mu.
func (g *caseGuard) onDisk(entry string) (string, error) {
	if _, err := g.FS.Stat(path.Join(g.dir, entry)); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	key := strings.ToLower(entry)
	if spelling, ok := g.spellings.Load(key); ok {
		return spelling.(string), nil
	}
	entries, err := g.FS.ReadDir(g.dir)
	if err != nil {
		return "", err
	}
	found := ""
	for _, e := range entries {
		lower := strings.ToLower(e.Name())
		g.spellings.Store(lower, e.Name())
		if lower == key {
			found = e.Name()
		}
	}
	return found, nil
}

// check returns fs.ErrNotExist unless the entry that name lies in exists with this spelling.
func (g *caseGuard) check(op, name string) error {
	entry, _ := g.entryOf(name)
	if g.known(entry) {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	spelling, err := g.onDisk(entry)
	if err == nil && spelling != entry {
		return pathError(op, name, fs.ErrNotExist)
	}
	return err
}

// create runs a call that may create the entry that name lies in, unless another spelling exists.
func (g *caseGuard) create(op, name string, call func() error) error {
	entry, _ := g.entryOf(name)
	if g.known(entry) {
		return call()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	spelling, err := g.onDisk(entry)
	if err != nil {
		return err
	}
	if spelling != "" && spelling != entry {
		if !g.reported[entry] {
			g.reported[entry] = true
			g.collided(entry, spelling)
		}
		return pathError(op, name, fmt.Errorf("%s exists: %w", spelling, ErrCaseCollision))
	}
	if err := call(); err != nil {
		return err
	}
	g.spellings.Store(strings.ToLower(entry), entry)
	return nil
}

// forget follows a call that may have removed name.
func (g *caseGuard) forget(name string) {
	if entry, whole := g.entryOf(name); whole {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.spellings.CompareAndDelete(strings.ToLower(entry), entry)
	}
}

func checked[T any](g *caseGuard, op, name string, call func(FS, string) (T, error)) (result T, err error) {
	if err := g.check(op, name); err != nil {
		return result, err
	}
	return call(g.FS, name)
}

func (g *caseGuard) Open(name string) (File, error) { return checked(g, "open", name, FS.Open) }

func (g *caseGuard) OpenReadOnly(name string) (File, error) {
	return checked(g, "open", name, FS.OpenReadOnly)
}

func (g *caseGuard) ReadDir(dir string) ([]fs.DirEntry, error) {
	return checked(g, "open", dir, FS.ReadDir)
}

func (g *caseGuard) Stat(name string) (fs.FileInfo, error) { return checked(g, "stat", name, FS.Stat) }

func (g *caseGuard) SyncDir(dir string) error {
	if err := g.check("open", dir); err != nil {
		return err
	}
	return g.FS.SyncDir(dir)
}

func (g *caseGuard) Create(name string) (f File, err error) {
	err = g.create("open", name, func() (err error) {
		f, err = g.FS.Create(name)
		return err
	})
	return f, err
}

func (g *caseGuard) Lock(name string) (lock io.Closer, err error) {
	err = g.create("lock", name, func() (err error) {
		lock, err = g.FS.Lock(name)
		return err
	})
	return lock, err
}

func (g *caseGuard) MkdirAll(dir string) error {
	return g.create("mkdir", dir, func() error { return g.FS.MkdirAll(dir) })
}

func (g *caseGuard) Rename(oldName, newName string) error {
	if err := g.check("rename", oldName); err != nil {
		return err
	}
	defer g.forget(oldName)
	return g.create("rename", newName, func() error { return g.FS.Rename(oldName, newName) })
}

func (g *caseGuard) Remove(name string) error {
	if err := g.check("remove", name); err != nil {
		return err
	}
	defer g.forget(name)
	return g.FS.Remove(name)
}

func (g *caseGuard) RemoveAll(name string) error {
	if err := g.check("remove", name); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer g.forget(name)
	return g.FS.RemoveAll(name)
}
