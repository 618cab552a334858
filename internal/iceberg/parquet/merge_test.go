package parquet

import (
	"bytes"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet/parquettest"
	"ottla/internal/registry/typed"
)

func appendFiles(t testing.TB, w *Writer, files ...[]byte) {
	t.Helper()
	for _, content := range files {
		if err := w.AppendFile(content); err != nil {
			t.Fatal(err)
		}
	}
}

func merge(t *testing.T, w *Writer, files ...[]byte) ([]byte, datafile.Stats) {
	t.Helper()
	appendFiles(t, w, files...)
	return finish(w)
}

func TestMergesKeepRowsAndStatistics(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		schema, rows := parquettest.Random(seed, int(seed%60))
		w, r := smallWriter(schema, seed), rand.New(rand.NewPCG(seed, 2))
		for rest := rows; len(rest) > 0; {
			n := r.IntN(len(rest))
			content, _ := finish(smallWriter(schema, r.Uint64()), rest[:n]...)
			appendFiles(t, w, content)
			clear(content) // the Writer must have its own copy
			w.Append(rest[n])
			rest = rest[n+1:]
		}
		content, _ := finish(w)
		content, got := merge(t, smallWriter(schema, r.Uint64()), content)
		wantRows(t, content, schema, rows)
		if _, want := finish(NewWriter(schema), rows...); !reflect.DeepEqual(got.Columns, want.Columns) {
			t.Errorf("got %+v, want %+v", got.Columns, want.Columns)
		}
	})
}

func TestTinyFilesMergeAsIfWrittenAtOnce(t *testing.T) {
	schema, rows := orders(2000)
	w := NewWriter(schema)
	for _, row := range rows {
		content, _ := finish(NewWriter(schema), row)
		appendFiles(t, w, content)
	}
	got, _ := finish(w)
	if want, _ := finish(NewWriter(schema), rows...); !bytes.Equal(got, want) {
		t.Errorf("the merged file has %d bytes, and differs from the %d written at once", len(got), len(want))
	}
}

func TestLargePagesAreCopied(t *testing.T) {
	schema := flat(typed.Binary)
	content, _ := finish(NewWriter(schema), noise(64<<10))
	merged, stats := merge(t, NewWriter(schema), content, content, content)
	if page, _, err := cutFooter(content); err != nil || bytes.Count(merged, page) != 3 || len(stats.RowGroups) != 1 {
		t.Errorf("%d copies of the page in %d row groups: %v", bytes.Count(merged, page), len(stats.RowGroups), err)
	}
}

// Tables keep their files across upgrades. This one has every kind of column.
func TestAStoredFileStillMerges(t *testing.T) {
	content := must(os.ReadFile("testdata/level7.parquet"))
	schema, rows, err := parquettest.Read(content)
	if err != nil {
		t.Fatal(err)
	}
	merged, _ := merge(t, NewWriter(schema), content)
	wantRows(t, merged, schema, rows)
}

func TestEveryFlippedBitAndTruncationIsRefused(t *testing.T) {
	schema, rows := orders(2)
	content, _ := finish(NewWriter(schema), rows...)
	w := NewWriter(schema)
	w.Append(rows[0])
	for bit := range 8 * len(content) {
		flipped := bytes.Clone(content)
		flipped[bit/8] ^= 1 << (bit % 8)
		if w.AppendFile(flipped) == nil || w.AppendFile(content[:bit/8]) == nil {
			t.Fatalf("a file that is corrupt at bit %d was merged", bit)
		}
	}
	if got, _ := finish(w, rows[1]); !bytes.Equal(got, content) {
		t.Error("the refused files changed the Writer")
	}
}

// resealed returns content with a correct checksum, so that the checks behind it run.
func resealed(content []byte) []byte {
	content = bytes.Clone(content)
	copy(findChecksum(0, content))
	return content
}

func TestRefusalsNameTheCause(t *testing.T) {
	schema, row := flat(typed.Int, typed.String), []typed.Value{typed.OfInt(1), typed.OfBytes([]byte("text"))}
	content, _ := finish(NewWriter(schema), row)
	other, _ := finish(NewWriter(flat(typed.Int, typed.Binary)), row)
	corrupt := bytes.Replace(content, []byte("text"), []byte("next"), 1)
	w := NewWriter(schema)
	for want, file := range map[string][]byte{
		"not a Parquet file":                      []byte("<Error>NoSuchKey</Error>"),
		"another schema":                          other,
		"another program":                         bytes.ReplaceAll(content, []byte("ottla"), []byte("spark")),
		"corrupt: its checksum":                   corrupt,
		"column 1, page 0: the checksum is wrong": resealed(corrupt),
	} {
		if err := w.AppendFile(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if got, _ := finish(w, row); !bytes.Equal(got, content) {
		t.Error("the refused files changed the Writer")
	}
}

func FuzzAppendFile(f *testing.F) {
	for seed := range uint64(8) {
		schema, rows := parquettest.Random(seed, 3)
		content, _ := finish(smallWriter(schema, seed), rows...)
		f.Add(seed, content)
	}
	f.Fuzz(func(t *testing.T, seed uint64, content []byte) {
		schema, rows := parquettest.Random(seed, 1)
		w := smallWriter(schema, seed)
		refusal := w.AppendFile(resealed(content))
		merged, _ := finish(w, rows...)
		if merge(t, NewWriter(schema), merged); refusal != nil {
			wantRows(t, merged, schema, rows)
		}
	})
}

// FuzzPage reaches the bodies of pages, which their checksums hide from FuzzAppendFile.
func FuzzPage(f *testing.F) {
	for kind := range uint8(typed.Binary) {
		f.Add(kind, uint8(1), []byte("\x02\x00\x00\x00\x02\x00\x02\x00\x00\x00\x02\x02\x04\x00\x00\x00text"))
	}
	f.Fuzz(func(t *testing.T, kind, entries uint8, body []byte) {
		c := column{format: format{kind: typed.Kind(kind)%typed.Binary + 1, maxRepetition: 1, maxDefinition: 2}}
		c.physical, c.width = physicalOf(&typed.Type{Kind: c.kind, Precision: 20})
		z, p := codec{body: slices.Clone(body)}, decodedPage{page: page{entries: int(entries)}}
		if entries == 0 || z.splitBody(c.format, &p) != nil {
			return
		}
		want := summarize(c.format, p.page)
		c.join(p.page, new(buffers))
		stored, _ := z.encodePage(c.format, c.takePage(new(buffers)))
		again, err := z.decodePage(c.format, slices.Clone(stored))
		if err != nil || again.rows != p.rows || summarize(c.format, again.page) != want {
			t.Errorf("the page became %+v: %v", again, err)
		}
	})
}
