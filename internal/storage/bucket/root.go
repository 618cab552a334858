package bucket

import (
	"cmp"
	"context"
	"fmt"
	"syscall"
)

// Root identifies the directory to which a store's URL leads. It changes when a mount or a link begins to lead
// elsewhere, and may change when the same file system is mounted again.
type Root struct{ device, inode uint64 }

// RootOf returns the current Root of a bucket of Open. It is zero for a remote store,
// and on a file system without inodes.
func RootOf(ctx context.Context, b Bucket) (Root, error) {
	s, ok := b.(*store)
	if !ok {
		return Root{}, nil
	}
	d, ok := s.backend.(*directory)
	if !ok {
		return Root{}, nil
	}
	a := beginAttempt(ctx, s.stallTimeout, 0)
	defer func() { _ = a.end() }() // it has no body that could fail
	var root Root
	err := d.run(a, func() error {
		info, err := d.fs.Stat(d.root)
		if err != nil {
			return cmp.Or(d.present(), err)
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			root = Root{uint64(stat.Dev), stat.Ino} // Dev is an int32 on macOS
		}
		return nil
	})
	if err != nil {
		return Root{}, fmt.Errorf("identify %s: %w", s.url, err)
	}
	return root, nil
}
