package iceberg

// This file commits a schema for which the table's files must be rewritten. One version replaces the files and the
// schema, so readers see all old values or all new ones. The table takes no records meanwhile.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/iceberg/table"
	"ottla/internal/iceberg/upsert"
	"ottla/internal/registry/typed"
)

// maxWideningBytes bounds how long a table lags behind its topic, and what a failed attempt wastes.
const maxWideningBytes = 32 << 30

// widenIfProposed replaces a draft whose schema needs a widening. The leaders read its records again afterwards. If a
// column cannot be widened, the draft only records that, so that they stop proposing it.
func (c *committer) widenIfProposed(ctx context.Context, d *draft) (err error) {
	if d.main.Schema == nil {
		return nil
	}
	base := d.base
	current, _ := base.main.Schema()
	w := columns.PlanWidening(current, *d.main.Schema)
	if w == nil {
		return nil
	}
	if base.main.Moved() { // this commit corrects the paths
		d.main.Schema = nil
		return nil
	}
	d.discard(ctx, c.s.o.Bucket)
	*d = draft{base: base, next: new(*base), moved: true, widens: true, retries: d.retries}
	d.next.Version++
	c.s.rounds.without(func() { d.main.Overwrite, err = c.widen(ctx, base, w) })
	refusal, isRefused := errors.AsType[*columns.WideningError](err)
	switch {
	case isRefused:
		c.logger.Warn("cannot widen a column of the Iceberg table", "cause", refusal)
		d.next.history.Fixed = maps.Collect(maps.All(base.history.Fixed))
		d.next.history.Fixed[refusal.Column.ID] = refusal.Error()
	case err != nil:
		return fmt.Errorf("cannot rewrite the files to widen a column: %w", err)
	default:
		d.main.Schema, d.main.Restart = &w.To, base.UpsertMode == ""
	}
	return nil
}

func describeWidening(w *columns.Widening) string {
	var all []string
	for _, c := range w.Columns {
		all = append(all, fmt.Sprintf("column %s from %s to %s", c.Name, c.From, c.To))
	}
	return strings.Join(all, ", ")
}

func (c *committer) widen(ctx context.Context, base *version, w *columns.Widening) (o table.Overwrite, _ error) {
	files, err := filesToWiden(ctx, base.main, w)
	if err == nil {
		c.widening.Store(new(describeWidening(w)))
		defer c.widening.Store(nil)
		if err := c.s.merges.acquire(ctx); err != nil {
			return o, err
		}
		defer c.s.merges.release()
		c.logger.Info("rewriting an Iceberg table's files", "widens", describeWidening(w), "files", len(files))
		o, err = c.rewriteWidened(ctx, base, w, files)
	}
	if table.Damaged(err) { // the table must not stop for that
		c.logger.Warn("cannot read a file of the Iceberg table", "cause", err)
		err = &columns.WideningError{Column: w.Columns[0], Cause: errors.New("one of its files is lost or corrupt")}
	}
	return o, err
}

func filesToWiden(ctx context.Context, t *table.Table, w *columns.Widening) (files []table.Listed, _ error) {
	for _, column := range w.Columns {
		if t.PartitionsBy(column.ID) {
			return nil, &columns.WideningError{Column: column, Cause: errors.New("files are partitioned by it")}
		}
	}
	var bytes int64
	err := t.EachFile(ctx, func(f table.Listed) {
		if f.DeletesFrom == "" && w.Affects(f.File) && bytes <= maxWideningBytes {
			f.Columns, f.RowGroups = nil, nil // they would take most of the memory
			files, bytes = append(files, f), bytes+f.Size
		}
	})
	if err == nil && bytes > maxWideningBytes {
		cause := fmt.Errorf("more than %d GiB would have to be rewritten", maxWideningBytes>>30)
		return nil, &columns.WideningError{Column: w.Columns[0], Cause: cause}
	}
	return files, err
}

func (c *committer) rewriteWidened(
	ctx context.Context, base *version, w *columns.Widening, files []table.Listed,
) (table.Overwrite, error) {
	if base.UpsertMode != "" {
		result, err := upsert.Apply(ctx, upsert.Commit{
			Main: base.main, Side: base.side, Version: base.Version + 1, Widening: w, FileBytes: c.s.o.FileBytes,
		})
		result.SameRows = true
		return result.Overwrite, err
	}
	o, target := table.Overwrite{Removed: files}, base.main.Target(base.Version+1)
	target.SchemaID++
	for _, f := range files {
		widened, err := c.widenFile(ctx, w, f.File, target)
		if widened.Key != "" {
			o.Added = append(o.Added, widened)
		}
		if err != nil {
			datafile.Discard(ctx, c.s.o.Bucket, o.Added)
			return table.Overwrite{}, err
		}
	}
	return o, nil
}

func (c *committer) widenFile(
	ctx context.Context, w *columns.Widening, f datafile.File, target datafile.Target,
) (datafile.File, error) {
	out := parquet.NewWriter(w.To)
	defer out.Close()
	err := c.s.store.ReadRows(ctx, f, w.From, func(_ int, row []typed.Value) error {
		err := w.Convert(row)
		if err == nil {
			out.Append(row)
		}
		return err
	})
	if err != nil {
		return datafile.File{}, err
	}
	return c.s.store.Upload(ctx, out, target, f.Partition)
}

// columnNotes says why values may be missing from a table's columns. Their names stem from the records, so only a
// caller that may read those gets them.
func (c *committer) columnNotes(v *version, followsJSON, mayRead bool) (notes []string) {
	if n := v.history.Misfits; n > 0 {
		notes = append(notes, fmt.Sprintf("The values that their column cannot hold exactly are in value or _extra: "+
			"%d so far.", n))
	}
	if schema, _ := v.main.Schema(); followsJSON && columns.IsFull(schema) {
		notes = append(notes, "The table is at or near its limit of columns, so new fields may be JSON text or in _extra.")
	}
	if what := c.widening.Load(); what != nil {
		if !mayRead {
			what = new("a column")
		}
		notes = append(notes, "New records wait while the files are rewritten to widen "+*what+".")
	}
	if !mayRead && len(v.history.Fixed) > 0 {
		return append(notes, "A column could not be widened. With Read on the topic, `ottla table describe` says why.")
	}
	for _, id := range slices.Sorted(maps.Keys(v.history.Fixed)) {
		notes = append(notes, "The "+v.history.Fixed[id]+". Values that do not fit it are in _extra or a second column.")
	}
	return notes
}
