package upsert

// This file reads and writes position delete files. Each refers to one data file.

import (
	"cmp"
	"context"
	"slices"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
)

// smallDeleteRows is the size up to which a delete file is rewritten with each further position.
const smallDeleteRows = 2048

var deleteSchema = typed.Type{Kind: typed.Struct, Fields: []typed.Field{
	{ID: datafile.DeletePathID, Name: "file_path", Type: typed.Type{Kind: typed.String}, Required: true},
	{ID: datafile.DeletePositionID, Name: "pos", Type: typed.Type{Kind: typed.Long}, Required: true},
}}

// positions is a set of small numbers.
type positions []uint64

func newPositions(below int64) positions { return make(positions, below/64+1) }

func (p positions) add(n int32) { p[n/64] |= 1 << (n % 64) }

func (p positions) has(n int32) bool { return p[n/64]&(1<<(n%64)) != 0 }

// kill deletes a row, unless that is done. It needs loadDead.
func (f *file) kill(row int32) {
	if !f.dead.has(row) {
		f.dead.add(row)
		f.killed = append(f.killed, row)
	}
}

func (c *committer) loadDead(ctx context.Context, f *file) error {
	if f.dead != nil {
		return nil
	}
	f.dead = newPositions(f.Rows)
	for _, d := range f.deletes {
		if err := c.readDeletes(ctx, d, f.dead.add); err != nil {
			return err
		}
	}
	return nil
}

func (c *committer) readDeletes(ctx context.Context, d table.Listed, visit func(row int32)) error {
	schema := project(deleteSchema, datafile.DeletePositionID)
	return c.store.ReadRows(ctx, d.File, schema, func(_ int, row []typed.Value) error {
		visit(int32(row[0].Int))
		return nil
	})
}

// writeDeletes writes a delete file that absorbs those of up to twice its size. So a data file has few, and a position
// is rewritten only when its file grows by half. After a move of the store it absorbs all, for their paths.
func (c *committer) writeDeletes(ctx context.Context, f *file) error {
	moved := c.Main.Moved() && len(f.deletes) > 0
	if f.rewritten || (len(f.killed) == 0 && !moved) {
		return nil
	}
	rows := f.killed
	slices.SortFunc(f.deletes, func(a, b table.Listed) int { return cmp.Compare(a.Rows, b.Rows) })
	for _, d := range f.deletes {
		if !moved && d.Rows > int64(max(2*len(rows), smallDeleteRows)) {
			break
		}
		if err := c.readDeletes(ctx, d, func(row int32) { rows = append(rows, row) }); err != nil {
			return err
		}
		c.result.Removed = append(c.result.Removed, d)
	}
	slices.Sort(rows)
	w := parquet.NewWriter(deleteSchema)
	defer w.Close()
	values := []typed.Value{typed.OfBytes([]byte(c.store.Location(f.Key))), typed.OfInt(0)}
	for _, row := range rows {
		values[1].Int = int64(row)
		w.Append(values)
	}
	written, err := c.upload(ctx, w)
	written.DeletesFrom = f.Key
	c.result.Added = append(c.result.Added, written)
	return err
}

func (c *committer) upload(ctx context.Context, w *parquet.Writer) (datafile.File, error) {
	f, err := c.store.Upload(ctx, w, c.target, datafile.Unpartitioned)
	c.written = append(c.written, f)
	return f, err
}
