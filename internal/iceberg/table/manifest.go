package table

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/avro/ocf"

	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/bucket"
)

func (t *Table) objectOf(m manifest) state.Object {
	return state.Object{Key: t.keyOf(m.Path), Size: m.Length}
}

// scan visits the live entries of a manifest, in the form in which a later manifest would list them.
func (t *Table) scan(ctx context.Context, m manifest, visit func(entry)) error {
	if m.files() == 0 {
		return nil
	}
	partitions := t.partitionType(m.SpecID)
	return readAvro(ctx, t.store, t.objectOf(m), func(e entry) {
		e.partition, e.File.Partition = partitions.fromAvro(e.File.Partition), nil
		if e.Status == statusAdded {
			e.Status, e.Sequence, e.FileSequence = statusExisting, &m.Sequence, &m.Sequence
		}
		if e.Status == statusExisting {
			visit(e)
		}
	})
}

// manifestWriter holds only the compressed entries of a manifest. Its first error is returned by upload.
type manifestWriter struct {
	table      *Table
	partitions partitionType
	manifest   manifest
	content    bytes.Buffer
	avro       *ocf.Writer
	err        error
}

// newManifest begins a manifest, which must get at least one entry. All its entries have the same content.
func (t *Table) newManifest(specID int32, l label, entries ...entry) *manifestWriter {
	w := &manifestWriter{table: t, partitions: t.partitionType(specID)}
	w.manifest = manifest{SpecID: specID, label: l, MinSequence: math.MaxInt64, Partitions: []partitionRange{}}
	for _, e := range entries {
		w.add(e)
	}
	return w
}

func (w *manifestWriter) writeHeader() (err error) {
	m := &w.table.metadata
	schema, schemaErr := json.Marshal(m.Schemas[m.schemaIndex(m.CurrentSchemaID)])
	spec, specErr := json.Marshal(m.PartitionSpecs[w.manifest.SpecID].Fields)
	w.avro, err = newAvroWriter(&w.content, fmt.Sprintf(manifestSchema, w.partitions.avroField()), map[string][]byte{
		"format-version":    []byte("2"),
		"content":           []byte([]string{"data", contentDeletes: "deletes"}[w.manifest.Content]),
		"schema":            schema,
		"schema-id":         fmt.Append(nil, m.CurrentSchemaID),
		"partition-spec":    spec,
		"partition-spec-id": fmt.Append(nil, w.manifest.SpecID),
	})
	return errors.Join(err, schemaErr, specErr)
}

func (w *manifestWriter) add(e entry) {
	if w.avro == nil {
		w.manifest.Content = e.File.Content
		w.err = w.writeHeader()
	}
	if w.err == nil {
		w.manifest.count(e)
		w.partitions.include(&w.manifest, e.partition)
		e.File.Partition = w.partitions.toAvro(e.partition)
		w.err = w.avro.Encode(&e)
	}
}

// upload stores the manifest and adds it to a draft.
func (w *manifestWriter) upload(ctx context.Context, d *draft) error {
	if w.err == nil {
		w.err = w.avro.Close()
	}
	if w.err != nil {
		return fmt.Errorf("encode a manifest: %w", w.err)
	}
	t, m, content := w.table, w.manifest, w.content.Bytes()
	key := t.key(manifestPattern, d.version, m.label.kind, m.label.dueMs, m.label.schemaID, hashOf(content))
	m.Path, m.Length, m.SnapshotID = t.store.Location(key), int64(len(content)), d.snapshotID
	m.first, m.last = w.partitions.rangeOf(m)
	d.added = append(d.added, m)
	return bucket.PutBytes(ctx, t.store.Bucket, key, content)
}
