// Package upsert keeps one row for each key in a table. It removes rows with position deletes, which all common
// readers apply.
//
// It remembers nothing between commits. Leaders write every record as a row, and each data file has an index of its
// keys. A commit holds the keys of its new files in memory, and reads the indexes of all other files past them. So its
// memory depends on the new rows, and its time on the whole table.
//
// Of two records with one key, the later one in their partition wins. Between partitions the timestamp decides. A
// tombstone is a row that is deleted from the start. It stays until no earlier record of its key can arrive.
package upsert

import (
	"context"
	"fmt"
	"slices"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
)

// Limit is the size at which a table takes no further keys.
type Limit struct{ Rows, Bytes int64 }

// DefaultLimit keeps a commit's reads at about a gigabyte, in a few thousand requests.
var DefaultLimit = Limit{Rows: 50_000_000, Bytes: 32 << 30}

// BytesPerRow is about the memory that a commit needs for a new row.
const BytesPerRow = 96

// Commit describes the version after Main.
type Commit struct {
	Main, Side *table.Table
	Version    int64
	Files      []datafile.File // with the rows of each partition in order, unless Retried
	// Retried says that the rows come from the side table, so that Main may have later ones.
	Retried bool
	// CaughtUp says that Files reach the end of every partition.
	CaughtUp  bool
	FileBytes int64
	Limit     Limit
}

// file is a data file during a commit.
type file struct {
	table.Listed
	isNew     bool
	rewritten bool // its rows that stay are in other files

	deletes []table.Listed // its delete files
	dead    positions      // those of deletes and killed; nil until loadDead
	killed  []int32        // the positions that this commit deletes

	index      datafile.Index // only that of a new file is kept
	tombstones int64          // in a new file
	places     []place        // nil until placeOf
}

func (f *file) deadRows() int64 {
	n := int64(len(f.killed))
	for _, d := range f.deletes {
		n += d.Rows
	}
	return n
}

// committer is one call of Apply.
type committer struct {
	Commit
	store   table.Store
	schema  typed.Type
	files   []*file
	written []datafile.File
	result  table.Overwrite
}

// Apply uploads what the commit needs besides its Files, and returns the change to the main table.
func Apply(ctx context.Context, commit Commit) (table.Overwrite, error) {
	c := &committer{Commit: commit, store: commit.Main.Store(), result: table.Overwrite{Keyed: true}}
	c.schema, _ = c.Main.Schema()
	for _, step := range []func(context.Context) error{c.list, c.resolve, c.checkLimit, c.compact, c.finish} {
		if err := step(ctx); err != nil {
			datafile.Discard(ctx, c.store.Bucket, c.written)
			return table.Overwrite{}, err
		}
	}
	return c.result, nil
}

func (c *committer) list(ctx context.Context) error {
	deletes := map[string][]table.Listed{}
	err := c.Main.EachFile(ctx, func(f table.Listed) {
		if f.DeletesFrom == "" {
			c.files = append(c.files, &file{Listed: f})
		} else {
			deletes[f.DeletesFrom] = append(deletes[f.DeletesFrom], f)
		}
	})
	for _, f := range c.files {
		f.deletes = deletes[f.Key]
	}
	for _, f := range c.Files {
		c.files = append(c.files, &file{Listed: table.Listed{File: f}, isNew: true})
	}
	return err
}

func (c *committer) checkLimit(context.Context) error {
	var size Limit
	for _, f := range c.files {
		live := f.Rows - f.deadRows()
		size.Rows += live
		size.Bytes += f.Size * live / f.Rows
	}
	if size.Rows <= c.Main.Summary().Rows || (size.Rows <= c.Limit.Rows && size.Bytes <= c.Limit.Bytes) {
		return nil
	}
	return fmt.Errorf("the upsert table would have %d keys in %d MiB, and its limits are %d keys and %d MiB. Set "+
		"ottla.iceberg.mode=disabled, drop the table, and build it again without ottla.iceberg.upsert",
		size.Rows, size.Bytes>>20, c.Limit.Rows, c.Limit.Bytes>>20)
}

func (c *committer) finish(ctx context.Context) error {
	var unused []datafile.File
	for _, f := range c.files {
		switch {
		case f.rewritten && f.isNew:
			unused = append(unused, f.File)
		case f.rewritten:
			c.result.Removed = slices.Concat(c.result.Removed, []table.Listed{f.Listed}, f.deletes)
		case f.isNew:
			c.result.Added = append(c.result.Added, f.File)
		}
	}
	datafile.Discard(ctx, c.store.Bucket, unused)
	for _, f := range c.files {
		if err := c.writeDeletes(ctx, f); err != nil {
			return err
		}
	}
	return nil
}

// project returns the top-level columns of a schema that have these field ids.
func project(schema typed.Type, ids ...int32) typed.Type {
	schema.Fields = slices.DeleteFunc(slices.Clone(schema.Fields), func(f typed.Field) bool {
		return !slices.Contains(ids, f.ID)
	})
	return schema
}
