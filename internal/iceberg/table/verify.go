package table

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"ottla/internal/meta/iceberg/state"
)

// VerifyLocation fails while readers of this version are sent to a store that the cluster has left.
func (t *Table) VerifyLocation() error {
	if t.Moved() {
		return fmt.Errorf("readers still use %s, so keep that, and verify again after the next commit", t.metadata.Location)
	}
	return nil
}

// FilesAfter reads all manifests of the current snapshot, and returns its first data files in the order of keys.
func (t *Table) FilesAfter(ctx context.Context, key string, limit int) (files []state.Object, _ error) {
	keepFirst := func() {
		slices.SortFunc(files, func(a, b state.Object) int { return cmp.Compare(a.Key, b.Key) })
		files = files[:min(limit, len(files))]
	}
	for _, m := range t.manifests {
		err := t.scan(ctx, m, func(e entry) {
			if o := (state.Object{Key: t.keyOf(e.File.Path), Size: e.File.Size}); o.Key > key {
				files = append(files, o)
			}
			if len(files) > 2*limit {
				keepFirst()
			}
		})
		if err != nil {
			return nil, err
		}
	}
	keepFirst()
	return files, nil
}

// VerifyData checks that a data file has its full size, and with deep also its checksums.
func (s Store) VerifyData(ctx context.Context, o state.Object, deep bool) error {
	if deep {
		return s.checkData(ctx, o)
	}
	if err := s.Bucket.Get(ctx, o.Key, o.Size-1, make([]byte, 1)); err != nil {
		return fmt.Errorf("read %s: %w", o.Key, err)
	}
	return nil
}
