package vfs

import "time"

// Mount is a mounted file system that holds nothing but one folder's files, so that many of them are made durable by one call.
type Mount interface {
	// SyncAll is SyncData of the files with these descriptors, which are of this file system and open for writing.
	SyncAll(descriptors []uintptr) error
	Close() error
}

// mounts is what an FS knows of the mounted file systems that hold its files.
type mounts interface {
	// Mount returns the file system whose top directory is dir. It is nil for any other directory, even
	// one that is a mount point, and if the kernel or the file system does not promise what SyncAll needs.
	Mount(dir string) Mount
	// MountID identifies the mount that holds dir, within one boot. It changes when the file system
	// is unmounted and mounted again, which drops its page cache. It is empty if that is not known.
	MountID(dir string) string
	// OpenBarrier returns a barrier for the file system of an existing regular file, or nil.
	OpenBarrier(name string) Barrier
	// Journal returns the journal of an existing file's file system, or nil if its syncs need no check.
	Journal(name string) Journal
	// RoundTrip measures the disk's smallest request, by overwriting the first block of a file that it may create. It
	// returns the quickest of a few writes, or the first that takes less than enough. It is 0 if that is not known.
	RoundTrip(name string, enough time.Duration) time.Duration
}

// NoMounts is the Mounts of an FS whose files are synced one by one.
type NoMounts struct{}

func (NoMounts) Mount(string) Mount         { return nil }
func (NoMounts) MountID(string) string      { return "" }
func (NoMounts) OpenBarrier(string) Barrier { return nil }
func (NoMounts) Journal(string) Journal     { return nil }

func (NoMounts) RoundTrip(string, time.Duration) time.Duration { return 0 }

// Mount returns a mount whose syncs are watched.
func (w *Watch) Mount(dir string) Mount {
	m := w.FS.Mount(dir)
	if m == nil {
		return nil
	}
	return &watchedMount{Mount: m, watch: w, what: callName{"fsync of all files", dir}}
}

type watchedMount struct {
	Mount
	watch *Watch
	what  callName
}

func (m *watchedMount) SyncAll(descriptors []uintptr) error {
	defer m.watch.begin(&m.what).end()
	return m.Mount.SyncAll(descriptors)
}

// Mount returns nil, because a sync of many files would bypass the rules.
func (*Faulty) Mount(string) Mount { return nil }

// MountID bypasses the rules.
func (f *Faulty) MountID(dir string) string { return f.fs.MountID(dir) }
