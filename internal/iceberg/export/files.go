package export

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket"
)

const (
	// maxFiles bounds a response. Old records whose timestamps are scattered need a file for each day.
	maxFiles        = 4096
	parallelUploads = 8
)

// files sorts a job's rows into one file for each table and day, within a budget of memory.
type files struct {
	bucket     bucket.Bucket
	main, side output
	open       map[destination]*parquet.Writer
	last       destination // of the previous row, which spares most rows the lookup in open
	lastWriter *parquet.Writer
	begun      int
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
	stored []datafile.File
}

type destination struct {
	output *output
	day    datafile.Day
}

func newFiles(b bucket.Bucket, r Request, budget int64) *files {
	return &files{
		bucket: b, budget: budget, room: math.MaxInt64, open: map[destination]*parquet.Writer{},
		main: output{target: r.Main, schema: r.Schema}, side: output{target: r.Side, schema: columns.Side()},
	}
}

func (f *files) add(ctx context.Context, row columns.Row) {
	to := destination{&f.main, row.Day}
	if row.Rejected {
		to.output = &f.side
	}
	if to != f.last {
		f.last, f.lastWriter = to, f.writer(to)
	}
	w := f.lastWriter
	f.held -= w.Size()
	w.Append(row.Values)
	if f.held += w.Size(); f.held >= f.room {
		f.full = true
	} else if f.held >= f.budget {
		f.makeRoom(ctx)
	}
}

func (f *files) writer(to destination) *parquet.Writer {
	w := f.open[to]
	if w == nil {
		w = parquet.NewWriter(to.output.schema)
		f.open[to] = w
		f.held += w.Size()
		f.begun++
		f.full = f.begun >= maxFiles
	}
	return w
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
	to.output.stored = append(to.output.stored, datafile.File{Key: key, Day: to.day, Stats: stats})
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
