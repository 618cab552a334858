package vfs

// MountIdentifier is an FS that can tell one mount of a file system from the next.
type MountIdentifier interface {
	// MountID identifies the mount that holds dir, within one boot. It changes when the file system
	// is unmounted and mounted again, which drops its page cache. Empty: not known.
	MountID(dir string) string
}

// MountID asks fsys, if it is a MountIdentifier.
func MountID(fsys FS, dir string) string {
	if m, ok := fsys.(MountIdentifier); ok {
		return m.MountID(dir)
	}
	return ""
}

// MountID implements MountIdentifier.
func (f *Faulty) MountID(dir string) string { return MountID(f.fs, dir) }
