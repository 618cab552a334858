package parquettest

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"

	"github.com/klauspost/compress/s2"

	"ottla/internal/iceberg/parquet/thrift"
	"ottla/internal/registry/typed"
)

// Parquet's enum Type.
const (
	physicalBoolean = iota
	physicalInt32
	physicalInt64
	_
	physicalFloat
	physicalDouble
	physicalBytes
)

type entry struct {
	repetition, definition int
	value                  typed.Value
}

// readChunk reads the entries of the pages that a ColumnMetaData points to.
func (n *node) readChunk(content []byte, metadata thrift.Value) error {
	uncompressed := 0
	for pages := content[metadata.Field(9).Int():][:metadata.Field(7).Int()]; len(pages) > 0; {
		header, rest, err := thrift.Parse(pages)
		if err != nil {
			return err
		}
		compressed := rest[:header.Field(3).Int()]
		if crc32.ChecksumIEEE(compressed) != uint32(header.Field(4).Int()) {
			return errors.New("a page has a wrong checksum")
		}
		body, err := s2.Decode(nil, compressed)
		if err != nil {
			return err
		}
		n.readPage(body, int(header.Field(5).Field(1).Int()))
		uncompressed += len(pages) - len(rest) + len(body)
		pages = rest[len(compressed):]
	}
	if int64(len(n.entries)) != metadata.Field(5).Int() || int64(uncompressed) != metadata.Field(6).Int() {
		return errors.New("the pages do not have the sizes that the footer says")
	}
	return nil
}

func (n *node) readPage(body cursor, count int) {
	repetitions := body.levels(n.repetition, count)
	definitions := body.levels(n.definition, count)
	values := 0
	for i := range count {
		e := entry{repetition: repetitions[i], definition: definitions[i]}
		if e.definition == n.definition {
			if e.value = n.readValue(&body, values); n.Type.Kind == typed.Decimal {
				e.value = shortestDecimal(e.value)
			}
			values++
		}
		n.entries = append(n.entries, e)
	}
}

func (n *node) readValue(c *cursor, index int) typed.Value {
	switch n.physical {
	case physicalBoolean:
		return typed.OfInt(int64((*c)[index/8] >> (index % 8) & 1))
	case physicalInt32:
		return typed.OfInt(int64(int32(c.uint32())))
	case physicalFloat:
		return typed.OfFloat(float64(math.Float32frombits(c.uint32())))
	case physicalInt64, physicalDouble:
		return typed.OfInt(int64(binary.LittleEndian.Uint64(c.take(8))))
	case physicalBytes:
		return typed.OfBytes(c.take(int(c.uint32())))
	}
	return typed.OfBytes(c.take(int(n.fixedBytes)))
}

func shortestDecimal(v typed.Value) typed.Value {
	b := v.Bytes
	if b == nil {
		b = binary.BigEndian.AppendUint64(nil, uint64(v.Int))
	}
	for len(b) > 1 && int8(b[0]) == int8(b[1])>>7 {
		b = b[1:]
	}
	return typed.OfBytes(b)
}

// cursor is the unread part of a page.
type cursor []byte

func (c *cursor) take(n int) []byte {
	b := (*c)[:n:n]
	*c = (*c)[n:]
	return b
}

func (c *cursor) uint32() uint32 { return binary.LittleEndian.Uint32(c.take(4)) }

func (c *cursor) levels(highest, count int) (levels []int) {
	if highest == 0 {
		return make([]int, count)
	}
	for runs := cursor(c.take(int(c.uint32()))); len(runs) > 0; {
		header, n := binary.Uvarint(runs)
		level := int(runs.take(n + 1)[n])
		if highest > math.MaxUint8 {
			level |= int(runs.take(1)[0]) << 8
		}
		for range header >> 1 {
			levels = append(levels, level)
		}
	}
	return levels
}
