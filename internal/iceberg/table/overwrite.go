package table

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/registry/typed"
)

// Listed is a file of the current snapshot.
type Listed struct {
	datafile.File
	Version  int64  // that has added it
	manifest string // the path
}

// EachFile visits the data files and the position delete files of the current snapshot.
func (t *Table) EachFile(ctx context.Context, visit func(Listed)) error {
	for _, m := range t.manifests {
		err := t.scan(ctx, m, func(e entry) { visit(Listed{t.fileOf(e), parseName(e.File.Path).version, m.Path}) })
		if err != nil {
			return err
		}
	}
	return nil
}

// Store returns where the table is kept.
func (t *Table) Store() Store { return t.store }

// Target says where the files of a later version go, if they have the current schema.
func (t *Table) Target(version int64) datafile.Target {
	return datafile.Target{Directory: t.directory, Version: version, SchemaID: t.metadata.CurrentSchemaID}
}

// ReadRows is parquet.ReadRows for a file in the store. It stops at the first error of visit.
func (s Store) ReadRows(
	ctx context.Context, f datafile.File, schema typed.Type, visit func(position int, row []typed.Value) error,
) error {
	content, err := s.read(ctx, state.Object{Key: f.Key, Size: f.Size})
	if err != nil {
		return err
	}
	malformed := parquet.ReadRows(content, schema, func(position int, row []typed.Value) bool {
		err = visit(position, row)
		return err == nil
	})
	if malformed != nil {
		return fmt.Errorf("read %s: %w: %w", f.Key, ErrCorrupt, malformed)
	}
	return err
}

// ReadIndex is parquet.ReadIndex for a file in the store.
func (s Store) ReadIndex(ctx context.Context, f datafile.File, buffer datafile.Index) (datafile.Index, error) {
	index, err := parquet.ReadIndex(f.Stats, buffer, func(offset int64, into []byte) error {
		return s.Bucket.Get(ctx, f.Key, offset, into)
	})
	if errors.Is(err, parquet.ErrCorruptIndex) {
		err = fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", f.Key, err)
	}
	return index, nil
}

// Upload finishes a file, and stores it under a new key. It returns that key even with an error.
func (s Store) Upload(
	ctx context.Context, w *parquet.Writer, to datafile.Target, in datafile.Partition,
) (datafile.File, error) {
	body, stats := w.Finish()
	f := datafile.File{Key: to.NewKey(), Partition: in, Stats: stats}
	return f, s.Bucket.Put(ctx, f.Key, body, stats.Size)
}

// removal takes files out of the manifests that list them, for a draft.
type removal struct {
	table   *Table
	draft   *draft
	keys    map[string]bool // of the files that it has yet to meet
	deleted []entry
}

func (t *Table) newRemoval(d *draft, files []Listed) *removal {
	r := &removal{table: t, draft: d, keys: map[string]bool{}}
	for _, f := range files {
		r.keys[f.Key] = true
	}
	return r
}

// take removes a manifest from the table, and returns the entries that stay.
func (r *removal) take(ctx context.Context, m manifest) (kept []entry, err error) {
	r.draft.removed = append(r.draft.removed, m)
	err = r.table.scan(ctx, m, func(e entry) {
		key := r.table.keyOf(e.File.Path)
		if r.keys[key] {
			delete(r.keys, key)
			r.deleted = append(r.deleted, r.draft.markDeleted(e))
		} else {
			kept = append(kept, e)
		}
	})
	return kept, err
}

func (r *removal) finish(ctx context.Context) error {
	if len(r.keys) > 0 {
		return fmt.Errorf("the change removes %d files that the table does not have", len(r.keys))
	}
	return r.table.writeManifests(ctx, r.draft, label{kind: kindDeleted}, r.deleted)
}

// writeManifests uploads a manifest for each spec and content among entries. It serves only Next.
func (t *Table) writeManifests(ctx context.Context, d *draft, l label, entries []entry) error {
	for len(entries) > 0 {
		first := entries[0]
		w := t.newManifest(t.specIDOf(first.partition), l)
		entries = slices.DeleteFunc(entries, func(e entry) bool {
			alike := e.partition.Spec == first.partition.Spec && e.File.Content == first.File.Content
			if alike {
				w.add(e)
			}
			return alike
		})
		if err := w.upload(ctx, d); err != nil {
			return err
		}
	}
	return nil
}

// overwrite adds a snapshot that replaces some files of a table without keys.
func (t *Table) overwrite(ctx context.Context, o Overwrite, now time.Time) error {
	d := t.newDraft(o.operation(), t.version, now)
	if len(o.Added) == 0 {
		d.summary.Operation = "delete"
	}
	r := t.newRemoval(&d, o.Removed)
	for _, m := range t.manifests {
		if !slices.ContainsFunc(o.Removed, func(f Listed) bool { return f.manifest == m.Path }) {
			continue
		}
		kept, err := r.take(ctx, m)
		if err != nil {
			return err
		}
		if err := t.writeManifests(ctx, &d, m.label, kept); err != nil {
			return err
		}
	}
	if err := errors.Join(r.finish(ctx), t.addFresh(ctx, &d, o.Added)); err != nil {
		return err
	}
	return t.addSnapshot(ctx, d, now)
}

// overwriteKeyed adds a snapshot to an upsert table. That has few files, so one manifest lists all data files, and
// one all delete files. Merge leaves both alone.
func (t *Table) overwriteKeyed(ctx context.Context, o Overwrite, now time.Time) error {
	if err := t.checkFiles(o.Added); err != nil {
		return err
	}
	d := t.newDraft(o.operation(), t.version, now)
	r := t.newRemoval(&d, o.Removed)
	var entries []entry
	for _, m := range t.manifests {
		kept, err := r.take(ctx, m)
		if err != nil {
			return err
		}
		entries = append(entries, kept...)
	}
	for _, f := range o.Added {
		entries = append(entries, t.entryOf(f, d.snapshotID))
		d.countAdded(f)
	}
	if err := errors.Join(r.finish(ctx), t.writeManifests(ctx, &d, label{kind: kindFinal}, entries)); err != nil {
		return err
	}
	return t.addSnapshot(ctx, d, now)
}
