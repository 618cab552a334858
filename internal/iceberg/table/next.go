package table

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket"
)

// previousVersions is the length of the metadata log. The files in it are kept.
const previousVersions = 10

// Change is the difference between two versions.
type Change struct {
	Version    int64 // above the table's
	Now        time.Time
	Schema     *typed.Type       // nil keeps the schema; the first version needs one
	Files      []datafile.File   // named for Version
	Merged     Merged            // made for Version
	Overwrite  Overwrite         // made for Version; not together with Merged
	Spec       *datafile.Spec    // for the files of later versions, without its id; nil keeps it
	Properties map[string]string // those to set; an empty value removes one
	Policy     Policy
	// Restart ends the history before the version, for a table without keys whose columns get new ids. See restart.
	Restart bool
}

// Overwrite replaces files with others that have other rows.
type Overwrite struct {
	Removed []Listed
	Added   []datafile.File
	// Keyed is for an upsert table, which changes in no other way. If that has Moved, all its delete files must be
	// replaced. Other tables take no Overwrite then.
	Keyed bool
	// SameRows lets readers of the table's changes skip the snapshot.
	SameRows bool
}

// Empty reports whether there is nothing to commit.
func (o Overwrite) Empty() bool { return len(o.Removed)+len(o.Added) == 0 }

func (o Overwrite) operation() string {
	if o.SameRows {
		return "replace"
	}
	return "overwrite"
}

// RemovedRows returns by how many rows a table without keys shrinks.
func (o Overwrite) RemovedRows() (rows int64) {
	for _, f := range o.Removed {
		rows += f.Rows
	}
	for _, f := range o.Added {
		rows -= f.Rows
	}
	return rows
}

// Policy says how a table looks after itself.
type Policy struct {
	Retention    time.Duration // of a snapshot, from when it was replaced
	MaxSnapshots int           // the current snapshot always stays
	FileBytes    int64         // the most that is merged into one file
	// LegacyNames keeps the names of metadata files that earlier releases need, while a cluster can roll back.
	LegacyNames bool
}

// Next uploads the next version. Readers see nothing of it, so the caller may abandon it.
func (t *Table) Next(ctx context.Context, c Change) (*Table, error) {
	next := t.successor(c.Version)
	err := t.check(c)
	if err == nil {
		err = next.apply(ctx, c)
	}
	if err != nil {
		return nil, fmt.Errorf("write version %d of %s: %w", c.Version, t.directory, err)
	}
	return next, nil
}

// Due reports whether a change without files would expire snapshots, follow a moved store or replace a
// legacy name.
func (t *Table) Due(now time.Time, p Policy) bool {
	return t.Moved() || t.expired(now, p) > 0 || !p.LegacyNames && HasLegacyName(t.object)
}

func (t *Table) check(c Change) error {
	switch {
	case c.Version <= t.version:
		return fmt.Errorf("the table already has version %d", t.version)
	case c.Schema == nil && t.version == 0:
		return errors.New("the first version needs a schema")
	case !c.Merged.Empty() && c.Merged.draft.version != c.Version:
		return fmt.Errorf("the merge was made for version %d", c.Merged.draft.version)
	}
	return nil
}

// successor returns a copy that can be changed.
func (t *Table) successor(version int64) *Table {
	next := *t
	next.version = version
	m := &next.metadata
	m.Properties, m.Schemas = maps.Clone(m.Properties), slices.Clone(m.Schemas)
	m.Snapshots, m.SnapshotLog = slices.Clone(m.Snapshots), slices.Clone(m.SnapshotLog)
	if t.version > 0 {
		kept := m.MetadataLog[max(0, len(m.MetadataLog)+1-previousVersions):]
		m.MetadataLog = append(slices.Clone(kept), MetadataLogEntry{t.store.Location(t.object.Key), m.LastUpdatedMs})
	}
	return &next
}

