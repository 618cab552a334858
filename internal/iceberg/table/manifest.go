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
	return readAvro(ctx, t.store, t.objectOf(m), func(e entry) {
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
	table    *Table
	manifest manifest
	content  bytes.Buffer
	avro     *ocf.Writer
	err      error
}

func (t *Table) newManifest(l label, entries ...entry) *manifestWriter {
	w := &manifestWriter{table: t, manifest: manifest{label: l, MinSequence: math.MaxInt64, Partitions: []dayRange{{}}}}
	m := &t.metadata
	schema, schemaErr := json.Marshal(m.Schemas[m.schemaIndex(m.CurrentSchemaID)])
	spec, specErr := json.Marshal(m.PartitionSpecs[0].Fields)
	w.avro, w.err = manifestFormat.newWriter(&w.content, map[string][]byte{
		"format-version":    []byte("2"),
		"content":           []byte("data"),
		"schema":            schema,
		"schema-id":         fmt.Append(nil, m.CurrentSchemaID),
		"partition-spec":    spec,
		"partition-spec-id": fmt.Append(nil, m.DefaultSpecID),
	})
	w.err = errors.Join(w.err, schemaErr, specErr)
	for _, e := range entries {
		w.add(e)
	}
	return w
}

func (w *manifestWriter) add(e entry) {
	if w.err == nil {
		w.manifest.count(e)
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
	d.added = append(d.added, m)
	return bucket.PutBytes(ctx, t.store.Bucket, key, content)
}
