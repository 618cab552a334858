package upsert

// This file rewrites the files that are small, or have many deleted rows.

import (
	"cmp"
	"context"
	"math/bits"
	"slices"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
)

const (
	// deadShare: a file is rewritten when one in so many rows is deleted. So an update costs at most three rows.
	deadShare = 3
	// fanIn files of a tier are merged. The next tier has files of eight times the size.
	fanIn = 8
)

func tierOf(f *file) int { return bits.Len64(uint64(f.Size)) / 3 }

// mayDropTombstones reports whether the only earlier records to come are in a side table that is quick to read.
func (c *committer) mayDropTombstones() bool {
	side := c.Side.Summary()
	return c.CaughtUp && side.Bytes <= c.FileBytes && side.Rows <= c.FileBytes/BytesPerRow
}

// pick returns the files to rewrite. Their size grows with that of the new ones, so that compaction keeps up.
func (c *committer) pick() (picked []*file) {
	budget, tiers := 2*c.FileBytes, map[int]int{}
	isSmall := func(f *file) bool { return f.Size < c.FileBytes/16 }
	for _, f := range c.files {
		if f.isNew {
			budget += deadShare * f.Size
		}
		if isSmall(f) {
			tiers[tierOf(f)]++
		}
	}
	waste := func(f *file) float64 { return float64(f.deadRows()-f.tombstones) / float64(f.Rows) }
	mostWasteFirst := func(a, b *file) int { return cmp.Compare(waste(b), waste(a)) }
	for _, f := range slices.SortedStableFunc(slices.Values(c.files), mostWasteFirst) {
		wasteful := waste(f)*deadShare >= 1 && (len(f.killed) > 0 || c.mayDropTombstones())
		if budget > 0 && (wasteful || (isSmall(f) && tiers[tierOf(f)] >= fanIn)) {
			picked, budget = append(picked, f), budget-f.Size
		}
	}
	return picked
}

func (c *committer) compact(ctx context.Context) error {
	r := rewriter{output: output{committer: c}}
	defer r.close()
	for _, f := range c.pick() {
		if err := r.copyRows(ctx, f); err != nil {
			return err
		}
		f.rewritten = true
	}
	return r.flush(ctx)
}

type rewriter struct {
	output
	rejected map[datafile.KeyHash]bool // by the bytes of the side table's keys; nil until it is needed
}

func (r *rewriter) copyRows(ctx context.Context, f *file) error {
	if err := r.loadDead(ctx, f); err != nil {
		return err
	}
	index, err := r.store.ReadIndex(ctx, f.File, nil)
	if err != nil {
		return err
	}
	return r.store.ReadRows(ctx, f.File, r.schema, func(at int, row []typed.Value) (err error) {
		key, stays := index.At(at), !f.dead.has(int32(at))
		if key.Effect == datafile.Delete {
			stays, err = r.keepsTombstone(ctx, f, row[datafile.KeyID-1].Bytes)
		}
		if !stays || err != nil {
			return err
		}
		return r.add(ctx, row, key)
	})
}

// keepsTombstone keeps a new one in any case, because the leaders name their ends at different moments.
func (r *rewriter) keepsTombstone(ctx context.Context, in *file, key []byte) (keeps bool, err error) {
	if in.isNew || !r.mayDropTombstones() {
		return true, nil
	}
	if r.rejected == nil {
		err = r.readRejected(ctx)
	}
	return len(r.rejected) > 0 && r.rejected[datafile.HashKey(key)], err
}

func (r *rewriter) readRejected(ctx context.Context) error {
	var files []datafile.File
	if err := r.Side.EachFile(ctx, func(f table.Listed) { files = append(files, f.File) }); err != nil {
		return err
	}
	r.rejected = map[datafile.KeyHash]bool{}
	for _, f := range files {
		err := r.store.ReadRows(ctx, f, project(r.schema, datafile.KeyID), func(_ int, row []typed.Value) error {
			r.rejected[datafile.HashKey(row[0].Bytes)] = true
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// output adds data files to a commit.
type output struct {
	*committer
	writer     *parquet.Writer // nil between files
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
