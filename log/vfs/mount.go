package vfs

// Mount is a mounted file system that holds nothing but one folder's files, so that many of them are made durable by one call.
type Mount interface {
	// SyncAll is SyncData of the files with these descriptors, which are of this file system and open for writing.
	SyncAll(descriptors []uintptr) error
	Close() error
}

// Mounter is an FS that may know mounts. Those that do not are synced file by file.
type Mounter interface {
	// Mount returns the file system whose top directory is dir. It is nil for any other directory, even
	// one that is a mount point, and if the kernel or the file system does not promise what SyncAll needs.
	Mount(dir string) Mount
}

// mountOf asks fsys, if it can be asked.
func mountOf(fsys FS, dir string) Mount {
	if m, ok := fsys.(Mounter); ok {
		return m.Mount(dir)
	}
	return nil
}

// Mount implements Mounter; a sync of many is one call under way.
func (w *Watch) Mount(dir string) Mount {
	m := mountOf(w.FS, dir)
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

// Mount implements Mounter.
func (r *Reserve) Mount(dir string) Mount { return mountOf(r.FS, dir) }
