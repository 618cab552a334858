package upsert

// This file rewrites the files that are small, or have many deleted rows or old ones.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
)

// A file is rewritten when one in deadShare rows is deleted. So an update costs at most three rows.
const deadShare = 3

var errNoSpare = errors.New("deleted rows are not erased, because the store's disk has too little free space to " +
	"rewrite their files. Grow the volume, unless expiring snapshots free enough")

// pick returns the files to rewrite. Their size grows with that of the new ones, so that compaction keeps up.
func (r *rewriter) pick(ctx context.Context) (picked []*file) {
	if r.Widening != nil {
		return slices.DeleteFunc(slices.Clone(r.files), func(f *file) bool { return !r.Widening.Affects(f.File) })
	}
	budget, spare, tiers := 2*r.FileBytes, r.Spare, map[int]int{}
	isSmall := func(f *file) bool { return f.Size < r.FileBytes/16 }
	for _, f := range r.files {
		if f.isNew {
			budget += deadShare * f.Size
		}
		if isSmall(f) {
			tiers[table.TierOf(f.Size)]++
		}
	}
	waste := func(f *file) float64 { return float64(f.deadRows()-f.tombstones) / float64(f.Rows) }
	mostWasteFirst := func(a, b *file) int { return cmp.Compare(waste(b), waste(a)) }
	for _, f := range slices.SortedStableFunc(slices.Values(r.files), mostWasteFirst) {
		wasteful := budget > 0 && waste(f)*deadShare >= 1 &&
			(len(f.killed) > 0 || (r.mayDropTombstones(ctx) && r.hasErasable(ctx, f)))
		overdue := r.EraseUpTo > 0 && len(f.deletes) > 0 && f.Version <= r.EraseUpTo
		crowded := isSmall(f) && tiers[table.TierOf(f.Size)] >= table.FanIn
		switch {
		case budget <= 0:
			r.result.ErasesMore = r.result.ErasesMore || overdue
		case wasteful || crowded || (overdue && f.Size <= spare && r.hasErasable(ctx, f)):
			picked, budget, spare = append(picked, f), budget-f.Size, spare-f.Size
		case overdue && f.Size > spare && !r.result.ErasesMore && r.hasErasable(ctx, f):
			r.result.ErasesMore, r.result.Skipped = true, errNoSpare
		}
	}
	return picked
}

// hasErasable reports whether a rewrite would take a deleted row out of an old file.
func (r *rewriter) hasErasable(ctx context.Context, f *file) bool {
	index, err := r.store.ReadIndex(ctx, f.File, nil)
	if err != nil {
		return true // copyRows reads the index again, and reports the error
	}
	erasable := f.deadRows()
	for at := range index.Len() {
		if key := index.At(at); key.Effect == datafile.Delete && r.keepsTombstone(ctx, key) {
			erasable--
		}
	}
	return erasable > 0
}

func (r *rewriter) keepsTombstone(ctx context.Context, key datafile.Key) bool {
	return !r.mayDropTombstones(ctx) || r.rejected[key.Hash]
}

func (c *committer) compact(ctx context.Context) error {
	r := rewriter{output: output{committer: c}}
	defer r.close()
	for _, f := range r.pick(ctx) {
		before := r.added
		switch err := r.copyRows(ctx, f); {
		case err == nil:
			f.rewritten = true
		case table.Damaged(err) && r.added == before && !f.isNew && c.Widening == nil:
			c.result.Skipped = err
		default:
			return err
		}
	}
	return r.flush(ctx)
}

type rewriter struct {
	output
	rejected map[datafile.KeyHash]bool // the side table's keys; nil until they are needed
	unsure   bool                      // rejected is incomplete
}

func (r *rewriter) copyRows(ctx context.Context, f *file) error {
	if err := r.loadDead(ctx, f); err != nil {
		return err
	}
	index := f.index
	if index == nil {
		var err error
		if index, err = r.store.ReadIndex(ctx, f.File, nil); err != nil {
			return err
		}
	}
	schema := r.schema
	if r.Widening != nil {
		schema = r.Widening.From
	}
	return r.store.ReadRows(ctx, f.File, schema, func(at int, row []typed.Value) error {
		key, stays := index.At(at), !f.dead.has(int32(at))
		if key.Effect == datafile.Delete { // a new one stays, because the leaders name their ends at different moments
			stays = f.isNew || r.keepsTombstone(ctx, key)
		}
		if !stays {
			return nil
		}
		if r.Widening != nil {
			if err := r.Widening.Convert(row); err != nil {
				return err
			}
		}
		return r.add(ctx, row, key)
	})
}

// mayDropTombstones reports whether earlier records can arrive only for the keys in r.rejected.
func (r *rewriter) mayDropTombstones(ctx context.Context) bool {
	if r.CaughtUp && r.rejected == nil {
		r.rejected = map[datafile.KeyHash]bool{}
		if err := r.readRejected(ctx); err != nil {
			r.unsure = true
			r.result.Skipped = fmt.Errorf("deleted keys are kept, because those of the side table are unknown: %w", err)
		}
	}
	return r.CaughtUp && !r.unsure
}

func (r *rewriter) readRejected(ctx context.Context) error {
	files := slices.Clone(r.SideFiles)
	if err := r.Side.EachFile(ctx, func(f table.Listed) { files = append(files, f.File) }); err != nil {
		return err
	}
	var bytes int64
	for _, f := range files {
		if f.Columns[datafile.KeyID-1].Nulls == f.Rows {
			continue
		}
		bytes += MemoryFor(f)
		if bytes > r.FileBytes {
			return errors.New("it has too many; fix the cause, and run `ottla table retry`")
		}
		err := r.store.ReadRows(ctx, f, columns.Side(), func(_ int, row []typed.Value) error {
			if r.unsure {
				return nil
			}
			hash, err := r.Converter.RejectedKey(ctx, row)
			r.rejected[hash] = true
			r.unsure = err != nil // health reports the rejected record, and a table that grows too large
			return ctx.Err()
		})
		if err != nil || r.unsure {
			return err
		}
	}
	return nil
}

// output adds data files to a commit.
type output struct {
	*committer
	writer     *parquet.Writer // nil between files
	added      int64           // to all files
	rows       int32
	tombstones []int32
}

func (o *output) add(ctx context.Context, row []typed.Value, key datafile.Key) error {
	if o.writer == nil {
		o.writer, o.rows, o.tombstones = parquet.NewWriter(o.schema), 0, nil
	}
	if key.Effect == datafile.Delete {
		o.tombstones = append(o.tombstones, o.rows)
	}
	o.writer.AppendKeyed(row, key)
	o.rows++
	o.added++
	if o.writer.Size() >= o.FileBytes {
		return o.flush(ctx)
	}
	return nil
}

func (o *output) flush(ctx context.Context) error {
	if o.writer == nil {
		return nil
	}
	defer o.close()
	f, err := o.upload(ctx, o.writer)
	o.files = append(o.files, &file{Listed: table.Listed{File: f}, isNew: true, killed: o.tombstones})
	return err
}

func (o *output) close() {
	if o.writer != nil {
		o.writer.Close()
		o.writer = nil
	}
}
