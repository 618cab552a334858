package table

import (
	"bytes"
	"context"
	"fmt"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
)

// The kinds of manifests.
const (
	kindFresh   = 'a' // the files of one append
	kindLeaf    = 'l' // the small files of a range of partitions
	kindFinal   = 'f' // files that will not be merged
	kindCorrupt = 'c' // like kindFinal, for files that a merge has found corrupt
	kindDeleted = 'x' // the files that a snapshot deleted; the next snapshot drops it
)

// label is the part of a manifest's name that lets the table plan its upkeep without reading the manifest.
type label struct {
	kind     rune
	dueMs    int64 // when Merge has work in it; 0 for never
	schemaID int32 // the oldest schema that this work needs
}

func (l label) due(nowMs int64) bool { return l.dueMs != 0 && l.dueMs <= nowMs }

// plan notes work on files of a schema.
func (l *label) plan(dueMs int64, schemaID int32) {
	if l.dueMs != 0 {
		dueMs, schemaID = min(dueMs, l.dueMs), min(schemaID, l.schemaID)
	}
	l.dueMs, l.schemaID = dueMs, schemaID
}

// manifest is a record of a manifest list.
type manifest struct {
	Path          string           `avro:"manifest_path"`
	Length        int64            `avro:"manifest_length"`
	SpecID        int32            `avro:"partition_spec_id"`
	Content       int32            `avro:"content"`
	Sequence      int64            `avro:"sequence_number"`
	MinSequence   int64            `avro:"min_sequence_number"`
	SnapshotID    int64            `avro:"added_snapshot_id"`
	AddedFiles    int              `avro:"added_files_count"`
	ExistingFiles int              `avro:"existing_files_count"`
	DeletedFiles  int              `avro:"deleted_files_count"`
	AddedRows     int64            `avro:"added_rows_count"`
	ExistingRows  int64            `avro:"existing_rows_count"`
	DeletedRows   int64            `avro:"deleted_rows_count"`
	Partitions    []partitionRange `avro:"partitions"` // one for the spec's field

	label       label
	first, last datafile.Partition
}

func (m manifest) files() int { return m.AddedFiles + m.ExistingFiles }

// count includes an entry in the manifest's totals.
func (m *manifest) count(e entry) {
	switch e.Status {
	case statusAdded:
		m.AddedFiles++
		m.AddedRows += e.File.Rows
	case statusExisting:
		m.ExistingFiles++
		m.ExistingRows += e.File.Rows
		m.MinSequence = min(m.MinSequence, *e.Sequence)
	case statusDeleted:
		m.DeletedFiles++
		m.DeletedRows += e.File.Rows
	}
}

// manifestsOf returns the current manifests of a spec and a kind, oldest first.
func (t *Table) manifestsOf(specID int32, kind rune) (manifests []manifest) {
	for _, m := range t.manifests {
		if m.SpecID == specID && m.label.kind == kind {
			manifests = append(manifests, m)
		}
	}
	return manifests
}

func (t *Table) readList(ctx context.Context, s Snapshot) (manifests []manifest, err error) {
	object := state.Object{Key: t.keyOf(s.ManifestList), Size: parseName(s.ManifestList).size}
	err = readAvro(ctx, t.store, object, func(m manifest) {
		m.label = parseName(m.Path).label
		m.first, m.last = t.partitionType(m.SpecID).rangeOf(m)
		manifests = append(manifests, m)
	})
	return manifests, err
}

// writeList uploads the table's manifests as the list of a snapshot.
func (t *Table) writeList(ctx context.Context, s Snapshot) (location string, err error) {
	header := map[string][]byte{
		"format-version":  []byte("2"),
		"snapshot-id":     fmt.Append(nil, s.SnapshotID),
		"sequence-number": fmt.Append(nil, s.SequenceNumber),
	}
	if s.ParentSnapshotID != 0 {
		header["parent-snapshot-id"] = fmt.Append(nil, s.ParentSnapshotID)
	}
	var content bytes.Buffer
	w, err := newAvroWriter(&content, listSchema, header)
	if err != nil {
		return "", err
	}
	for i := range t.manifests {
		if err := w.Encode(&t.manifests[i]); err != nil {
			return "", err
		}
	}
	if err := w.Close(); err != nil {
		return "", err
	}
	key := t.key(listPattern, t.version, content.Len(), hashOf(content.Bytes()))
	return t.store.Location(key), bucket.PutBytes(ctx, t.store.Bucket, key, content.Bytes())
}
