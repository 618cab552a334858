package throwaway

import (
	"errors"

	"ottla/log/vfs"
)

// UnsyncedFS returns the machine's file system without syncs. Its files survive a killed process, but no power cut.
func UnsyncedFS() vfs.FS { return unsyncedFS{vfs.OS{}} }

type unsyncedFS struct{ vfs.FS }

func (u unsyncedFS) Create(name string) (vfs.File, error) { return unsynced(u.FS.Create(name)) }
func (u unsyncedFS) Open(name string) (vfs.File, error)   { return unsynced(u.FS.Open(name)) }
func (unsyncedFS) SyncDir(string) error                   { return nil }

// These keep the log from waiting for the disk in another way.
func (unsyncedFS) Mount(string) vfs.Mount         { return nil }
func (unsyncedFS) MountID(string) string          { return "" }
func (unsyncedFS) OpenBarrier(string) vfs.Barrier { return nil }
func (unsyncedFS) Journal(string) vfs.Journal     { return nil }

func (u unsyncedFS) OpenReadOnly(name string) (vfs.File, error) {
	return unsynced(u.FS.OpenReadOnly(name))
}

func unsynced(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error     { return nil }
func (unsyncedFile) SyncData() error { return nil }
func (unsyncedFile) StartSync()      {}

// Allocate reserves nothing, or the redo log alone would take 68 MiB of each node's directory.
func (unsyncedFile) Allocate(int64, int64) error { return errors.ErrUnsupported }

// FD hides the descriptor, through which writes would bypass the page cache.
func (unsyncedFile) FD() (uintptr, bool) { return 0, false }
