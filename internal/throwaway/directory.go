package throwaway

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"ottla/log/vfs"
)

const (
	directoryPrefix = "ottla-throwaway-"
	// markName is a file that proves that a directory may be removed. The process that has made it holds its lock.
	markName = "throwaway.lock"
)

// Directory has the data of a node or a cluster.
type Directory struct {
	Path string // absolute
	lock io.Closer
}

// MakeDirectory creates a new directory below parent, which must be empty or absent, or else below $TMPDIR. It first
// removes those there whose processes have all been killed at once.
func MakeDirectory(parent string) (*Directory, error) {
	if parent == "" {
		sweep(os.TempDir())
	} else if err := prepareParent(parent); err != nil {
		return nil, err
	}
	path, err := os.MkdirTemp(parent, directoryPrefix)
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary directory; $TMPDIR chooses its place: %w", err)
	}
	d, draft := &Directory{}, filepath.Join(path, markName+".new") // a sweep must never find the mark unlocked
	if d.Path, err = filepath.Abs(path); err == nil {
		d.lock, err = vfs.OS{}.Lock(draft)
	}
	if err == nil {
		err = os.Rename(draft, filepath.Join(path, markName))
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(path))
	}
	return d, nil
}

func prepareParent(parent string) error {
	sweep(parent)
	entries, err := os.ReadDir(parent)
	if errors.Is(err, fs.ErrNotExist) {
		err = os.MkdirAll(parent, 0o700)
	}
	if err != nil {
		return fmt.Errorf("cannot use --data: %w", err)
	}
	if len(entries) > 0 {
		return fmt.Errorf("%s is not empty, and a throw-away node keeps no data: remove --data or --throwaway", parent)
	}
	return nil
}

// sweep ignores errors, because what it cannot remove belongs to another user or to a running process.
func sweep(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		path := filepath.Join(parent, e.Name())
		if !e.IsDir() || !isThrowaway(path) {
			continue
		}
		if lock, err := (vfs.OS{}).Lock(filepath.Join(path, markName)); err == nil {
			_ = (&Directory{path, lock}).Remove()
		}
	}
}

func isThrowaway(path string) bool {
	// os.MkdirTemp appends digits. A directory that a person has renamed or copied has the mark too.
	number, ok := strings.CutPrefix(filepath.Base(path), directoryPrefix)
	if !ok || strings.Trim(number, "0123456789") != "" {
		return false
	}
	mark, err := os.Lstat(filepath.Join(path, markName))
	return err == nil && mark.Mode().IsRegular()
}

// DirectoryOfMember returns the Cluster's directory that has a node's data directory.
func DirectoryOfMember(data string) (*Directory, error) {
	if path := filepath.Dir(data); isThrowaway(path) {
		return &Directory{Path: path}, nil
	}
	return nil, fmt.Errorf("--%s is only for the nodes that --nodes starts", MemberFlag)
}

// Remove deletes the directory with all that is in it.
func (d *Directory) Remove() error {
	err := os.RemoveAll(d.Path)
	if d.lock != nil {
		err = errors.Join(err, d.lock.Close())
	}
	return err
}
