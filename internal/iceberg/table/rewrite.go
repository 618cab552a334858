package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/meta/iceberg/state"
)

func (m *merger) exhausted() bool {
	return m.reads >= maxReads || m.failedReads >= maxFailedReads || m.readBytes/2 > m.policy.FileBytes
}

// mergeGroup merges files while the limits allow, and returns those that the group has then.
func (m *merger) mergeGroup(ctx context.Context, g group) ([]entry, error) {
	if m.table.metadata.schemaIndex(g.schemaID) < 0 {
		m.final = append(m.final, g.files...)
		return nil, nil
	}
	var done []entry
	for !m.exhausted() {
		inputs := slices.Clone(g.pick(g.quietAtMs <= m.nowMs, m.policy))
		if len(inputs) == 0 {
			break
		}
		// The order of arrival keeps the ranges of offsets and times in a row group narrow.
		slices.SortStableFunc(inputs, func(a, b entry) int { return cmp.Compare(*a.Sequence, *b.Sequence) })
		file, bad, err := m.rewrite(ctx, g.groupKey, inputs)
		switch {
		case err == nil:
			done = append(done, m.replace(inputs, file))
			g.remove(inputs...)
		case bad == nil || ctx.Err() != nil:
			return nil, err
		case errors.Is(err, ErrCorrupt):
			m.corrupt, m.skipped = append(m.corrupt, *bad), append(m.skipped, err)
			g.remove(*bad)
		case Damaged(err):
			m.final, m.skipped = append(m.final, *bad), append(m.skipped, err)
			g.remove(*bad)
		default:
			m.failedReads++
			done, m.skipped = append(done, *bad), append(m.skipped, err)
			g.remove(*bad)
		}
	}
	return append(done, g.files...), nil
}

func (g *group) remove(entries ...entry) {
	for _, gone := range entries {
		g.files = slices.DeleteFunc(g.files, func(e entry) bool { return e.File.Path == gone.File.Path })
	}
}

// rewrite uploads one file with the rows of the inputs. If one of them is the cause of the error, that is bad.
func (m *merger) rewrite(ctx context.Context, g groupKey, inputs []entry) (file datafile.File, bad *entry, err error) {
	t := m.table
	schema, err := t.metadata.decodeSchema(g.schemaID)
	if err != nil {
		return file, nil, err
	}
	w := parquet.NewWriter(schema)
	defer w.Close()
	var rows int64
	for _, e := range inputs {
		if err := m.copyRows(ctx, w, e); err != nil {
			return file, &e, err
		}
		rows += e.File.Rows
	}
	body, stats := w.Finish()
	if stats.Rows != rows {
		return file, &inputs[0], fmt.Errorf("%w: %s and %d more have %d rows instead of %d",
			ErrCorrupt, t.keyOf(inputs[0].File.Path), len(inputs)-1, stats.Rows, rows)
	}
	key := datafile.Target{Directory: t.directory, Version: m.draft.version, SchemaID: g.schemaID}.NewKey()
	file = datafile.File{Key: key, Partition: g.partition, Stats: stats}
	return file, nil, t.store.Bucket.Put(ctx, key, body, stats.Size)
}

func (m *merger) copyRows(ctx context.Context, w *parquet.Writer, e entry) error {
	m.reads++
	m.readBytes += e.File.Size
	key := m.table.keyOf(e.File.Path)
	content, err := m.table.store.read(ctx, state.Object{Key: key, Size: e.File.Size})
	if err != nil {
		return err
	}
	if err := w.AppendFile(content); err != nil {
		return fmt.Errorf("read %s: %w: %w", key, ErrCorrupt, err)
	}
	return nil
}

// replace records that a file has the rows of the inputs, and returns its entry.
func (m *merger) replace(inputs []entry, file datafile.File) entry {
	d := &m.draft
	for _, e := range inputs {
		m.deleted = append(m.deleted, d.markDeleted(e))
	}
	d.countAdded(file)
	m.written = append(m.written, file)
	return m.table.entryOf(file, d.snapshotID)
}
