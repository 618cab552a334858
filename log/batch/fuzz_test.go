package batch

import (
	"bytes"
	"reflect"
	"testing"
)

func seeds(f *testing.F) {
	for c := None; c <= Zstd; c++ {
		f.Add(encodedBy(f, c))
	}
	f.Add(compacted(f))
	f.Add(NewBuilder().Build(nil))
	f.Add(withBody(None, 1, 12, 0, 0, 0, 1, 1, 0))
}

func FuzzHeader(f *testing.F) {
	seeds(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		var h Header
		if err := ParseHeader(b, &h); err != nil {
			return
		}
		if h.Size() < HeaderSize || h.NextOffset() <= h.BaseOffset || h.LastSequence() < -1 {
			t.Fatalf("accepted: %+v", h)
		}
		again := make([]byte, HeaderSize)
		if h.encode(again); !bytes.Equal(again, b[:HeaderSize]) {
			t.Fatal("encode is not the inverse of decode")
		}
		if h.Size() > len(b) && CheckCRC(b) {
			t.Fatal("a batch that is cut off has a CRC")
		}
	})
}

// What Validate accepts, Reader reads to the end, every other codec carries, and the lookups agree about.
func FuzzValidate(f *testing.F) {
	seeds(f)
	const limit = 1 << 16
	f.Fuzz(func(t *testing.T, b []byte) {
		var h Header
		if len(b) >= HeaderSize { // past the checks that chance never passes
			b = bytes.Clone(b)
			be.PutUint32(b[lengthAt:], uint32(len(b)-Overhead))
			be.PutUint32(b[crcAt:], checksum(b))
		}
		if err := accept(b, &h, ValidateOptions{Timestamps: anyTime, MaxDecompressed: limit}); err != nil {
			return
		}
		if got := read(t, b); len(got) != int(h.Count) || !CheckCRC(b) {
			t.Fatalf("%d records of %d", len(got), h.Count)
		}
		out, err := Recompress(b, (h.Attributes.Codec()+1)%(Zstd+1), 0, limit)
		if err != nil {
			t.Fatal(err)
		}
		same(t, read(t, out), read(t, b))
		if at, ok, err := newest(b, limit); !ok || err != nil || max(at.Timestamp, -1) != h.MaxTimestamp {
			t.Fatalf("newest %+v %v %v in %+v", at, ok, err, h)
		}
	})
}

// A reader never costs more than a small multiple of the bytes that came in and the limit, whatever the codec's headers claim.
func FuzzReader(f *testing.F) {
	for c := None; c <= Zstd; c++ {
		raw := encodedBy(f, c)
		f.Add(byte(c), raw[HeaderSize:])
		f.Add(byte(c), deflate(nil, bytes.Repeat([]byte{12, 0, 0, 0, 1, 1, 0}, 1000), c, DefaultLevel))
	}
	const limit, pools = 1 << 16, 1 << 20 // a codec's tables, when its pool has just been emptied
	f.Fuzz(func(t *testing.T, codec byte, body []byte) {
		raw := append(make([]byte, HeaderSize), body...)
		h := Header{Magic: magicV2, Attributes: Attributes(codec % 5), LastOffsetDelta: 1 << 20, Count: 1 << 20}
		seal(raw, &h)
		cost := allocated(func() {
			r, err := NewReader(raw, limit)
			if err != nil {
				return
			}
			defer r.Close()
			var rec Record
			for ok, err := r.Next(&rec); ok && err == nil; ok, err = r.Next(&rec) {
				for range rec.Headers.All() {
				}
			}
		})
		if most := int64(4*(len(raw)+limit) + pools); cost > most {
			t.Fatalf("%d bytes with %s cost %d", len(raw), h.Attributes.Codec(), cost)
		}
	})
}

// The walk costs no more than a window and what the codec needs for one block, whatever the records inflate to, and agrees with the reader about every batch of a client.
func FuzzWalk(f *testing.F) {
	for c := None; c <= Zstd; c++ {
		f.Add(byte(c), encodedBy(f, c)[HeaderSize:], int32(3))
		f.Add(byte(c), deflate(nil, bytes.Repeat([]byte{12, 0, 0, 0, 1, 1, 0}, 1000), c, DefaultLevel), int32(1000))
		f.Add(byte(c), deflate(nil, longRecords()[HeaderSize:], c, DefaultLevel), int32(3))
	}
	for _, v := range kafkaVerdicts(f) {
		f.Add(v.batch[attributesAt+1], v.batch[HeaderSize:], int32(1))
	}
	const limit, pools = 1 << 20, 1 << 20 // a codec's tables, when its pool has just been emptied
	f.Fuzz(func(t *testing.T, codec byte, body []byte, count int32) {
		raw := append(make([]byte, HeaderSize), body...)
		h := Header{Magic: magicV2, Attributes: Attributes(codec % 5), LastOffsetDelta: count - 1, ProducerID: -1, Count: count}
		seal(raw, &h)
		var err error
		cost := allocated(func() { err = accept(raw, &h, ValidateOptions{Timestamps: anyTime, MaxDecompressed: limit}) })
		if most := int64(4*(len(raw)+limit) + pools); cost > most {
			t.Fatalf("%d bytes with %s cost %d", len(raw), h.Attributes.Codec(), cost)
		}
		agreed := readsInOrder(raw, count, limit)
		if agreed && err != nil { // only the stricter rules for producers may be the reason
			w, opened := openWalker(body, &h, stored, limit)
			if err = opened; err == nil {
				_, err = w.walk(&h, &anyOptions)
				w.release()
			}
		}
		if agreed != (err == nil) {
			t.Fatalf("the walk says %v, the reader %v", err, agreed)
		}
	})
}

