package table

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/iceberg/datafile"
)

// draft is a snapshot whose manifests are in the store, but which has no sequence number and no list yet.
type draft struct {
	version    int64
	snapshotID int64
	summary    SnapshotSummary // without totals
	added      []manifest
	removed    []manifest
}

func (t *Table) newDraft(operation string, version int64, now time.Time) draft {
	return draft{version: version, snapshotID: newSnapshotID(t.nextMs(now)),
		summary: SnapshotSummary{Operation: operation}}
}

func (d *draft) countAdded(f datafile.File) {
	d.summary.AddedBytes += f.Size
	if f.DeletesFrom != "" {
		d.summary.AddedDeleteFiles++
		d.summary.AddedPositions += f.Rows
	} else {
		d.summary.AddedFiles++
		d.summary.AddedRows += f.Rows
	}
}

// markDeleted counts a file as removed, and returns the entry that says so.
func (d *draft) markDeleted(e entry) entry {
	d.summary.DeletedBytes += e.File.Size
	if e.File.Content == contentDeletes {
		d.summary.RemovedDeleteFiles++
		d.summary.RemovedPositions += e.File.Rows
	} else {
		d.summary.DeletedFiles++
		d.summary.DeletedRows += e.File.Rows
	}
	e.Status, e.SnapshotID = statusDeleted, d.snapshotID
	return e
}

// addSnapshot makes a draft the current snapshot. Like the other methods that change t, it serves only Next.
func (t *Table) addSnapshot(ctx context.Context, d draft, now time.Time) (err error) {
	m, parent := &t.metadata, t.metadata.current()
	m.LastSequenceNumber++
	m.LastUpdatedMs = max(t.nextMs(now), createdMs(d.snapshotID))
	if err := t.replaceManifests(d, m.LastSequenceNumber); err != nil {
		return err
	}
	sum := d.summary
	sum.TotalFiles = parent.Summary.TotalFiles + sum.AddedFiles - sum.DeletedFiles
	sum.TotalRows = parent.Summary.TotalRows + sum.AddedRows - sum.DeletedRows
	sum.TotalBytes = parent.Summary.TotalBytes + sum.AddedBytes - sum.DeletedBytes
	sum.TotalDeleteFiles = parent.Summary.TotalDeleteFiles + sum.AddedDeleteFiles - sum.RemovedDeleteFiles
	sum.TotalPositionDeletes = parent.Summary.TotalPositionDeletes + sum.AddedPositions - sum.RemovedPositions
	s := Snapshot{SnapshotID: d.snapshotID, ParentSnapshotID: parent.SnapshotID, SequenceNumber: m.LastSequenceNumber,
		TimestampMs: m.LastUpdatedMs, Summary: sum, SchemaID: m.CurrentSchemaID}
	if s.ManifestList, err = t.writeList(ctx, s); err != nil {
		return err
	}
	m.CurrentSnapshotID = s.SnapshotID
	m.Refs = map[string]Ref{"main": {SnapshotID: s.SnapshotID, Type: "branch"}}
	m.Snapshots = append(m.Snapshots, s)
	m.SnapshotLog = append(m.SnapshotLog, SnapshotLogEntry{SnapshotID: s.SnapshotID, TimestampMs: s.TimestampMs})
	return nil
}

func (t *Table) replaceManifests(d draft, sequence int64) error {
	removed := map[string]bool{}
	for _, m := range d.removed {
		removed[m.Path] = true
	}
	var next []manifest
	for _, m := range t.manifests {
		if !removed[m.Path] && m.files() > 0 {
			next = append(next, m)
		}
		delete(removed, m.Path)
	}
	if len(removed) > 0 {
		return errors.New("the merge replaces manifests that the table no longer has")
	}
	for _, m := range d.added {
		m.Sequence, m.MinSequence = sequence, min(m.MinSequence, sequence)
		next = append(next, m)
	}
	t.manifests = next
	return nil
}

// appendFiles adds an append snapshot.
func (t *Table) appendFiles(ctx context.Context, files []datafile.File, now time.Time) error {
	d := t.newDraft("append", t.version, now)
	if err := t.addFresh(ctx, &d, files); err != nil {
		return err
	}
	return t.addSnapshot(ctx, d, now)
}

