//go:build tables

package tables

import (
	_ "embed"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ottla/integration/lake"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket"
)

//go:embed testdata/metadata_tables.py
var metadataTablesScript string

const bareDirectory = "tables/my.topic-1"

// bareTable is written without a node, so that readers meet each kind of version.
type bareTable struct {
	*testing.T
	store   table.Store
	table   *table.Table
	rows    int
	s3      lake.S3
	readers []*lake.Program
}

func TestReadersUnderstandEachKindOfVersion(t *testing.T) {
	unused := httptest.NewServer(http.NotFoundHandler())
	defer unused.Close()
	b := &bareTable{T: t,
		s3:      lake.S3{Address: unused.Listener.Addr().String(), Region: "us-east-1", AccessKey: "a", SecretKey: "b"},
		readers: []*lake.Program{lake.StartReader(t, "pyiceberg"), lake.StartReader(t, "duckdb")}}
	home := filepath.Join(t.TempDir(), "my data é")
	b.open(home)
	b.table = table.New(b.store, bareDirectory)
	b.commit(bareSchema(typed.Int))
	b.expect("the first version", lake.Query{}, 0, 0)

	for range 9 {
		b.commit(nil, 0, 20000, datafile.Null)
	}
	b.expect("appends", lake.Query{}, 27, 27)
	b.commit(nil)
	b.expect("a merge", lake.Query{}, 27, 3)
	b.expectMetadataTables()
	b.expect("a day", lake.Query{Filter: `"timestamp" >= '2024-01-01T00:00:00+00:00'`}, 9, 1)
	b.expect("no day", lake.Query{Filter: `"timestamp" IS NULL`}, 9, 1)
	b.expect("time travel", lake.Query{Snapshot: b.table.Metadata().Snapshots[1].SnapshotID}, 6, 6)

	b.commit(bareSchema(typed.Long))
	b.expect("only a wider column", lake.Query{Filter: "n >= 26"}, 1, 1)
	b.commit(nil, 20001)
	b.expect("bounds of two widths", lake.Query{Filter: "n >= 26"}, 2, 2)

	for _, name := range []string{"100% moved", "disk #2"} {
		next := filepath.Join(t.TempDir(), name)
		b.check(os.Rename(home, next))
		home = next
		b.open(home)
		moved, err := table.Load(t.Context(), b.store, b.table.Object())
		b.check(err)
		b.table = moved
		b.commit(nil)
		b.expect(name, lake.Query{}, 28, 4)
	}
}

func bareSchema(n typed.Kind) *typed.Type {
	return &typed.Type{Kind: typed.Struct, Fields: []typed.Field{
		{ID: 1, Name: "partition", Type: typed.Type{Kind: typed.Int}, Required: true},
		{ID: 2, Name: "offset", Type: typed.Type{Kind: typed.Long}, Required: true},
		{ID: 3, Name: "timestamp", Type: typed.Type{Kind: typed.TimestampTZ}},
		{ID: 4, Name: "n", Type: typed.Type{Kind: n}}}}
}

func (b *bareTable) check(err error) {
	if b.Helper(); err != nil {
		b.Fatal(err)
	}
}

func (b *bareTable) open(dir string) {
	url := bucket.DirectoryURL(dir)
	opened, err := bucket.Open(bucket.Config{URL: url})
	b.check(err)
	b.store = table.Store{Bucket: opened, URL: url}
}

// commit adds a row on each of the days. It leaves a gap between versions.
func (b *bareTable) commit(schema *typed.Type, days ...int64) {
	c := table.Change{Version: b.table.Version() + 2, Now: time.Unix(1.75e9, 0), Schema: schema,
		Policy: table.Policy{Retention: time.Hour, MaxSnapshots: 100, FileBytes: 1 << 20}}
	for _, day := range days {
		c.Files = append(c.Files, b.write(c.Version, day))
	}
	var err error
	c.Merged, err = b.table.Merge(b.Context(), c.Version, c.Now, c.Policy)
	b.check(err)
	b.table, err = b.table.Next(b.Context(), c)
	b.check(err)
	b.check(b.table.Announce(b.Context()))
}

func (b *bareTable) write(version int64, day int64) datafile.File {
	schema, id := b.table.Schema()
	w := parquet.NewWriter(schema)
	defer w.Close()
	n := typed.OfInt(int64(b.rows))
	b.rows++
	w.Append([]typed.Value{typed.OfInt(0), n, {Valid: day != datafile.Null, Int: day * 86400e6}, n})
	body, stats := w.Finish()
	key := datafile.Target{Directory: bareDirectory, Version: version, SchemaID: id}.NewKey()
	b.check(b.store.Bucket.Put(b.Context(), key, body, stats.Size))
	return datafile.File{Key: key, Partition: datafile.Partition{Number: day}, Stats: stats}
}

func (b *bareTable) expect(what string, q lake.Query, rows, files int) {
	q.S3, q.Table = b.s3, b.table.Metadata().Location
	for _, reader := range b.readers {
		var got lake.Result
		err := reader.Call(q, &got)
		if err != nil || len(got.Columns) != 4 || len(got.Rows) != rows ||
			reader.Name == "pyiceberg" && got.Files != files {
			b.Errorf("%s: %s read %d rows from %d files: %v", what, reader.Name, len(got.Rows), got.Files, err)
		}
	}
}

func (b *bareTable) expectMetadataTables() {
	var counts map[string]int
	python := lake.StartPython(b, "metadata tables", "-c", metadataTablesScript)
	b.check(python.Call(lake.Query{S3: b.s3, Table: b.table.Metadata().Location}, &counts))
	for name, rows := range counts {
		if rows != b.rows {
			b.Errorf("%s accounts for %d rows, want %d", name, rows, b.rows)
		}
	}
}
