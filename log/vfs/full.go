package vfs

// This file has the ways past a disk that is too full even for a rename or a directory sync, as XFS, btrfs and ZFS
// can be.

import (
	"errors"
	"io/fs"
	"time"
)

// Retire renames a file to name+suffix, and appends the new name to retired for a later removal. If the disk is
// too full for that, it removes the file at once. A missing file is no error.
func Retire(fsys FS, retired []string, name, suffix string) ([]string, error) {
	err := fsys.Rename(name, name+suffix)
	if err == nil {
		return append(retired, name+suffix), nil
	}
	if DiskFull(err) {
		err = fsys.Remove(name)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return retired, err
}

const (
	spacePoll  = 250 * time.Millisecond
	spacePolls = 120
)

// AwaitSpace runs the steps of a change that cannot be undone, in order, up to the first that fails. It repeats a
// step that meets a full disk, for 30 seconds in all. Retention and deletions free space meanwhile.
func AwaitSpace(steps ...func() error) error {
	polls := 0
	for _, step := range steps {
		err := step()
		for ; DiskFull(err) && polls < spacePolls; polls++ {
			time.Sleep(spacePoll)
			err = step()
		}
		if err != nil {
			return err
		}
	}
	return nil
}
