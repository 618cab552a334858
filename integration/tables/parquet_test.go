//go:build tables

package tables

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"ottla/integration/lake"
	"ottla/internal/iceberg/parquet"
	"ottla/internal/iceberg/parquet/parquettest"
	"ottla/internal/registry/typed"
)

//go:embed testdata/parquet_check.py
var parquetCheck string

func TestRandomParquetFiles(t *testing.T) {
	python, err := lake.Python(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for seed := range uint64(150) {
		schema, rows := parquettest.Random(seed, int(seed%30))
		copies := 1
		if seed%50 == 13 {
			copies = 8000 // for full pages
		} else if seed%50 == 20 {
			schema, copies = addNoiseColumn(schema, rows), 25 // for several row groups
		}
		content := mergedParquet(t, schema, slices.Repeat(rows, copies))
		want, err := json.Marshal(map[string]any{"schema": schema, "rows": rows, "copies": copies})
		path := filepath.Join(dir, fmt.Sprint(seed))
		err = errors.Join(err, os.WriteFile(path+".json", want, 0o644), os.WriteFile(path+".parquet", content, 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}
	out, err := lake.Command(t.Context(), dir, python, "-c", parquetCheck).CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Error(err)
	}
}

func addNoiseColumn(schema typed.Type, rows [][]typed.Value) typed.Type {
	random := rand.New(rand.NewPCG(1, 0))
	for i := range rows {
		noise := make([]byte, 100<<10)
		for j := range noise {
			noise[j] = byte(random.Uint32())
		}
		rows[i] = append(rows[i], typed.OfBytes(noise))
	}
	schema.Fields = append(schema.Fields, typed.Field{Name: "noise", ID: 1 << 20, Type: typed.Type{Kind: typed.Binary}})
	return schema
}

// mergedParquet returns a file whose first half comes from a merge.
func mergedParquet(t *testing.T, schema typed.Type, rows [][]typed.Value) []byte {
	w, half := parquet.NewWriter(schema), len(rows)/2
	defer w.Close()
	if half > 0 {
		if err := w.AppendFile(mergedParquet(t, schema, rows[:half])); err != nil {
			t.Fatal(err)
		}
	}
	for _, row := range rows[half:] {
		w.Append(row)
	}
	file, stats := w.Finish()
	content, err := io.ReadAll(io.NewSectionReader(file, 0, stats.Size))
	if err != nil {
		t.Fatal(err)
	}
	return content
}
