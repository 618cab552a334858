package table

import (
	"context"
	"fmt"
	"hash/maphash"
	"slices"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/iceberg/parquet"
	"ottla/internal/storage/iceberg/state"
)

// Check returns an error while a file of the current snapshot is missing, truncated or known to be corrupt. Of the
// data files it reads only those that the store does not list with their size, or that a merge has found corrupt.
func (t *Table) Check(ctx context.Context) error {
	if len(t.manifests) == 0 {
		return nil
	}
	err := t.checkSnapshot(ctx)
	if Damaged(err) {
		return fmt.Errorf("queries can fail until you put a file back, or drop the table: %w", err)
	}
	return err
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
	for _, m := range t.manifests {
		var suspect []state.Object
		err := t.scan(ctx, m, func(e entry) {
			o := state.Object{Key: t.keyOf(e.File.Path), Size: e.File.Size}
			if m.label.kind == kindCorrupt || !stored.has(fmt.Sprint(o.Key, o.Size)) {
				suspect = append(suspect, o)
			}
		})
		if err != nil {
			return err
		}
		if err := t.store.checkData(ctx, suspect); err != nil {
			return err
		}
	}
	return nil
}

func (s Store) checkData(ctx context.Context, files []state.Object) error {
	for _, o := range files {
		content, err := s.read(ctx, o)
		if err != nil {
			return err
		}
		if err := parquet.Verify(content); err != nil {
			return fmt.Errorf("read %s: %w: %w", o.Key, ErrCorrupt, err)
		}
	}
	return nil
}
