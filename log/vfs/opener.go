package vfs

import (
	"errors"
	"io/fs"
	"syscall"
	"time"
)

// NoDescriptor tells whether err says that the process or the machine has no file descriptor left.
// The call that met it has changed nothing.
func NoDescriptor(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// Opener is a file system that repeats calls which found no file descriptor. Its fields are set
// before the first call; without them it repeats nothing.
type Opener struct {
	FS
	// Reclaim closes files that are not in use, and tells whether there were any.
	Reclaim func() bool
	// Critical tells whether a failure to open name would be final. Such a call waits for a
	// descriptor for up to 30 seconds.
	Critical func(name string) bool
}

const (
	descriptorPoll  = 10 * time.Millisecond
	descriptorPolls = 3000
)

// again tells whether a call is to be repeated that has failed so many times, the last with err.
func (o *Opener) again(name string, err error, failures int) bool {
	if err == nil || !NoDescriptor(err) || failures > descriptorPolls {
		return false
	}
	if o.Reclaim != nil && o.Reclaim() {
		return true
	}
	if o.Critical == nil || !o.Critical(name) {
		return false
	}
	time.Sleep(descriptorPoll)
	return true
}

func reopen[T any](o *Opener, name string, call func(FS, string) (T, error)) (T, error) {
	for failures := 1; ; failures++ {
		if result, err := call(o.FS, name); !o.again(name, err, failures) {
			return result, err
		}
	}
}

func (o *Opener) Create(name string) (File, error)          { return reopen(o, name, FS.Create) }
func (o *Opener) Open(name string) (File, error)            { return reopen(o, name, FS.Open) }
func (o *Opener) OpenReadOnly(name string) (File, error)    { return reopen(o, name, FS.OpenReadOnly) }
func (o *Opener) ReadDir(dir string) ([]fs.DirEntry, error) { return reopen(o, dir, FS.ReadDir) }

// SyncDir can lack a descriptor only before the sync, so no failed sync is repeated.
func (o *Opener) SyncDir(dir string) error {
	_, err := reopen(o, dir, func(below FS, dir string) (struct{}, error) { return struct{}{}, below.SyncDir(dir) })
	return err
}
