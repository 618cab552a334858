package parquet

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"testing/iotest"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet/parquettest"
	"ottla/internal/iceberg/parquet/thrift"
	"ottla/internal/registry/typed"
)

const seeds = 200

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// flat returns a schema of optional columns.
func flat(kinds ...typed.Kind) typed.Type {
	t := typed.Type{Kind: typed.Struct}
	for i, kind := range kinds {
		t.Fields = append(t.Fields,
			typed.Field{Name: fmt.Sprint("c", i), ID: int32(i + 1), Type: typed.Type{Kind: kind}})
	}
	return t
}

// smallWriter fills pages and row groups with few rows.
func smallWriter(schema typed.Type, seed uint64) *Writer {
	w, r := NewWriter(schema), rand.New(rand.NewPCG(seed, 1))
	w.limits = limits{pageBytes: 8 << r.IntN(10), pageEntries: 2 << r.IntN(10), groupBytes: 256 << r.IntN(10)}
	return w
}

// finish appends rows, and returns the file.
func finish(w *Writer, rows ...[]typed.Value) ([]byte, datafile.Stats) {
	defer w.Close()
	for _, row := range rows {
		w.Append(row)
	}
	r, stats := w.Finish()
	content := make([]byte, stats.Size)
	must(r.ReadAt(content, 0))
	return content, stats
}

func rowGroups(t *testing.T, content []byte) []thrift.Value {
	t.Helper()
	_, encoded, err := cutFooter(content)
	metadata, _, malformed := thrift.Parse(encoded)
	if err != nil || malformed != nil {
		t.Fatal(err, malformed)
	}
	return metadata.Field(4).Items()
}

func wantRows(t *testing.T, content []byte, schema typed.Type, want [][]typed.Value) {
	t.Helper()
	gotSchema, got, err := parquettest.Read(content)
	if err != nil || !reflect.DeepEqual(gotSchema, schema) || len(got) != len(want) {
		t.Fatalf("got %d rows of %+v, want %d of %+v: %v", len(got), gotSchema, len(want), schema, err)
	}
	for i := range want {
		if !reflect.DeepEqual(got[i], want[i]) {
			t.Fatalf("row %d is %v, want %v", i, got[i], want[i])
		}
	}
	copied := NewWriter(schema)
	must(0, ReadRows(content, schema, func(_ int, row []typed.Value) bool {
		copied.Append(row)
		return true
	}))
	content, _ = finish(copied)
	if _, again, err := parquettest.Read(content); err != nil || !reflect.DeepEqual(again, got) {
		t.Fatalf("ReadRows returns other rows: %v", err)
	}
}

func eachSeed(t *testing.T, test func(t *testing.T, seed uint64)) {
	for seed := range uint64(seeds) {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, seed) }) {
			return
		}
	}
}

func TestRandomRowsReadBack(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		schema, rows := parquettest.Random(seed, int(seed%80))
		content, stats := finish(smallWriter(schema, seed), rows...)
		wantRows(t, content, schema, rows)
		var starts []int64
		for _, group := range rowGroups(t, content) {
			starts = append(starts, group.Field(1).Items()[0].Field(3).Field(9).Int())
		}
		if stats.Rows != int64(len(rows)) || !slices.Equal(stats.RowGroups, starts) {
			t.Errorf("got %+v for %d rows in groups at %v", stats, len(rows), starts)
		}
	})
}

func TestLevelsMayNeedTwoBytes(t *testing.T) {
	schema, v := flat(typed.Int), typed.OfInt(1)
	for range 150 {
		schema.Fields[0].Type, v = typed.ListOf(schema.Fields[0].Type), typed.OfItems([]typed.Value{v, {}})
	}
	content, _ := finish(NewWriter(schema), []typed.Value{v})
	merged, _ := merge(t, NewWriter(schema), content, content)
	wantRows(t, merged, schema, [][]typed.Value{{v}, {v}})
}

func noise(size int) []typed.Value {
	b := make([]byte, size)
	must(rand.NewChaCha8([32]byte{}).Read(b))
	return []typed.Value{typed.OfBytes(b)}
}

func TestRowGroupsHaveAbout16MiB(t *testing.T) {
	_, stats := finish(NewWriter(flat(typed.Binary)), slices.Repeat([][]typed.Value{noise(256 << 10)}, 70)...)
	if len(stats.RowGroups) != 2 || stats.RowGroups[1]>>20 != 16 {
		t.Errorf("row groups begin at %v", stats.RowGroups)
	}
}

func TestTheFileIsReadableUntilClose(t *testing.T) {
	schema, row := flat(typed.Binary), noise(2*blockBytes)
	content, _ := finish(NewWriter(schema), row)
	w := NewWriter(schema)
	w.Append(row)
	r, stats := w.Finish()
	if err := iotest.TestReader(io.NewSectionReader(r, 0, stats.Size), content); err != nil {
		t.Error(err)
	}
	if n, err := r.ReadAt(make([]byte, 2), stats.Size-1); n != 1 || err != io.EOF {
		t.Errorf("a read across the end got %d bytes: %v", n, err)
	}
	w.Close()
	w.Close()
	if _, err := r.ReadAt(content, 0); !errors.Is(err, fs.ErrClosed) || w.Size() > 1024 {
		t.Errorf("a closed Writer holds %d bytes, and a read gets %v", w.Size(), err)
	}
}

func liveBytes() int64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestSizeIsSmallAndHonest(t *testing.T) {
	for _, c := range []struct{ writers, columns, rows, valueBytes, atMost int }{
		{100, 1000, 0, 0, 120 << 10},
		{100, 1000, 1, 8, 140 << 10},
		{1, 1000, 200, 100, 40 << 20},
		{1, 3, 10, 300 << 10, 11 << 20},
		{1, 1, 1, 9 << 20, 11 << 20},
	} {
		schema := flat(slices.Repeat([]typed.Kind{typed.Binary}, c.columns)...)
		row := slices.Repeat(noise(c.valueBytes), c.columns)
		writers, before := make([]*Writer, c.writers), liveBytes()
		for i := range writers {
			writers[i] = NewWriter(schema)
			for range c.rows {
				writers[i].Append(row)
			}
		}
		held := (liveBytes() - before) / int64(c.writers)
		if size := writers[0].Size(); size > int64(c.atMost) || size < held*9/10 || size > held*11/10 {
			t.Errorf("%+v: Size is %d, and the Writer holds %d bytes", c, size, held)
		}
		runtime.KeepAlive(row)
	}
}

func TestRowsDoNotAllocate(t *testing.T) {
	for seed := range uint64(20) {
		schema, rows := parquettest.Random(seed, 1)
		w := NewWriter(schema)
		if n := testing.AllocsPerRun(5000, func() { w.Append(rows[0]) }); n > 0 {
			t.Errorf("seed %d: %v allocations a row", seed, n)
		}
		w.Close()
	}
}
