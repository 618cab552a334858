package batch

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func oldMessage(offset int64, magic byte, attributes Attributes, timestamp int64, key, value []byte) []byte {
	body := []byte{magic, byte(attributes)}
	if magic == 1 {
		body = be.AppendUint64(body, uint64(timestamp))
	}
	for _, field := range [][]byte{key, value} {
		size := int32(len(field))
		if field == nil {
			size = -1
		}
		body = append(be.AppendUint32(body, uint32(size)), field...)
	}
	head := be.AppendUint32(be.AppendUint64(nil, uint64(offset)), uint32(4+len(body)))
	return append(be.AppendUint32(head, crc32.ChecksumIEEE(body)), body...)
}

// oldWrapper has the time 99. The time of each inner message is 10 plus its offset as given.
func oldWrapper(offset int64, magic byte, attributes Attributes, inner ...int64) []byte {
	var messages []byte
	for _, o := range inner {
		messages = append(messages, oldMessage(o, magic, 0, 10+o, []byte("k"), []byte("v"))...)
	}
	value := deflate(nil, messages, attributes.Codec(), DefaultLevel)
	if magic == 0 && attributes.Codec() == LZ4 {
		value[6] = byte(xxHash32(value[:6]) >> 8)
	}
	return oldMessage(offset, magic, attributes, 99, nil, value)
}

// listRecords gives OFFSET@TIMESTAMP:KEY=VALUE for each record, and a bar after each batch.
func listRecords(t *testing.T, batches []byte) string {
	t.Helper()
	text := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return string(b)
	}
	var words []string
	for len(batches) > 0 {
		r, err := NewReader(batches, 8<<20)
		if err != nil || !CheckCRC(batches) {
			t.Fatalf("an invalid batch follows %q: %v", words, err)
		}
		var rec Record
		for range r.Header().Count {
			if _, err := r.Next(&rec); err != nil {
				t.Fatal(err)
			}
			words = append(words, fmt.Sprintf("%d@%d:%s=%s", rec.Offset, rec.Timestamp, text(rec.Key), text(rec.Value)))
		}
		words, batches = append(words, "|"), batches[r.Header().Size():]
		r.Close()
	}
	return strings.Join(words, " ")
}

func TestUpconvertKeepsOffsetsTimesAndNulls(t *testing.T) {
	b := NewBuilder()
	b.BaseOffset = 8
	b.Add(5, nil, []byte("new"))
	modern, plain := b.Build(nil), oldMessage(7, 0, 0, 0, nil, []byte{})
	type example struct {
		data []byte
		want string
	}
	examples := map[string]example{
		"format 0":        {plain, "7@-1:null= |"},
		"tombstone":       {oldMessage(7, 1, 0, 3, []byte{}, nil), "7@3:=null |"},
		"no timestamp":    {oldMessage(7, 1, 0, -1, nil, nil), "7@-1:null=null |"},
		"log append time": {oldWrapper(21, 1, logAppendTimeBit|Attributes(Gzip), 0, 1), "20@99:k=v 21@99:k=v |"},
		"mixed": {
			slices.Concat(plain, modern, oldMessage(9, 1, 0, 3, nil, nil)), "7@-1:null= | 8@5:null=new | 9@3:null=null |",
		},
		"batch last":      {slices.Concat(plain, modern), "7@-1:null= | 8@5:null=new |"},
		"partial message": {slices.Concat(plain, plain[:20]), "7@-1:null= |"},
		"after a batch":   {slices.Concat(modern, plain[:20]), "8@5:null=new |"},
		"partial batch":   {slices.Concat(plain, modern[:65]), "7@-1:null= |"},
	}
	for _, codec := range []Codec{Gzip, Snappy, LZ4} {
		examples["absolute "+codec.String()] = example{oldWrapper(25, 0, Attributes(codec), 20, 25), "20@-1:k=v 25@-1:k=v |"}
		examples["relative "+codec.String()] = example{oldWrapper(25, 1, Attributes(codec), 2, 7), "20@12:k=v 25@17:k=v |"}
	}
	for name, e := range examples {
		out, err := Upconvert(e.data, 1<<20)
		if got := listRecords(t, out); err != nil || got != e.want {
			t.Errorf("%s: got %q and %v, want %q", name, got, err, e.want)
		}
	}
	if out, err := Upconvert(modern, 1<<20); err != nil || &out[0] != &modern[0] {
		t.Errorf("a batch was copied, or refused: %v", err)
	}
}

