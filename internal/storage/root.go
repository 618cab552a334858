package storage

// A mount or a link can begin to lead to a copy of a directory store while the broker runs. So an admission holds
// for one bucket.Root. Another root may also be the same share mounted again, and a new admission decides that.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
)

var errRootChanged = errors.New("leads to another directory or mount than before, which the broker checks first")

// admittedRoot is the directory that a process has been admitted to write.
type admittedRoot struct {
	root       bucket.Root
	generation prefix.Generation
	lastKey    atomic.Pointer[string] // of the last object that the process has stored there
}

// checkRoot ends the process's admission if the store's URL has left the admitted directory, which may be nil.
func (s *Store) checkRoot(ctx context.Context, admitted *admittedRoot) error {
	if admitted == nil {
		return nil
	}
	root, err := bucket.RootOf(ctx, s.raw)
	if err != nil || root == admitted.root {
		return err
	}
	if s.admitted.Load() == admitted && s.entered.Load() != 0 {
		s.checked.Store(nil) // it describes the other directory
		s.entered.Store(0)
	}
	return fmt.Errorf("%s %w", s.url, errRootChanged)
}

// followRoot is checkRoot for a caller that goes on without an admission.
func (s *Store) followRoot(ctx context.Context) error {
	if err := s.checkRoot(ctx, s.admitted.Load()); !errors.Is(err, errRootChanged) {
		return err
	}
	return nil
}

// lacksLastObject reports whether another root than the admitted one lacks the last object that this process has
// stored. That tells a copy which is newer than the last heartbeat.
func (s *Store) lacksLastObject(ctx context.Context, g prefix.Generation, root bucket.Root) (bool, error) {
	admitted := s.admitted.Load()
	if admitted == nil || admitted.generation != g || admitted.root == root || admitted.lastKey.Load() == nil {
		return false, nil
	}
	err := s.raw.Get(ctx, *admitted.lastKey.Load(), 0, nil)
	if errors.Is(err, bucket.ErrNotFound) {
		return true, nil
	}
	return false, err
}

// admittedBucket stores objects only in the admitted directory.
type admittedBucket struct {
	bucket.Bucket
	s *Store
}

// Put implements bucket.Bucket.
func (b admittedBucket) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	admitted := b.s.admitted.Load()
	if err := b.s.checkRoot(ctx, admitted); err != nil {
		return err
	}
	if err := b.Bucket.Put(ctx, key, body, size); err != nil || admitted == nil {
		return err
	}
	if err := b.s.checkRoot(ctx, admitted); err != nil {
		return err
	}
	admitted.lastKey.Store(&key)
	return nil
}
