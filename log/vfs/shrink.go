package vfs

import (
	"errors"
	"io/fs"
	"time"
)

// How many bytes of a file go at a time.
const (
	SmallPiece = 1 << 20
	LargePiece = 16 << 20
)

// Pause is called before a piece of a file goes, with the time that the one before has taken (0 before the first), and says how many bytes it has.
type Pause func(took time.Duration) (piece int64)

// RemoveGently removes a file, if it exists. A large one gives back its space piece by piece: a file system that frees
// hundreds of megabytes in one transaction lets all syncs wait for that, for a tenth of a second and more where it
// tells the disk of them (the mount option discard).
func RemoveGently(fsys FS, name string, pause Pause) error {
	info, err := fsys.Stat(name)
	if err == nil {
		err = shrink(fsys, name, info.Size(), pause)
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return errors.Join(err, fsys.RemoveAll(name))
}

// shrink removes a large file, unless it is somewhere where that makes no difference. Who has it open, or under another name, still reads all of it: then its room comes back when they let go.
func shrink(fsys FS, name string, size int64, pause Pause) (err error) {
	if size <= SmallPiece {
		return nil
	}
	f, err := fsys.Open(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	fd, real := f.FD()
	if !real {
		return nil
	}
	if err := fsys.Remove(name); err != nil || !alone(int(fd)) {
		return err
	}
	for took := time.Duration(0); size > 0; {
		size -= min(size, pause(took))
		began := time.Now()
		if err := f.Truncate(size); err != nil {
			return err
		}
		took = time.Since(began)
	}
	return nil
}
