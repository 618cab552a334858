package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// CheckWritable says, in one line for an operator, why the process can neither use dir as a log
// directory nor create it. It changes nothing. Only the machine's own file system is checked.
func CheckWritable(fsys FS, dir string) error {
	switch f := fsys.(type) {
	case OS:
		return checkWritable(path.Clean(dir), unix.R_OK|unix.W_OK|unix.X_OK)
	case *Faulty:
		return CheckWritable(f.fs, dir)
	}
	return nil
}

func checkWritable(dir string, access uint32) error {
	var stat unix.Stat_t
	err := retry(func() error { return unix.Stat(dir, &stat) })
	if err != nil {
		return checkCreatable(dir, err)
	}
	if stat.Mode&unix.S_IFMT != unix.S_IFDIR {
		return fmt.Errorf("%s: %w; choose another path", dir, unix.ENOTDIR)
	}
	switch err := unix.Faccessat(unix.AT_FDCWD, dir, access, unix.AT_EACCESS); {
	case errors.Is(err, unix.EROFS):
		return fmt.Errorf("%s is on a %w; mount it read-write or choose another path", dir, err)
	case errors.Is(err, unix.EACCES):
		return fmt.Errorf("%w: the node runs as uid %d, and %s belongs to uid %d with mode %04o; "+
			"change its owner or mode, or choose another path", err, os.Geteuid(), dir, stat.Uid, stat.Mode&0o7777)
	}
	return nil // the first real write reports any other error
}

// checkCreatable explains why stat failed for dir, unless dir is merely missing and can be created.
func checkCreatable(dir string, cause error) error {
	if target, err := os.Readlink(dir); err == nil {
		return fmt.Errorf("%s is a symbolic link to %s: %w; mount or create the target", dir, target, cause)
	}
	parent := path.Dir(dir)
	switch {
	case parent == dir:
		return cause
	case errors.Is(cause, fs.ErrNotExist), errors.Is(cause, unix.ENOTDIR):
		return checkWritable(parent, unix.W_OK|unix.X_OK)
	case errors.Is(cause, fs.ErrPermission):
		if err := checkWritable(parent, unix.X_OK); err != nil {
			return err
		}
	}
	return cause
}
