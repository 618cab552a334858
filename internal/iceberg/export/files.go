package export

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket"
)

const (
	// maxFiles bounds a response.
	maxFiles         = 4096
	parallelUploads  = 8
	rowsPerPartition = 1000 // see Partitioning
)

// files sorts a job's rows into one file for each table and partition, within a budget of memory.
type files struct {
	bucket     bucket.Bucket
	main, side output
	open       map[destination]*parquet.Writer
	last       destination // of the previous row, which spares most rows the lookup in open
	lastWriter *parquet.Writer
	maxRows    int64 // of the main table
	held       int64 // by the open files
	budget     int64
	room       int64 // in the store, for the files that are not ended yet

	full     bool        // the job must add no more rows
	err      error       // of an upload; it fails the whole job
	uploaded atomic.Bool // any file
}

// output is one of the two tables.
type output struct {
	target datafile.Target
	schema typed.Type
	keyed  bool
	stored []datafile.File

	Partitioning
	sourceAt    int // the position of the column that partitions; -1 if none does
	rows, files int64
}

func newOutput(target datafile.Target, schema typed.Type, p *Partitioning) output {
	o := output{target: target, schema: schema, Partitioning: *cmp.Or(p, &Partitioning{datafile.Daily, maxFiles})}
	o.sourceAt = slices.IndexFunc(schema.Fields, func(f typed.Field) bool { return f.ID == o.SourceID })
	return o
}

type destination struct {
	output    *output
	partition datafile.Partition
}

func newFiles(b bucket.Bucket, r Request, budget int64) *files {
	f := &files{
		bucket: b, budget: budget, room: math.MaxInt64, maxRows: cmp.Or(r.MaxRows, math.MaxInt64),
		open: map[destination]*parquet.Writer{},
		main: newOutput(r.Main, r.Schema, r.MainPartitioning), side: newOutput(r.Side, columns.Side(), r.SidePartitioning),
	}
	f.main.keyed = r.Upsert
	return f
}

func (f *files) add(ctx context.Context, row columns.Row) {
	o := &f.main
	if row.Rejected {
		o = &f.side
	}
	to := destination{o, datafile.Unpartitioned}
	if o.sourceAt >= 0 {
		to.partition = o.Of(o.schema.Fields[o.sourceAt].Type.Kind, &row.Values[o.sourceAt])
	}
	if to != f.last {
		f.turnTo(to)
	}
	w := f.lastWriter
	f.held -= w.Size()
	if o.keyed {
		w.AppendKeyed(row.Values, row.Key)
	} else {
		w.Append(row.Values)
	}
	o.rows++
	f.held += w.Size()
	if f.held >= f.room || f.main.rows >= f.maxRows {
		f.full = true
	} else if f.held >= f.budget {
		f.makeRoom(ctx)
	}
}

// turnTo sets last and lastWriter.
func (f *files) turnTo(to destination) {
	w, o := f.open[to], to.output
	if w == nil && o.files >= o.Small+o.rows/rowsPerPartition {
		to.partition = datafile.Unpartitioned
		w = f.open[to]
	}
	if w == nil {
		w = parquet.NewWriter(to.output.schema)
		f.open[to] = w
		f.held += w.Size()
		o.files++
		f.full = f.main.files+f.side.files >= maxFiles
	}
	f.last, f.lastWriter = to, w
}

// makeRoom uploads a large file. If all are small, going on would only make ever smaller ones.
func (f *files) makeRoom(ctx context.Context) {
	for to, w := range f.open {
		if w.Size() >= f.budget/3 {
			f.err = f.take(ctx, to)()
			f.full = f.full || f.err != nil
			return
		}
	}
	f.full = true
}

// take ends a file, and returns its upload.
func (f *files) take(ctx context.Context, to destination) (upload func() error) {
	w := f.open[to]
	delete(f.open, to)
	f.last = destination{}
	f.held -= w.Size()
	body, stats := w.Finish()
	f.room -= stats.Size
	key := to.output.target.NewKey()
	to.output.stored = append(to.output.stored, datafile.File{Key: key, Partition: to.partition, Stats: stats})
	return func() error {
		defer w.Close()
		if err := f.bucket.Put(ctx, key, body, stats.Size); err != nil {
			return fmt.Errorf("cannot store a data file: %w", err)
		}
		f.uploaded.Store(true)
		return nil
	}
}

// finish uploads the open files. If it returns nil, all rows are in the store.
func (f *files) finish(ctx context.Context) error {
	if f.err != nil {
		return f.err
	}
	uploads, ctx := errgroup.WithContext(ctx)
	uploads.SetLimit(parallelUploads)
	for to := range f.open {
		uploads.Go(f.take(ctx, to))
	}
	return uploads.Wait()
}

// discard deletes the files of a failed job. A store that has taken none is probably down, and is left alone.
func (f *files) discard(ctx context.Context) {
	if f.uploaded.Load() {
		datafile.Discard(ctx, f.bucket, f.main.stored, f.side.stored)
	}
}

func (f *files) close() {
	for _, w := range f.open {
		w.Close()
	}
}
