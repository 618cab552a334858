package table

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"time"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/registry/typed"
)

// Table is one version of a table. It never changes, and callers must not change what its methods return.
type Table struct {
	store     Store
	directory string
	version   int64
	object    state.Object
	metadata  Metadata
	schema    typed.Type // the current one
	manifests []manifest // of the current snapshot
}

// Summary has the totals of the current snapshot, and the time of the version.
type Summary struct {
	Rows, Bytes, Files   int64
	DeletedRows          int64 // that files still have
	Manifests, Snapshots int
	Committed            time.Time
}

// New returns version 0 of a table, which has no schema and no file.
func New(store Store, directory string) *Table {
	return &Table{store: store, directory: directory, metadata: newMetadata(store.Location(directory))}
}

// Load reads a metadata file and its current manifest list.
func Load(ctx context.Context, store Store, object state.Object) (*Table, error) {
	content, err := store.ReadVerified(ctx, object)
	if err != nil {
		return nil, err
	}
	t := &Table{store: store, object: object, version: parseName(object.Key).version}
	t.directory, _ = split(object.Key)
	if err := json.Unmarshal(content, &t.metadata); err != nil {
		return nil, fmt.Errorf("decode %s: %w", object.Key, err)
	}
	if t.schema, err = t.metadata.decodeSchema(t.metadata.CurrentSchemaID); err != nil {
		return nil, fmt.Errorf("decode %s: %w", object.Key, err)
	}
	if len(t.metadata.Snapshots) > 0 {
		if t.manifests, err = t.readList(ctx, t.metadata.current()); err != nil {
			return nil, err
		}
	}
	return t, nil
}

// Version returns the version of the Change that made the table.
func (t *Table) Version() int64 { return t.version }

// Object returns the metadata file, which is zero for a table from New.
func (t *Table) Object() state.Object { return t.object }

// Metadata returns the content of the metadata file.
func (t *Table) Metadata() *Metadata { return &t.metadata }

// Schema returns the current schema. The first one has the id 0.
func (t *Table) Schema() (schema typed.Type, id int32) { return t.schema, t.metadata.CurrentSchemaID }

// Property returns a table property, or "".
func (t *Table) Property(name string) string { return t.metadata.Properties[name] }

// Summary describes the table. It is zero for a table from New.
func (t *Table) Summary() Summary {
	if t.version == 0 {
		return Summary{}
	}
	s := t.metadata.current().Summary
	return Summary{Rows: s.TotalRows - s.TotalPositionDeletes, DeletedRows: s.TotalPositionDeletes, Bytes: s.TotalBytes,
		Files: s.TotalFiles + s.TotalDeleteFiles, Manifests: len(t.manifests),
		Snapshots: len(t.metadata.Snapshots), Committed: time.UnixMilli(t.metadata.LastUpdatedMs)}
}

// Files returns all data and delete files of a snapshot, and none for NoSnapshot. It is meant for tests.
func (t *Table) Files(ctx context.Context, snapshotID int64) ([]datafile.File, error) {
	if snapshotID == NoSnapshot {
		return nil, nil
	}
	i := slices.IndexFunc(t.metadata.Snapshots, func(s Snapshot) bool { return s.SnapshotID == snapshotID })
	if i < 0 {
		return nil, fmt.Errorf("table %s has no snapshot %d", path.Base(t.directory), snapshotID)
	}
	manifests, err := t.readList(ctx, t.metadata.Snapshots[i])
	if err != nil {
		return nil, err
	}
	var files []datafile.File
	for _, m := range manifests {
		if err := t.scan(ctx, m, func(e entry) { files = append(files, t.fileOf(e)) }); err != nil {
			return nil, err
		}
	}
	return files, nil
}

// Moved reports whether the table's paths were written for another URL of the store.
func (t *Table) Moved() bool { return t.metadata.Location != t.store.Location(t.directory) }

// nextMs returns a time for the next change. Readers need rising times, even if the clock steps back.
func (t *Table) nextMs(now time.Time) int64 { return max(now.UnixMilli(), t.metadata.LastUpdatedMs+1) }
