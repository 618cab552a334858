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

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
)

// Limit is the size beyond which a table does not grow.
type Limit struct{ Rows, Bytes int64 }

// DefaultLimit keeps a commit's reads at about a gigabyte, in a few thousand requests.
var DefaultLimit = Limit{Rows: 50_000_000, Bytes: 32 << 30}

// Percent returns how much of the limit a table uses. Deleted rows count once they are more than compaction leaves.
func (l Limit) Percent(s table.Summary) int64 {
	return max(100*max(s.Rows, (s.Rows+s.DeletedRows)/2)/l.Rows, 100*s.Bytes/l.Bytes)
}

// BytesPerRow is about the memory that a commit needs for a new row.
const BytesPerRow = 96

// MemoryFor estimates the bytes that it takes to read a file, or to hold its keys.
func MemoryFor(f datafile.File) int64 { return max(f.Size, f.Rows*BytesPerRow) }

// Commit describes the version after Main.
type Commit struct {
	Main, Side *table.Table
	Version    int64
	Files      []datafile.File    // with the rows of each partition in order, unless Retried
	SideFiles  []datafile.File    // that the commit adds to Side
	Converter  *columns.Converter // for the keys of Side
	// Retried says that the rows come from the side table, so that Main may have later ones.
	Retried bool
	// CaughtUp says that Files reach the end of every partition.
	CaughtUp  bool
	FileBytes int64
	Limit     Limit
	// EraseUpTo has the commit rewrite the files with any deleted row that this version or an earlier one has added.
	// It takes them only while all rewritten files fit into Spare bytes.
	EraseUpTo, Spare int64
	// Widening, without Files, has the commit rewrite the files that it affects.
	Widening *columns.Widening
}

// Result is the change to the main table.
type Result struct {
	table.Overwrite
	// Unavailable counts the rows that have got an unconfirmed field.
	Unavailable int64
	// Skipped says why compaction has left work out.
	Skipped error
	// ErasesMore says that EraseUpTo needs another commit.
	ErasesMore bool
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
	target  datafile.Target
	files   []*file
	written []datafile.File
	result  Result
	before  Limit // the table's size
}

// Apply uploads what the commit needs besides its Files. If it fails, it leaves those for another attempt.
func Apply(ctx context.Context, commit Commit) (Result, error) {
	c := &committer{Commit: commit, store: commit.Main.Store()}
	c.result.Keyed = true
	c.schema, _ = c.Main.Schema()
	c.target = c.Main.Target(c.Version)
	if c.Widening != nil {
		c.schema = c.Widening.To
		c.target.SchemaID++
	}
	for _, step := range []func(context.Context) error{c.list, c.resolve, c.checkLimit, c.compact, c.finish} {
		if err := step(ctx); err != nil {
			datafile.Discard(ctx, c.store.Bucket, c.written)
			return Result{}, err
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
	c.before = c.size()
	for _, f := range c.Files {
		c.files = append(c.files, &file{Listed: table.Listed{File: f}, isNew: true})
	}
	return err
}

// size leaves out the deleted rows.
func (c *committer) size() (size Limit) {
	for _, f := range c.files {
		live := f.Rows - f.deadRows()
		size.Rows += live
		size.Bytes += f.Size * live / f.Rows
	}
	return size
}

func (c *committer) checkLimit(context.Context) error {
	size := c.size()
	if size.Rows <= max(c.Limit.Rows, c.before.Rows) && size.Bytes <= max(c.Limit.Bytes, c.before.Bytes) {
		return nil
	}
	return fmt.Errorf("the upsert table would have %d keys in %d MiB, and its limits are %d keys and %d MiB. Set "+
		"ottla.iceberg.mode=disabled, and see what `ottla table drop` would lose; a table without upserts has no limit",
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
	for _, f := range c.files {
		if err := c.writeDeletes(ctx, f); err != nil {
			return err
		}
	}
	datafile.Discard(ctx, c.store.Bucket, unused)
	return nil
}

// project returns the top-level columns of a schema that have these field ids.
func project(schema typed.Type, ids ...int32) typed.Type {
	schema.Fields = slices.DeleteFunc(slices.Clone(schema.Fields), func(f typed.Field) bool {
		return !slices.Contains(ids, f.ID)
	})
	return schema
}