// addFresh lists new files in fresh manifests.
func (t *Table) addFresh(ctx context.Context, d *draft, files []datafile.File) error {
	if err := t.checkFiles(files); err != nil {
		return err
	}
	files = slices.Clone(files)
	slices.SortStableFunc(files, func(a, b datafile.File) int { return a.Compare(b.Partition) })
	for chunk := range slices.Chunk(files, maxLeafFiles) {
		l, entries := label{kind: kindFresh}, make([]entry, len(chunk))
		for i, f := range chunk {
			entries[i] = t.entryOf(f, d.snapshotID)
			l.plan(createdMs(d.snapshotID)+quietMs, entries[i].schemaID())
			d.countAdded(f)
		}
		if err := t.writeManifests(ctx, d, l, entries); err != nil {
			return err
		}
	}
	return nil
}

// checkFiles refuses files that a sweep may have deleted, or whose rows would be there twice.
func (t *Table) checkFiles(files []datafile.File) error {
	seen := map[string]bool{}
	for _, f := range files {
		if n := t.nameOf(f.Key); n.pattern != dataPattern || n.version != t.version {
			return fmt.Errorf("%s is not a data file of this table and version", f.Key)
		}
		if seen[f.Key] {
			return fmt.Errorf("%s is listed twice", f.Key)
		}
		seen[f.Key] = true
	}
	return nil
}

// relocate rewrites the current snapshot for the store's URL. The history goes, since its paths lead elsewhere.
func (t *Table) relocate(ctx context.Context, now time.Time) error {
	t.metadata.Location, t.metadata.MetadataLog = t.store.Location(t.directory), []MetadataLogEntry{}
	if len(t.metadata.Snapshots) == 0 {
		return nil
	}
	d := t.newDraft("replace", t.version, now)
	err := t.relist(ctx, &d, func(e entry) entry {
		e.File.Path = t.store.Location(t.keyOf(e.File.Path))
		return e
	})
	if err != nil {
		return err
	}
	if err := t.addSnapshot(ctx, d, now); err != nil {
		return err
	}
	t.dropSnapshots(len(t.metadata.Snapshots) - 1)
	return nil
}

// restart replaces all snapshots with one that has no parent, and appends every file.
//
// A stream reads the files that each snapshot has appended, with the field ids that it had at its start. For an id
// that a file lacks it gets null. So a stream that has a position must fail, as it does for an expired snapshot, and
// a new one must find only the rewritten files. A snapshot of the kind overwrite would not do: readers can skip it.
func (t *Table) restart(ctx context.Context, now time.Time) error {
	if len(t.metadata.Snapshots) == 0 {
		return nil
	}
	d := t.newDraft("append", t.version, now)
	err := t.relist(ctx, &d, func(e entry) entry {
		d.countAdded(t.fileOf(e))
		e.Status, e.SnapshotID, e.Sequence, e.FileSequence = statusAdded, d.snapshotID, nil, nil
		return e
	})
	if err != nil {
		return err
	}
	t.dropSnapshots(len(t.metadata.Snapshots))
	return t.addSnapshot(ctx, d, now)
}

// Restarted reports whether queries may still read a snapshot that a Change with Restart has dropped.
func (t *Table) Restarted(now time.Time, p Policy) bool {
	if len(t.metadata.Snapshots) == 0 {
		return false
	}
	first := t.metadata.Snapshots[0]
	isRestart := first.ParentSnapshotID == 0 && first.SequenceNumber > 1
	return isRestart && now.UnixMilli()-first.TimestampMs < p.Retention.Milliseconds()
}

// relist has a draft replace each manifest with one of the changed entries.
func (t *Table) relist(ctx context.Context, d *draft, change func(entry) entry) error {
	d.removed = t.manifests
	for _, m := range t.manifests {
		if m.files() == 0 {
			continue
		}
		w := t.newManifest(m.SpecID, m.label)
		if err := t.scan(ctx, m, func(e entry) { w.add(change(e)) }); err != nil {
			return err
		}
		if err := w.upload(ctx, d); err != nil {
			return err
		}
	}
	return nil
}
