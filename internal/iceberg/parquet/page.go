package parquet

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"ottla/internal/iceberg/parquet/thrift"
)

// Values of Parquet's enums PageType and Encoding.
const (
	dataPage      = 0
	encodingPlain = 0
	encodingRLE   = 3
)

// page is the content of a data page, in the form that a column collects.
type page struct {
	entries                          int
	repetitions, definitions, values []byte
}

// storedPage is a page as a file has it.
type storedPage struct {
	bytes        []byte
	entries      int
	uncompressed int // with the header
	summary      summary
}

// encodePage returns the header and the compressed body, which are valid until the codec's next use.
func (z *codec) encodePage(f format, p page) (stored []byte, uncompressed int) {
	z.body = appendLevels(z.body[:0], p.repetitions, f.maxRepetition)
	z.body = appendLevels(z.body, p.definitions, f.maxDefinition)
	if f.physical == physicalBoolean {
		z.body = packBits(z.body, p.values)
	} else {
		z.body = append(z.body, p.values...)
	}
	compressed := z.compress()
	header := appendPageHeader(z.result[:0], p.entries, len(z.body), compressed)
	z.result = append(header, compressed...)
	return z.result, len(header) + len(z.body)
}

func appendPageHeader(out []byte, entries, bodyBytes int, compressed []byte) []byte {
	e := thrift.Encoder{Out: out}
	e.Struct(thrift.Item, func() { // PageHeader
		e.I32(1, dataPage)
		e.I32(2, bodyBytes)
		e.I32(3, len(compressed))
		e.I32(4, int(crc32.ChecksumIEEE(compressed)))
		e.Struct(5, func() { // DataPageHeader
			e.I32(1, entries)
			e.I32(2, encodingPlain)
			e.I32(3, encodingRLE)
			e.I32(4, encodingRLE)
		})
	})
	return e.Out
}

// decodedPage is valid until its codec's next use.
type decodedPage struct {
	page
	rows                     int
	compressed, uncompressed int // with the header
}

// decodePage checks and decodes the page at the start of b.
func (z *codec) decodePage(f format, b []byte) (p decodedPage, err error) {
	header, rest, err := thrift.Parse(b)
	if err != nil {
		return p, err
	}
	bodyBytes, size, entries := header.Field(2).Int(), header.Field(3).Int(), header.Field(5).Field(1).Int()
	if min(bodyBytes, size, entries) <= 0 || size > int64(len(rest)) || entries > math.MaxInt32/2 {
		return p, errors.New("a size in the header is out of range")
	}
	z.result = appendPageHeader(z.result[:0], int(entries), int(bodyBytes), rest[:size])
	if string(z.result) != string(b[:len(b)-len(rest)]) {
		return p, errors.New("the checksum is wrong, or the encoding is unknown")
	}
	p.entries, p.compressed, p.uncompressed = int(entries), len(z.result)+int(size), len(z.result)+int(bodyBytes)
	if err := z.decompress(rest[:size], int(bodyBytes)); err != nil {
		return p, fmt.Errorf("decompressing: %w", err)
	}
	err = z.splitBody(f, &p)
	return p, err
}

func (z *codec) splitBody(f format, p *decodedPage) error {
	repetitions, rest, rows, ok := cutLevels(z.body, p.entries, f.maxRepetition, 0)
	if !ok {
		return errors.New("the repetition levels are malformed")
	}
	definitions, values, count, ok := cutLevels(rest, p.entries, f.maxDefinition, f.maxDefinition)
	if !ok {
		return errors.New("the definition levels are malformed")
	}
	if !holdsValues(f, values, count) {
		return fmt.Errorf("the page does not hold the %d values that its levels announce", count)
	}
	if f.physical == physicalBoolean {
		z.result = unpackBits(z.result[:0], values, count)
		values = z.result
	}
	p.rows, p.repetitions, p.definitions, p.values = rows, repetitions, definitions, values
	return nil
}

func holdsValues(f format, values []byte, count int) bool {
	switch f.physical {
	case physicalBoolean:
		return len(values) == (count+7)/8
	case physicalBytes:
		ok := true
		for ; ok && count > 0; count-- {
			_, values, ok = cutSized(values)
		}
		return ok && len(values) == 0
	}
	return len(values) == count*int(f.width)
}

func packBits(out, booleans []byte) []byte {
	for i, b := range booleans {
		if i%8 == 0 {
			out = append(out, 0)
		}
		out[len(out)-1] |= b << (i % 8)
	}
	return out
}

func unpackBits(out, packed []byte, count int) []byte {
	for i := range count {
		out = append(out, packed[i/8]>>(i%8)&1)
	}
	return out
}
