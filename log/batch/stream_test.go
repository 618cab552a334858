package batch

import (
	"bytes"
	"errors"
	"runtime"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
)

const hugeValue = 64 << 20

// hugeBatches returns a batch with a huge second record in each codec, and in the forms that cannot be streamed.
func hugeBatches(t *testing.T) (values [][]byte, streamed, onePiece map[string][]byte) {
	values = [][]byte{[]byte("first"), bytes.Repeat([]byte("abcd"), hugeValue/4), make([]byte, 2<<20), nil}
	builder := NewBuilder()
	for _, v := range values {
		builder.Add(1, []byte("key"), v, RecordHeader{Key: "h"})
	}
	plain := builder.Build(nil)
	pack := func(c Codec, records []byte) []byte {
		var h Header
		h.decode(plain)
		h.Attributes |= Attributes(c)
		b := append(make([]byte, HeaderSize), records...)
		seal(b, &h)
		return b
	}
	streamed = map[string][]byte{}
	for _, c := range []Codec{Gzip, Snappy, LZ4, Zstd} {
		streamed[c.String()] = pack(c, deflate(nil, plain[HeaderSize:], c, DefaultLevel))
	}
	wide, err := zstd.NewWriter(nil, zstd.WithSingleSegment(true), zstd.WithEncoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	return values, streamed, map[string][]byte{
		"wide zstd":  pack(Zstd, wide.EncodeAll(plain[HeaderSize:], nil)),
		"raw snappy": pack(Snappy, s2.EncodeSnappy(nil, plain[HeaderSize:])),
	}
}

func allocatesAtMost(t *testing.T, name string, most uint64, do func() error) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := do()
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; err != nil || got > most {
		t.Errorf("%s: allocated %d MiB, want at most %d; error %v", name, got>>20, most>>20, err)
	}
}

func TestStreamShortensOnlyTheRecordThatIsTooLong(t *testing.T) {
	values, streamed, onePiece := hugeBatches(t)
	values[1] = values[1][:shortenedBytes]
	check := func(name string, b []byte, wantTurns int) error {
		seen := 0
		err := Stream(b, 256<<20, 3<<20, func(r *Record, shortened bool) bool {
			sameValue := bytes.Equal(r.Value, values[seen]) && (r.Value == nil) == (values[seen] == nil)
			if !sameValue || string(r.Key) != "key" || shortened != (seen == 1) || shortened != (r.Headers.Len() == 0) {
				t.Errorf("%s: record %d has key %q, %d bytes, shortened %v", name, seen, r.Key, len(r.Value), shortened)
			}
			if len(blockingTurns) != wantTurns || len(turns)+len(streams) > 0 {
				t.Errorf("%s: the visitor holds the wrong locks", name)
			}
			seen++
			return true
		})
		if seen != len(values) {
			t.Errorf("%s: visited %d records", name, seen)
		}
		return err
	}
	for name, b := range streamed {
		lastWhole.Store(nil)
		allocatesAtMost(t, name, hugeValue/2, func() error { return check(name, b, 0) })
	}
	for name, b := range onePiece {
		lastWhole.Store(nil)
		allocatesAtMost(t, name, hugeValue*3/2, func() error { return check(name, b, 1) })
	}
}

func TestAHugeBatchIsInMemoryOnce(t *testing.T) {
	_, streamed, _ := hugeBatches(t)
	all := func(*Record) bool { return true }
	for name, b := range streamed {
		lastWhole.Store(nil)
		allocatesAtMost(t, name+" beyond the limit", hugeValue*3/4, func() error {
			if err := Visit(b, hugeValue, all); !errors.Is(err, kerr.MessageTooLarge) {
				t.Errorf("%s: got %v", name, err)
			}
			return nil
		})
		allocatesAtMost(t, name, hugeValue*7/4, func() error { return Visit(b, 256<<20, all) })
	}
	// These reuse the buffer, and copy no record out of it.
	b := streamed[Gzip.String()]
	allocatesAtMost(t, "Thin", hugeValue*3/4, func() error {
		_, err := Thin(nil, b, 256<<20, func(r *Record) (this, later bool) { return r.Offset > 0, true })
		return err
	})
	allocatesAtMost(t, "Filter", hugeValue*3/4, func() error {
		_, _, err := Filter(nil, b, FilterOptions{MaxDecompressed: 256 << 20}, func(r *Record) Verdict {
			if len(turns) == 0 {
				t.Error("Filter has not waited for its turn")
			}
			if r.Offset == 0 {
				return Drop
			}
			return Keep
		})
		return err
	})
}

func TestAMemoryLimitBoundsEveryWayToReadAStoredBatch(t *testing.T) {
	_, streamed, onePiece := hugeBatches(t)
	mem.SetLimit(8 * measureAbove)
	defer mem.SetLimit(0)
	refuses := func(name string, read func() error) {
		lastWhole.Store(nil)
		allocatesAtMost(t, name, hugeValue*3/4, func() error {
			if err := read(); !errors.Is(err, mem.ErrTooLarge) || !errors.Is(err, kerr.MessageTooLarge) {
				t.Errorf("%s: got %v", name, err)
			}
			return nil
		})
	}
	for name, b := range onePiece {
		streamed[name+" in one piece"] = b
		refuses("Stream of "+name, func() error { return Stream(b, 256<<20, 0, func(*Record, bool) bool { return true }) })
	}
	for name, b := range streamed {
		refuses("Visit of "+name, func() error { return Visit(b, 256<<20, func(*Record) bool { return true }) })
		refuses("Reader of "+name, func() error { return new(Reader).Reset(b, 256<<20) })
	}
	if held := mem.Use().Reserved; held != 0 {
		t.Errorf("%d bytes stay reserved", held)
	}
}

func TestVisitStreamsABatchThatExceedsTheMemoryLimit(t *testing.T) {
	mem.SetLimit(8 * measureAbove)
	defer mem.SetLimit(0)
	for _, codec := range []Codec{Gzip, Snappy, LZ4, Zstd} {
		builder, value, seen := NewBuilder(), make([]byte, 1<<20), 0
		builder.Codec = codec
		for range 12 {
			builder.Add(1, nil, value)
		}
		err := Visit(builder.Build(nil), 256<<20, func(r *Record) bool {
			seen++
			return bytes.Equal(r.Value, value)
		})
		if err != nil || seen != 12 {
			t.Errorf("%s: visited %d records: %v", codec, seen, err)
		}
	}
}
