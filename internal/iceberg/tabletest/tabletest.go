// Package tabletest reads an Iceberg table back, for tests.
package tabletest

import (
	"context"
	"fmt"
	"slices"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet/parquettest"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket"
)

// Row has the values of the columns that its file has, by name.
type Row map[string]typed.Value

// Rows returns the rows of one of t's snapshots, without those that delete files name.
func Rows(ctx context.Context, b bucket.Bucket, t *table.Table, snapshotID int64) (rows []Row, err error) {
	files, err := t.Files(ctx, snapshotID)
	if err != nil {
		return nil, err
	}
	type position struct {
		path string
		row  int64
	}
	deleted := map[position]bool{}
	slices.SortStableFunc(files, func(a, b datafile.File) int { return len(b.DeletesFrom) - len(a.DeletesFrom) })
	for _, f := range files {
		content, err := bucket.ReadAll(ctx, b, bucket.Info{Key: f.Key, Size: f.Size})
		if err != nil {
			return nil, err
		}
		schema, all, err := parquettest.Read(content)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Key, err)
		}
		path := t.Store().Location(f.Key)
		for at, values := range all {
			if f.DeletesFrom != "" {
				deleted[position{string(values[0].Bytes), values[1].Int}] = true
			}
			if f.DeletesFrom != "" || deleted[position{path, int64(at)}] {
				continue
			}
			row := Row{}
			for i, field := range schema.Fields {
				row[field.Name] = values[i]
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// Announced returns the rows of the newest announced version in a directory, or none if there is no table.
func Announced(ctx context.Context, store table.Store, directory string) ([]Row, error) {
	t, err := table.Newer(ctx, store, directory, 0)
	if err != nil || t == nil {
		return nil, err
	}
	return Rows(ctx, store.Bucket, t, t.Metadata().CurrentSnapshotID)
}
