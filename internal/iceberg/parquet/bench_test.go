package parquet

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"ottla/internal/registry/typed"
)

// orders returns rows like those of the mode key_value, with about 450 bytes of JSON each.
func orders(count int) (schema typed.Type, rows [][]typed.Value) {
	r := rand.New(rand.NewPCG(1, 0))
	words := []string{"created", "paid", "packed", "shipped", "returned", "express", "gift", "standard"}
	for i := range int64(count) {
		now := 1_800_000_000_000 + i/20
		value := fmt.Appendf(nil, `{"id":"%016x%016x","customer":{"id":%d,"email":"user%d@example.com"},`+
			`"status":%q,"created":%d,"items":[`,
			r.Uint64(), r.Uint64(), r.IntN(1e6), r.IntN(1e6), words[r.IntN(8)], now)
		for range 1 + r.IntN(8) {
			value = fmt.Appendf(value, `{"sku":"SKU-%05d","quantity":%d,"price":%.2f,"note":%q},`,
				r.IntN(1e4), r.IntN(5), 100*r.Float64(), words[r.IntN(8)])
		}
		rows = append(rows, []typed.Value{typed.OfInt(3), typed.OfInt(i), typed.OfInt(1000 * now),
			typed.OfBytes(fmt.Append(nil, "customer-", r.IntN(1e6))),
			typed.OfBytes(append(value[:len(value)-1], "]}"...))})
	}
	return flat(typed.Int, typed.Long, typed.TimestampTZ, typed.Binary, typed.Binary), rows
}

// benchmarkFile counts the bytes of the records' keys and values.
func benchmarkFile(b *testing.B, schema typed.Type, rows [][]typed.Value, fill func(*Writer)) {
	var input, output int64
	for _, row := range rows {
		input += int64(len(row[3].Bytes) + len(row[4].Bytes))
	}
	b.SetBytes(input)
	b.ReportAllocs()
	for b.Loop() {
		w := NewWriter(schema)
		fill(w)
		_, stats := w.Finish()
		output = stats.Size
		w.Close()
	}
	b.ReportMetric(float64(output)/float64(input), "stored/byte")
}

func BenchmarkAppend(b *testing.B) {
	schema, rows := orders(100_000)
	benchmarkFile(b, schema, rows, func(w *Writer) {
		for _, row := range rows {
			w.Append(row)
		}
	})
}

func BenchmarkAppendFile(b *testing.B) {
	schema, rows := orders(100_000)
	for _, size := range []int{10, 10_000} {
		var files [][]byte
		for part := range slices.Chunk(rows, size) {
			content, _ := finish(NewWriter(schema), part...)
			files = append(files, content)
		}
		b.Run(fmt.Sprint("rows=", size), func(b *testing.B) {
			benchmarkFile(b, schema, rows, func(w *Writer) { appendFiles(b, w, files...) })
		})
	}
}
