package vfs

import (
	"errors"
	"io/fs"
)

// WriteFile creates or replaces a small file, and syncs it. The caller syncs the directory.
func WriteFile(fsys FS, name string, b []byte) error {
	f, err := fsys.Create(name)
	if errors.Is(err, fs.ErrExist) {
		if err = fsys.Remove(name); err == nil {
			f, err = fsys.Create(name)
		}
	}
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, 0)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// ReplaceFile is WriteFile through name+".tmp", so that a crash leaves the old contents or the new.
func ReplaceFile(fsys FS, name string, b []byte) error {
	if err := WriteFile(fsys, name+".tmp", b); err != nil {
		return err
	}
	return fsys.Rename(name+".tmp", name)
}
