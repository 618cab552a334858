package table

import (
	"encoding/json"
	"math/rand/v2"
	"uuid"
)

// NoSnapshot is the current snapshot id of a table that has never had rows.
const NoSnapshot = -1

// Metadata is the content of a metadata file. Its lists have the oldest element first.
type Metadata struct {
	FormatVersion      int                `json:"format-version"`
	TableUUID          string             `json:"table-uuid"`
	Location           string             `json:"location"`
	LastSequenceNumber int64              `json:"last-sequence-number"`
	LastUpdatedMs      int64              `json:"last-updated-ms"`
	LastColumnID       int32              `json:"last-column-id"`
	CurrentSchemaID    int32              `json:"current-schema-id"`
	Schemas            []Schema           `json:"schemas"`
	DefaultSpecID      int32              `json:"default-spec-id"`
	PartitionSpecs     []PartitionSpec    `json:"partition-specs"`
	LastPartitionID    int32              `json:"last-partition-id"`
	DefaultSortOrderID int32              `json:"default-sort-order-id"`
	SortOrders         []SortOrder        `json:"sort-orders"`
	Properties         map[string]string  `json:"properties"`
	CurrentSnapshotID  int64              `json:"current-snapshot-id"`
	Refs               map[string]Ref     `json:"refs"`
	Snapshots          []Snapshot         `json:"snapshots"`
	SnapshotLog        []SnapshotLogEntry `json:"snapshot-log"`
	MetadataLog        []MetadataLogEntry `json:"metadata-log"`
}

// Schema is one version of a table's columns.
type Schema struct {
	Type     string          `json:"type"`
	SchemaID int32           `json:"schema-id"`
	Fields   json.RawMessage `json:"fields"`
}

// PartitionSpec says how rows are divided into partitions.
type PartitionSpec struct {
	SpecID int32            `json:"spec-id"`
	Fields []PartitionField `json:"fields"`
}

// PartitionField derives a partition value from a column.
type PartitionField struct {
	Name      string `json:"name"`
	Transform string `json:"transform"`
	SourceID  int32  `json:"source-id"`
	FieldID   int32  `json:"field-id"`
}

// SortOrder is always the unsorted order, which has no fields.
type SortOrder struct {
	OrderID int32      `json:"order-id"`
	Fields  []struct{} `json:"fields"`
}

// Ref is a branch. A table with a snapshot has one, main.
type Ref struct {
	SnapshotID int64  `json:"snapshot-id"`
	Type       string `json:"type"`
}

// Snapshot is the set of a table's data files at one time.
type Snapshot struct {
	SnapshotID       int64           `json:"snapshot-id"`
	ParentSnapshotID int64           `json:"parent-snapshot-id,omitempty"`
	SequenceNumber   int64           `json:"sequence-number"`
	TimestampMs      int64           `json:"timestamp-ms"`
	ManifestList     string          `json:"manifest-list"`
	Summary          SnapshotSummary `json:"summary"`
	SchemaID         int32           `json:"schema-id"`
}

// SnapshotSummary is a map of strings in JSON. A struct takes a fraction of a map's memory.
type SnapshotSummary struct {
	Operation            string `json:"operation"` // append, replace, overwrite or delete
	AddedFiles           int64  `json:"added-data-files,string,omitempty"`
	AddedRows            int64  `json:"added-records,string,omitempty"`
	AddedBytes           int64  `json:"added-files-size,string,omitempty"`
	DeletedFiles         int64  `json:"deleted-data-files,string,omitempty"`
	DeletedRows          int64  `json:"deleted-records,string,omitempty"`
	DeletedBytes         int64  `json:"removed-files-size,string,omitempty"`
	AddedDeleteFiles     int64  `json:"added-delete-files,string,omitempty"`
	AddedPositions       int64  `json:"added-position-deletes,string,omitempty"`
	RemovedDeleteFiles   int64  `json:"removed-delete-files,string,omitempty"`
	RemovedPositions     int64  `json:"removed-position-deletes,string,omitempty"`
	TotalFiles           int64  `json:"total-data-files,string"`
	TotalRows            int64  `json:"total-records,string"`
	TotalBytes           int64  `json:"total-files-size,string"`
	TotalDeleteFiles     int64  `json:"total-delete-files,string"`
	TotalPositionDeletes int64  `json:"total-position-deletes,string"`
	TotalEqualityDeletes int64  `json:"total-equality-deletes,string"`
}

// SnapshotLogEntry says when a snapshot became the current one.
type SnapshotLogEntry struct {
	SnapshotID  int64 `json:"snapshot-id"`
	TimestampMs int64 `json:"timestamp-ms"`
}

// MetadataLogEntry points to an earlier version.
type MetadataLogEntry struct {
	MetadataFile string `json:"metadata-file"`
	TimestampMs  int64  `json:"timestamp-ms"`
}

func newMetadata(location string) Metadata {
	return Metadata{
		FormatVersion:     2,
		TableUUID:         uuid.NewV4().String(),
		Location:          location,
		LastPartitionID:   999, // the ids of partition fields begin at 1000
		SortOrders:        []SortOrder{{Fields: []struct{}{}}},
		Properties:        map[string]string{"gc.enabled": "false"}, // other engines must not delete files
		CurrentSnapshotID: NoSnapshot,
		Refs:              map[string]Ref{},
		Snapshots:         []Snapshot{},
		SnapshotLog:       []SnapshotLogEntry{},
		MetadataLog:       []MetadataLogEntry{},
	}
}

// current returns the current snapshot, or the zero Snapshot.
func (m *Metadata) current() Snapshot {
	if len(m.Snapshots) == 0 {
		return Snapshot{}
	}
	return m.Snapshots[len(m.Snapshots)-1]
}

// A snapshot id begins with a time, so a manifest's entry tells the age of its file after the snapshot has expired.
const randomIDBits = 20

func newSnapshotID(ms int64) int64 { return ms<<randomIDBits | rand.Int64N(1<<randomIDBits) }

func createdMs(snapshotID int64) int64 { return snapshotID >> randomIDBits }
