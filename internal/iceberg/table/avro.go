package table

import (
	"bytes"
	"compress/flate"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"ottla/internal/base/lru"
	"ottla/internal/meta/iceberg/state"
)

// avroSchemas has parsed schemas by their text.
var avroSchemas = lru.New[string, *avro.Schema](64)

// manifestSchema lacks the partition field.
const manifestSchema = `{"type":"record","name":"manifest_entry","fields":[
	{"name":"status","field-id":0,"type":"int"},
	{"name":"snapshot_id","field-id":1,"default":null,"type":["null","long"]},
	{"name":"sequence_number","field-id":3,"default":null,"type":["null","long"]},
	{"name":"file_sequence_number","field-id":4,"default":null,"type":["null","long"]},
	{"name":"data_file","field-id":2,"type":{"type":"record","name":"r2","fields":[
		{"name":"content","field-id":134,"type":"int"},
		{"name":"file_path","field-id":100,"type":"string"},
		{"name":"file_format","field-id":101,"type":"string"},
		{"name":"partition","field-id":102,"type":{"type":"record","name":"r102","fields":[%s]}},
		{"name":"record_count","field-id":103,"type":"long"},
		{"name":"file_size_in_bytes","field-id":104,"type":"long"},
		{"name":"column_sizes","field-id":108,"default":null,"type":["null",
			{"type":"array","logicalType":"map","items":{"type":"record","name":"k117_v118","fields":[
				{"name":"key","field-id":117,"type":"int"},{"name":"value","field-id":118,"type":"long"}]}}]},
		{"name":"value_counts","field-id":109,"default":null,"type":["null",
			{"type":"array","logicalType":"map","items":{"type":"record","name":"k119_v120","fields":[
				{"name":"key","field-id":119,"type":"int"},{"name":"value","field-id":120,"type":"long"}]}}]},
		{"name":"null_value_counts","field-id":110,"default":null,"type":["null",
			{"type":"array","logicalType":"map","items":{"type":"record","name":"k121_v122","fields":[
				{"name":"key","field-id":121,"type":"int"},{"name":"value","field-id":122,"type":"long"}]}}]},
		{"name":"nan_value_counts","field-id":137,"default":null,"type":["null",
			{"type":"array","logicalType":"map","items":{"type":"record","name":"k138_v139","fields":[
				{"name":"key","field-id":138,"type":"int"},{"name":"value","field-id":139,"type":"long"}]}}]},
		{"name":"lower_bounds","field-id":125,"default":null,"type":["null",
			{"type":"array","logicalType":"map","items":{"type":"record","name":"k126_v127","fields":[
				{"name":"key","field-id":126,"type":"int"},{"name":"value","field-id":127,"type":"bytes"}]}}]},
		{"name":"upper_bounds","field-id":128,"default":null,"type":["null",
			{"type":"array","logicalType":"map","items":{"type":"record","name":"k129_v130","fields":[
				{"name":"key","field-id":129,"type":"int"},{"name":"value","field-id":130,"type":"bytes"}]}}]},
		{"name":"split_offsets","field-id":132,"default":null,"type":["null",
			{"type":"array","element-id":133,"items":"long"}]}]}}]}`

const listSchema = `{"type":"record","name":"manifest_file","fields":[
	{"name":"manifest_path","field-id":500,"type":"string"},
	{"name":"manifest_length","field-id":501,"type":"long"},
	{"name":"partition_spec_id","field-id":502,"type":"int"},
	{"name":"content","field-id":517,"type":"int"},
	{"name":"sequence_number","field-id":515,"type":"long"},
	{"name":"min_sequence_number","field-id":516,"type":"long"},
	{"name":"added_snapshot_id","field-id":503,"type":"long"},
	{"name":"added_files_count","field-id":504,"type":"int"},
	{"name":"existing_files_count","field-id":505,"type":"int"},
	{"name":"deleted_files_count","field-id":506,"type":"int"},
	{"name":"added_rows_count","field-id":512,"type":"long"},
	{"name":"existing_rows_count","field-id":513,"type":"long"},
	{"name":"deleted_rows_count","field-id":514,"type":"long"},
	{"name":"partitions","field-id":507,"default":null,"type":["null",
		{"type":"array","element-id":508,"items":{"type":"record","name":"r508","fields":[
			{"name":"contains_null","field-id":509,"type":"boolean"},
			{"name":"contains_nan","field-id":518,"default":null,"type":["null","boolean"]},
			{"name":"lower_bound","field-id":510,"default":null,"type":["null","bytes"]},
			{"name":"upper_bound","field-id":511,"default":null,"type":["null","bytes"]}]}}]}]}`

func newAvroWriter(w io.Writer, text string, header map[string][]byte) (_ *ocf.Writer, err error) {
	schema, known := avroSchemas.Get(text)
	if !known {
		if schema, err = avro.Parse(text); err != nil {
			return nil, err
		}
		avroSchemas.Put(text, schema, 1)
	}
	return ocf.NewWriter(w, schema, ocf.WithMetadata(header), ocf.WithBlockBytes(1<<20),
		ocf.WithCodec(ocf.DeflateCodec(flate.BestSpeed)))
}

// readAvro visits the records of a file. It visits none if the file is missing or corrupt.
func readAvro[T any](ctx context.Context, store Store, o state.Object, visit func(T)) error {
	content, err := store.ReadVerified(ctx, o)
	if err != nil {
		return err
	}
	r, err := ocf.NewReader(bytes.NewReader(content))
	if err != nil {
		return fmt.Errorf("decode %s: %w", o.Key, err)
	}
	for {
		var record T
		if err := r.Decode(&record); errors.Is(err, io.EOF) {
			return r.Close()
		} else if err != nil {
			return fmt.Errorf("decode %s: %w", o.Key, err)
		}
		visit(record)
	}
}
