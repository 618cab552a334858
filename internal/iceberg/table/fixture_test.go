package table

import (
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket/buckettest"
)

const (
	testDirectory = "tables/my.topic_1-0a1b"
	today         = int64(20000)
)

// fixture plays the committer and the leaders of one table.
type fixture struct {
	*testing.T
	memory *buckettest.Memory
	store  Store
	table  *Table
	now    time.Time
	policy Policy
	rows   int64 // written so far, and the next offset
}

func column(id int32, name string, kind typed.Kind, fields ...typed.Field) typed.Field {
	return typed.Field{ID: id, Name: name, Type: typed.Type{Kind: kind, Fields: fields}}
}

func required(f typed.Field) typed.Field {
	f.Required = true
	return f
}

func schemaWith(more ...typed.Field) *typed.Type {
	return &typed.Type{Kind: typed.Struct, Fields: append([]typed.Field{required(column(1, "partition", typed.Int)),
		required(column(2, "offset", typed.Long)), column(3, "timestamp", typed.TimestampTZ),
		column(4, "value", typed.Binary)}, more...)}
}

func newFixture(t *testing.T) *fixture {
	memory := buckettest.NewMemory()
	f := fixtureIn(t, Store{memory, "s3://lake/prefix"})
	f.memory = memory
	return f
}

func fixtureIn(t *testing.T, store Store) *fixture {
	f := &fixture{T: t, store: store, table: New(store, testDirectory), now: time.Unix(int64(today)*86400, 0),
		policy: Policy{Retention: 4 * time.Hour, MaxSnapshots: 20, FileBytes: 128 << 20}}
	f.commit(Change{Schema: schemaWith()})
	return f
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (f *fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) newKey(version int64) string {
	_, id := f.table.Schema()
	return datafile.Target{Directory: testDirectory, Version: version, SchemaID: id}.NewKey()
}

// write uploads a data file. Its integer columns hold the offset, and its values do not compress.
func (f *fixture) write(version int64, day int64, rows int) datafile.File {
	schema, _ := f.table.Schema()
	w := parquet.NewWriter(schema)
	defer w.Close()
	for range rows {
		row := make([]typed.Value, len(schema.Fields))
		for i, field := range schema.Fields {
			if field.Type.Kind == typed.Int || field.Type.Kind == typed.Long {
				row[i] = typed.OfInt(f.rows)
			}
		}
		if day != datafile.Null {
			row[2] = typed.OfInt(day*86400e6 + f.rows)
		}
		row[3] = typed.OfBytes(binary.BigEndian.AppendUint64(nil, uint64(f.rows)*0x9e3779b97f4a7c15))
		w.Append(row)
		f.rows++
	}
	body, stats := w.Finish()
	key := f.newKey(version)
	f.check(f.store.Bucket.Put(f.Context(), key, body, stats.Size))
	return datafile.File{Key: key, Partition: datafile.Partition{Number: day}, Stats: stats}
}

func (f *fixture) commit(c Change) {
	f.Helper()
	c.Version, c.Now, c.Policy = f.table.Version()+1, f.now, f.policy
	f.table = must(f.table.Next(f.Context(), c))
	f.check(f.table.Announce(f.Context()))
	f.now = f.now.Add(time.Minute)
}

// add commits a file for each of the days.
func (f *fixture) add(rows int, days ...int64) (files []datafile.File) {
	for _, day := range days {
		files = append(files, f.write(f.table.Version()+1, day, rows))
	}
	f.commit(Change{Files: files})
	return files
}

func times(n int, day int64) []int64 { return slices.Repeat([]int64{day}, n) }

func (f *fixture) merge() error {
	merged, err := f.table.Merge(f.Context(), f.table.Version()+1, f.now, f.policy)
	if !merged.Empty() {
		f.commit(Change{Merged: merged})
	}
	return err
}

func (f *fixture) mergeAll() {
	f.Helper()
	for i := 0; f.table.WantsMerge(f.now); i++ {
		if f.check(f.merge()); i == 100 {
			f.Fatal("the merges do not end")
		}
	}
}

// idle lets a day pass without new files.
func (f *fixture) idle() {
	for range 24 {
		f.now = f.now.Add(time.Hour)
		f.mergeAll()
		if f.table.Due(f.now, f.policy) {
			f.commit(Change{})
		}
	}
}

func (f *fixture) files() []datafile.File {
	return must(f.table.Files(f.Context(), f.table.Metadata().CurrentSnapshotID))
}

func (f *fixture) reload() { f.table = must(Load(f.Context(), f.store, f.table.Object())) }

func (f *fixture) sweep() {
	f.check(f.store.Bucket.Delete(f.Context(), must(f.table.Unreferenced(f.Context(), f.table.Version()))))
}

func (f *fixture) corrupt(key string) {
	content := f.memory.Bytes(key)
	content[len(content)-2] ^= 1
	f.memory.Set(key, content)
}

// pretend commits files that are only listed, one for each of the days.
func (f *fixture) pretend(size int64, days ...int64) {
	var files []datafile.File
	for _, day := range days {
		stats := datafile.Stats{Size: size, Rows: 1}
		files = append(files, datafile.File{
			Key: f.newKey(f.table.Version() + 1), Partition: datafile.Partition{Number: day}, Stats: stats,
		})
	}
	f.commit(Change{Files: files})
}
