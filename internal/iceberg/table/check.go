package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	"ottla/internal/iceberg/parquet"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
)

// Check returns an error while a file of the current snapshot is missing, truncated or known to be corrupt. Of the
// data files it reads only those that the store does not list with their size, or that a merge has found corrupt.
func (t *Table) Check(ctx context.Context) error {
	if len(t.manifests) == 0 {
		return nil
	}
	err := t.checkSnapshot(ctx)
	if Damaged(err) {
		return fmt.Errorf("queries can fail, and unused files that may have the same rows are kept, until you put "+
			"a file back or drop the table: %w", err)
	}
	return err
}

// dataError is the error of the newest data file that fails the check.
type dataError struct {
	error
	version int64 // that has added the file
}

func (e dataError) Unwrap() error { return e.error }

// MayRestore reports whether an unused file may help to get back what has made Check return checkErr. The rows
// of a data file in the current snapshot can be only in files that are no newer than it.
func MayRestore(key string, checkErr error) bool {
	if e, ok := errors.AsType[dataError](checkErr); ok && Damaged(checkErr) {
		return parseName(key).version <= e.version
	}
	return checkErr != nil
}

func (t *Table) checkSnapshot(ctx context.Context) error {
	if _, err := t.readList(ctx, t.metadata.current()); err != nil {
		return err
	}
	stored := &keySet{seed: maphash.MakeSeed()}
	err := t.store.Bucket.List(ctx, t.key("data/"), func(info bucket.Info) error {
		stored.add(fmt.Sprint(info.Key, info.Size))
		return nil
	})
	if err != nil {
		return err
	}
	slices.Sort(stored.hashes)
	var suspect []state.Object
	for _, m := range t.manifests {
		err := t.scan(ctx, m, func(e entry) {
			o := state.Object{Key: t.keyOf(e.File.Path), Size: e.File.Size}
			if m.label.kind == kindCorrupt || !stored.has(fmt.Sprint(o.Key, o.Size)) {
				suspect = append(suspect, o)
			}
		})
		if err != nil {
			return err
		}
	}
	slices.SortStableFunc(suspect, func(a, b state.Object) int {
		return cmp.Compare(parseName(b.Key).version, parseName(a.Key).version)
	})
	for _, o := range suspect {
		if err := t.store.checkData(ctx, o); err != nil {
			return dataError{err, parseName(o.Key).version}
		}
	}
	return nil
}

func (s Store) checkData(ctx context.Context, o state.Object) error {
	content, err := s.read(ctx, o)
	if err != nil {
		return err
	}
	if err := parquet.Verify(content); err != nil {
		return fmt.Errorf("read %s: %w: %w", o.Key, ErrCorrupt, err)
	}
	return nil
}
