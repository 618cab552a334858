package upsert

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/iceberg/table"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/protocol/config"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type fixture struct {
	*testing.T
	memory  *buckettest.Memory
	main    *table.Table
	last    datafile.File
	maxKeys int64
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{T: t, memory: buckettest.NewMemory(), maxKeys: 3}
	schema, _ := columns.ForMode(typed.Type{}, config.TableKeyValue)
	empty := table.New(table.Store{Bucket: f.memory, URL: "s3://b"}, "t")
	f.main = must(empty.Next(t.Context(), table.Change{Version: 1, Schema: &schema, Spec: &datafile.Spec{}}))
	return f
}

// commit puts a row for each letter into the table.
func (f *fixture) commit(keys string) error {
	ctx, version := f.Context(), f.main.Version()+1
	schema, _ := f.main.Schema()
	converter := columns.NewConverter(nil, "t", columns.Rules{Mode: config.TableKeyValue, Upsert: true}, schema)
	w := parquet.NewWriter(schema)
	defer w.Close()
	for _, key := range []byte(keys) {
		row := must(converter.Convert(ctx, &columns.Record{Key: []byte{key}, Value: []byte("v")}))
		w.AppendKeyed(row.Values, row.Key)
	}
	f.last = must(f.main.Store().Upload(ctx, w, f.main.Target(version), datafile.Unpartitioned))
	o, err := Apply(ctx, Commit{
		Main: f.main, Side: table.New(f.main.Store(), "side"), Version: version, Files: []datafile.File{f.last},
		FileBytes: 1 << 20, Limit: Limit{Rows: f.maxKeys, Bytes: 1 << 20},
	})
	if err == nil {
		f.main = must(f.main.Next(ctx, table.Change{Version: version, Now: time.Now(), Overwrite: o.Overwrite}))
	}
	return err
}

func TestAFullTableTakesUpdatesAndNoFurtherKeys(t *testing.T) {
	f := newFixture(t)
	must(0, f.commit("abcab"))
	must(0, f.commit("cc"))
	if err := f.commit("ad"); err == nil || !strings.Contains(err.Error(), "would have 4 keys") {
		t.Errorf("got %v", err)
	}
}

func TestAFailedCommitLeavesItsFilesForAnotherAttempt(t *testing.T) {
	f := newFixture(t)
	f.maxKeys = 5
	must(0, f.commit("cdefg"))
	puts := 0
	f.memory.Before(func(_ context.Context, c buckettest.Call) error {
		if c.Op != bucket.OpPut {
			return nil
		}
		if puts++; puts == 3 { // the delete file, after the new file and its rewrite
			return errors.New("the disk is full")
		}
		return nil
	})
	if err := f.commit("ccc"); err == nil || f.memory.Bytes(f.last.Key) == nil {
		t.Errorf("got %v, and the files %v", err, f.memory.Keys(""))
	}
}

func TestACorruptIndexFailsTheCommit(t *testing.T) {
	f := newFixture(t)
	must(0, f.commit("a"))
	content, hash := f.memory.Bytes(f.last.Key), datafile.HashKey([]byte("a"))
	content[strings.Index(string(content), string(hash[:]))]++
	must(0, bucket.PutBytes(t.Context(), f.memory, f.last.Key, content))
	if err := f.commit("a"); !table.Damaged(err) {
		t.Errorf("got %v", err)
	}
}