// A Checker that refuses nothing changes no verdict, and sees the records that a Reader sees.
func FuzzChecker(f *testing.F) {
	for c := None; c <= Zstd; c++ {
		f.Add(byte(c), encodedBy(f, None)[HeaderSize:], uint8(3), uint32(0))
		f.Add(byte(c), appendRecord(nil, 0, 0, []byte("key"), []byte("value"), nil), uint8(1), uint32(0))
		for _, padding := range []uint32{100, windowSize - 20, windowSize + 1} {
			f.Add(byte(c), appendRecord(nil, 0, 1, nil, []byte("a value"), nil), uint8(2), padding)
		}
	}
	f.Fuzz(func(t *testing.T, codec byte, body []byte, count uint8, padding uint32) {
		if padding > 0 { // a first record, which moves the others to the edge of the window
			body = append(appendRecord(nil, 0, 0, nil, make([]byte, padding%(3*windowSize)), nil), body...)
		}
		h := Header{Magic: magicV2, Attributes: Attributes(codec % 5), ProducerID: -1}
		h.Count, h.LastOffsetDelta = int32(count), int32(count)-1
		if c := h.Attributes.Codec(); c != None {
			body = deflate(nil, body, c, DefaultLevel)
		}
		raw := append(make([]byte, HeaderSize), body...)
		seal(raw, &h)
		var seen fieldCollector
		o := ValidateOptions{Timestamps: anyTime, MaxDecompressed: smallWhole}
		want := accept(raw, &h, o)
		o.Checker = &seen
		if got := accept(raw, &h, o); (got == nil) != (want == nil) {
			t.Fatalf("with a Checker: %v; without: %v", got, want)
		}
		if want == nil && !reflect.DeepEqual(seen, readFields(t, raw)) {
			t.Fatalf("the Checker saw %q, the Reader %q", seen, readFields(t, raw))
		}
	})
}

// fieldCollector is a Checker that copies all keys, values and headers.
type fieldCollector [][]byte

func (c *fieldCollector) Check(key, value []byte, headers Headers) error {
	*c = append(*c, bytes.Clone(key), bytes.Clone(value))
	for k, v := range headers.All() {
		*c = append(*c, bytes.Clone(k), bytes.Clone(v))
	}
	return nil
}

func readFields(t *testing.T, raw []byte) (fields fieldCollector) {
	r, err := NewReader(raw, smallWhole)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for more := true; more && err == nil; {
		var rec Record
		if more, err = r.Next(&rec); more {
			err = fields.Check(rec.Key, rec.Value, rec.Headers)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return fields
}

// The short way through a record finds what parseRecord finds, or leaves the record to it.
func FuzzGlance(f *testing.F) {
	for i, size := range []int{0, 1, 57, 58, 59, 63, 64, 65, 8180, 8191, 8192, 20000} {
		value := bytes.Repeat([]byte{0x80}, size)
		f.Add(appendRecord(nil, int64(i*50-100), int32(i), value[:i], value, nil))
		f.Add(appendRecord(nil, int64(i)<<i, int32(i)<<i, nil, value, nil))
		f.Add(appendRecord(nil, 3, 4, value, nil, []RecordHeader{{Key: "k"}}))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		h := Header{BaseOffset: 5, BaseTimestamp: 7, MaxTimestamp: 9, Attributes: Attributes(len(b)&1) << 3}
		var short, long Record
		got := short.glance(b, &h)
		size, err := parseRecord(b, &h, &long)
		if got != 0 && (err != nil || got != size || short.Offset != long.Offset || short.offsetDelta != long.offsetDelta || short.Timestamp != long.Timestamp || (short.Key == nil) != (long.Key == nil)) {
			t.Fatalf("%d bytes, %+v; parseRecord: %d, %+v, %v", got, short, size, long, err)
		}
		if got != 0 {
			key, value, rest := cutGlimpsed(b)
			if !reflect.DeepEqual([][]byte{key, value, rest}, [][]byte{long.Key, long.Value, b[size:]}) {
				t.Fatalf("key %q and value %q; parseRecord: %+v", key, value, long)
			}
		}
	})
}

// readsInOrder is what a walk finds out, with a Reader.
func readsInOrder(raw []byte, count int32, limit int) bool {
	var r Reader
	if count < 1 || r.Reset(raw, limit) != nil {
		return false
	}
	defer r.Close()
	var rec Record
	for i := int32(0); ; i++ {
		if ok, err := r.Next(&rec); !ok || err != nil {
			return err == nil
		}
		if rec.offsetDelta != i {
			return false
		}
	}
}
