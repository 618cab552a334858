package table

import (
	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
)

// What the snapshot that wrote a manifest did to an entry's file.
const (
	statusExisting = iota
	statusAdded
	statusDeleted
)

// contentDeletes is the content of a position delete file and of its manifest. That of data is 0.
const contentDeletes = 1

// entry is a record of a manifest. An added entry has no sequence numbers, and inherits that of the manifest.
type entry struct {
	Status       int32    `avro:"status"`
	SnapshotID   int64    `avro:"snapshot_id"`
	Sequence     *int64   `avro:"sequence_number"`
	FileSequence *int64   `avro:"file_sequence_number"`
	File         dataFile `avro:"data_file"`

	partition datafile.Partition // File.Partition, decoded
}

type dataFile struct {
	Content   int32               `avro:"content"`
	Path      string              `avro:"file_path"`
	Format    string              `avro:"file_format"`
	Partition map[string]any      `avro:"partition"`
	Rows      int64               `avro:"record_count"`
	Size      int64               `avro:"file_size_in_bytes"`
	Sizes     *[]statistic[int64] `avro:"column_sizes"`
	Values    []statistic[int64]  `avro:"value_counts"`
	Nulls     []statistic[int64]  `avro:"null_value_counts"`
	NaNs      []statistic[int64]  `avro:"nan_value_counts"`
	Lower     []statistic[[]byte] `avro:"lower_bounds"`
	Upper     []statistic[[]byte] `avro:"upper_bounds"`
	RowGroups []int64             `avro:"split_offsets"`
}

type statistic[T any] struct {
	FieldID int32 `avro:"key"`
	Value   T     `avro:"value"`
}

func (e entry) schemaID() int32 { return parseName(e.File.Path).schemaID }

// entryOf returns the entry with which a snapshot adds a file.
func (t *Table) entryOf(f datafile.File, snapshotID int64) entry {
	d := dataFile{Path: t.store.Location(f.Key), Format: "PARQUET", Rows: f.Rows, Size: f.Size, RowGroups: f.RowGroups}
	d.Sizes = &[]statistic[int64]{} // unknown, but pyiceberg cannot list entries in which this is null
	if f.DeletesFrom != "" {        // by equal bounds, readers apply the file to that data file alone
		path := []byte(t.store.Location(f.DeletesFrom))
		d.Content, f.Columns = contentDeletes, []datafile.Column{{ID: datafile.DeletePathID, Lower: path, Upper: path}}
	}
	floating := map[int32]bool{}
	walkFields(t.schema, func(f *typed.Field) {
		if f.Type.Kind == typed.Float || f.Type.Kind == typed.Double {
			floating[f.ID] = true
		}
	})
	for _, c := range f.Columns {
		d.Values = append(d.Values, statistic[int64]{c.ID, f.Rows})
		d.Nulls = append(d.Nulls, statistic[int64]{c.ID, c.Nulls})
		if floating[c.ID] && c.NaNs < f.Rows { // Spark would skip a file of only NaNs for x > 0, which they match
			d.NaNs = append(d.NaNs, statistic[int64]{c.ID, c.NaNs})
		}
		if c.Lower != nil {
			d.Lower = append(d.Lower, statistic[[]byte]{c.ID, c.Lower})
		}
		if c.Upper != nil {
			d.Upper = append(d.Upper, statistic[[]byte]{c.ID, c.Upper})
		}
	}
	return entry{Status: statusAdded, SnapshotID: snapshotID, File: d, partition: f.Partition}
}

// fileOf is the inverse of entryOf.
func (t *Table) fileOf(e entry) datafile.File {
	d := e.File
	stats := datafile.Stats{Size: d.Size, Rows: d.Rows, RowGroups: d.RowGroups}
	for _, nulls := range d.Nulls {
		id := nulls.FieldID
		stats.Columns = append(stats.Columns, datafile.Column{ID: id, Nulls: nulls.Value, NaNs: lookUp(d.NaNs, id),
			Lower: lookUp(d.Lower, id), Upper: lookUp(d.Upper, id)})
	}
	f := datafile.File{Key: t.keyOf(d.Path), Partition: e.partition, Stats: stats}
	if d.Content == contentDeletes {
		f.DeletesFrom = t.keyOf(string(lookUp(d.Lower, datafile.DeletePathID)))
	}
	return f
}

func lookUp[T any](statistics []statistic[T], fieldID int32) (value T) {
	for _, s := range statistics {
		if s.FieldID == fieldID {
			return s.Value
		}
	}
	return value
}
