package export

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet/parquettest"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/prefix"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

type oneBatch struct {
	backlog
	header batch.Header
	whole  []byte
}

func (l oneBatch) Offsets() (log.Offsets, error) {
	return log.Offsets{LastStable: l.header.NextOffset(), LogEnd: l.header.NextOffset()}, nil
}

func (l oneBatch) Scan(_ context.Context, _, _ protocol.Offset, visit func(batch.Header, []byte, bool) bool) error {
	visit(l.header, l.whole, true)
	return nil
}

// exportBatch returns the rows for one batch. The store has so little room that a large batch takes several jobs.
func exportBatch(t *testing.T, codec batch.Codec, values [][]byte) (main, side [][]typed.Value) {
	return exportBatchOf(t, protocol.NoProducerID, codec, values)
}

func exportBatchOf(
	t *testing.T, id protocol.ProducerID, codec batch.Codec, values [][]byte,
) (main, side [][]typed.Value) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	b, store := batch.NewBuilder(), buckettest.NewMemory()
	b.ProducerID = id
	for _, v := range values {
		b.Add(0, nil, v)
	}
	whole, err := batch.Recompress(b.Build(nil), codec, batch.DefaultLevel, batch.MaxDecompressed)
	must(err)
	l := oneBatch{whole: whole}
	must(batch.ParseHeader(whole, &l.header))
	e := New(Options{
		Leader: func(protocol.TopicID, int32) (Log, error) { return l, nil }, Bucket: store, Owner: prefix.Fixed(1),
		Jobs: 1, FileBytes: 8 << 20, Room: func() int64 { return 0 },
	})
	read := func(rows [][]typed.Value, files []datafile.File) [][]typed.Value {
		for _, f := range files {
			_, more, err := parquettest.Read(store.Bytes(f.Key))
			must(err)
			rows = append(rows, more...)
		}
		return rows
	}
	r := Request{Topic: "t", Rules: columns.Rules{Mode: config.TableKeyValue}, Partitions: []Partition{{}}}
	r.Schema, _ = columns.ForMode(typed.Type{}, r.Mode)
	r.Main.Directory, r.Side.Directory = "main", "side"
	for {
		resp, err := e.Export(t.Context(), r)
		must(err)
		main, side = read(main, resp.Main), read(side, resp.Side)
		if !resp.Partitions[0].Unfinished() {
			return main, side
		}
		r.Partitions[0].From = resp.Partitions[0].Next
	}
}

func TestATablePassesOverTheRedriveOfOneQueue(t *testing.T) {
	const restored = 1 << 62
	for id, want := range map[protocol.ProducerID]int{
		protocol.RedriveProducer("q", 1, true): 0, protocol.RedriveProducer("q", 1, true) | restored: 0,
		protocol.RedriveProducer("q", 1, false): 1, 7: 1,
	} {
		if rows, _ := exportBatchOf(t, id, batch.None, [][]byte{{1}}); len(rows) != want {
			t.Errorf("the batch of producer %x has %d rows, want %d", id, len(rows), want)
		}
	}
}

func TestAHugeAndHighlyCompressedRecordIsWholeInTheSideTable(t *testing.T) {
	const offsetAt, valueAt, reasonAt = 1, 4, 6
	huge, ordinary := bytes.Repeat([]byte("a"), 5<<20), make([]byte, 5<<20)
	random := rand.New(rand.NewPCG(1, 1))
	for i := range len(ordinary) / 10 {
		ordinary[i] = byte(random.Int())
	}
	for name, c := range map[string]struct {
		codec    batch.Codec
		values   [][]byte
		rejected int // an offset, or -1
	}{
		"between others":       {batch.Gzip, [][]byte{huge[:3<<19], huge, huge[:1]}, 1},
		"many small records":   {batch.Zstd, slices.Repeat([][]byte{huge[:1000]}, 30_000), -1},
		"not compressed":       {batch.None, [][]byte{huge}, -1},
		"compressed ten times": {batch.Gzip, [][]byte{ordinary}, -1},
	} {
		main, side := exportBatch(t, c.codec, c.values)
		for offset, want := range c.values {
			rows := &main
			if offset == c.rejected {
				rows = &side
			}
			if len(*rows) == 0 {
				t.Fatalf("%s: offset %d is not in its table", name, offset)
			}
			row := (*rows)[0]
			*rows = (*rows)[1:]
			got := row[valueAt].Bytes
			if offset == c.rejected {
				got = valueIn(t, got, offset)
			}
			if row[offsetAt].Int != int64(offset) || !bytes.Equal(got, want) {
				t.Fatalf("%s: the row for offset %d is wrong", name, offset)
			}
			if offset == c.rejected && !bytes.Contains(row[reasonAt].Bytes, []byte("a batch with the whole record")) {
				t.Errorf("%s: the reason is %q", name, row[reasonAt].Bytes)
			}
		}
		if extra := len(main) + len(side); extra > 0 {
			t.Errorf("%s: %d rows too many", name, extra)
		}
	}
}

func valueIn(t *testing.T, whole []byte, offset int) (value []byte) {
	err := batch.Visit(whole, batch.MaxDecompressed, func(r *batch.Record) bool {
		if r.Offset == protocol.Offset(offset) {
			value = bytes.Clone(r.Value)
		} else {
			t.Errorf("the row of offset %d also has offset %d", offset, r.Offset)
		}
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return value
}