func (t *Table) apply(ctx context.Context, c Change) error {
	m, updatedMs := &t.metadata, t.nextMs(c.Now)
	maps.Copy(m.Properties, c.Properties)
	maps.DeleteFunc(m.Properties, func(_, value string) bool { return value == "" })
	if c.Schema != nil {
		t.schema = *c.Schema
		if err := m.setSchema(t.schema); err != nil {
			return err
		}
	}
	if c.Spec != nil || len(m.PartitionSpecs) == 0 {
		m.DefaultSpecID = t.specID(*cmp.Or(c.Spec, &datafile.Daily))
	}
	if err := t.addSnapshots(ctx, c); err != nil {
		return err
	}
	m.LastUpdatedMs = max(m.LastUpdatedMs, updatedMs)
	t.dropSnapshots(t.expired(c.Now, c.Policy))
	t.dropUnusedSchemas()
	if !c.Policy.LegacyNames {
		m.MetadataLog = slices.DeleteFunc(m.MetadataLog, func(e MetadataLogEntry) bool {
			return parseName(e.MetadataFile).legacy
		})
	}

	content, err := json.Marshal(m)
	if err != nil {
		return err
	}
	t.object = t.metadataObject(t.version, content, c.Policy.LegacyNames)
	return bucket.PutBytes(ctx, t.store.Bucket, t.object.Key, content)
}

func (t *Table) metadataObject(version int64, content []byte, legacy bool) state.Object {
	pattern := metadataPattern
	if legacy {
		pattern = legacyPattern
	}
	return state.Object{Key: t.key(pattern, version, hashOf(content)), Size: int64(len(content))}
}

func (t *Table) addSnapshots(ctx context.Context, c Change) error {
	moved := t.Moved()
	if moved {
		if err := t.relocate(ctx, c.Now); err != nil {
			return fmt.Errorf("rewrite the paths for the store's new URL: %w", err)
		}
	}
	if !c.Merged.Empty() {
		if err := t.addSnapshot(ctx, c.Merged.draft, c.Now); err != nil {
			return err
		}
	}
	if !c.Overwrite.Empty() {
		overwrite := t.overwrite
		if c.Overwrite.Keyed {
			overwrite = t.overwriteKeyed
		}
		if err := overwrite(ctx, c.Overwrite, c.Now); err != nil {
			return err
		}
		if moved { // the delete files of the snapshot before name the old paths
			t.dropSnapshots(len(t.metadata.Snapshots) - 1)
		}
	}
	if c.Restart {
		if err := t.restart(ctx, c.Now); err != nil {
			return fmt.Errorf("list all files in a first snapshot: %w", err)
		}
	}
	if len(c.Files) == 0 {
		return nil
	}
	return t.appendFiles(ctx, c.Files, c.Now)
}

// expired returns how many of the oldest snapshots have expired.
func (t *Table) expired(now time.Time, p Policy) int {
	snapshots := t.metadata.Snapshots
	n := max(0, len(snapshots)-max(p.MaxSnapshots, 1))
	for n+1 < len(snapshots) && now.UnixMilli()-snapshots[n+1].TimestampMs >= p.Retention.Milliseconds() {
		n++
	}
	return n
}

func (t *Table) dropSnapshots(n int) {
	m := &t.metadata
	m.Snapshots, m.SnapshotLog = slices.Delete(m.Snapshots, 0, n), slices.Delete(m.SnapshotLog, 0, n)
}

// dropUnusedSchemas keeps the schemas of snapshots, and those that a merge may still need.
func (t *Table) dropUnusedSchemas() {
	m := &t.metadata
	oldest := m.CurrentSchemaID
	for _, manifest := range t.manifests {
		if manifest.label.dueMs != 0 {
			oldest = min(oldest, manifest.label.schemaID)
		}
	}
	m.Schemas = slices.DeleteFunc(m.Schemas, func(schema Schema) bool {
		id := schema.SchemaID
		return id < oldest && !slices.ContainsFunc(m.Snapshots, func(s Snapshot) bool { return s.SchemaID == id })
	})
}