func TestUpconvertStopsAtAFaultyMessage(t *testing.T) {
	good, gzipped := oldMessage(1, 1, 0, 3, nil, nil), Attributes(Gzip)
	wrapping := func(inner []byte) []byte {
		return oldMessage(5, 1, gzipped, 0, nil, deflate(nil, inner, Gzip, DefaultLevel))
	}
	flipped := oldMessage(5, 1, 0, 3, nil, []byte("v"))
	flipped[len(flipped)-1]++
	for name, c := range map[string]struct {
		data []byte
		want error
	}{
		"CRC":               {flipped, kerr.CorruptMessage},
		"inner CRC":         {wrapping(flipped), kerr.CorruptMessage},
		"zeros":             {make([]byte, 40), kerr.CorruptMessage},
		"short inner":       {wrapping(good[:30]), kerr.CorruptMessage},
		"empty wrapper":     {wrapping(nil), kerr.InvalidRecord},
		"null wrapper":      {oldMessage(5, 0, Attributes(LZ4), 0, nil, nil), kerr.InvalidRecord},
		"nested":            {wrapping(oldWrapper(0, 1, gzipped, 0)), kerr.InvalidRecord},
		"other format":      {wrapping(oldMessage(0, 0, 0, 0, nil, nil)), kerr.InvalidRecord},
		"disorder":          {oldWrapper(5, 1, gzipped, 1, 1), kerr.InvalidRecord},
		"below 0":           {oldWrapper(5, 1, gzipped, 0, 6), kerr.InvalidRecord},
		"other last offset": {oldWrapper(5, 0, gzipped, 3, 4), kerr.InvalidRecord},
		"zstd":              {oldWrapper(5, 1, Attributes(Zstd), 0), kerr.UnsupportedCompressionType},
		"bomb":              {wrapping(make([]byte, 9<<20)), kerr.MessageTooLarge},
	} {
		out, err := Upconvert(slices.Concat(good, c.data, good), 8<<20)
		if got := listRecords(t, out); !errors.Is(err, c.want) || got != "1@3:null=null |" {
			t.Errorf("%s: got %q and %v, want %v", name, got, err, c.want)
		}
	}
}

func TestTrimBelowKeepsTheLaterRecords(t *testing.T) {
	whole, err := Upconvert(oldWrapper(25, 1, Attributes(Snappy), 0, 3, 5), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	rest, err := TrimBelow(nil, whole, 22, 1<<20)
	if got := listRecords(t, rest); err != nil || got != "23@13:k=v 25@15:k=v |" {
		t.Errorf("got %q and %v", got, err)
	}
}

func FuzzUpconvert(f *testing.F) {
	for codec := Gzip; codec <= LZ4; codec++ {
		for magic := range byte(2) {
			f.Add(magic, byte(codec), oldWrapper(5, magic, Attributes(codec), 4, 5)[minMessageSize+8*magic:])
		}
	}
	f.Fuzz(func(t *testing.T, magic, attributes byte, value []byte) {
		out, err := Upconvert(oldMessage(5, magic%2, Attributes(attributes), 1, nil, value), 1<<20)
		if err != nil {
			return
		}
		listRecords(t, out)
		if again, err := Upconvert(out, 1<<20); err != nil || !bytes.Equal(again, out) {
			t.Fatalf("a second conversion changes the batch: %v", err)
		}
	})
}
