package parquet

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"ottla/internal/registry/typed"
)

// column has the open page of a primitive field. It is small, because a broker may hold 100,000 of them.
type column struct {
	format
	entries                  int // values and nulls
	repetitions, definitions levels
	values                   []byte // PLAIN, except that a boolean takes a byte
	chunk                    *chunk // nil until a page ends
}

// chunk has the stored pages of a column in the open row group.
type chunk struct {
	pieces                            [][]byte
	entries, compressed, uncompressed int64
	summary                           summary
}

func (c *column) isFull(l *limits) bool {
	return len(c.values) >= l.pageBytes || c.entries >= l.pageEntries
}

func (c *column) addValue(v *typed.Value, b *buffers) {
	if c.physical == physicalBytes {
		out := b.extend(&c.values, 4+len(v.Bytes))
		binary.LittleEndian.PutUint32(out, uint32(len(v.Bytes)))
		copy(out[4:], v.Bytes)
		return
	}
	switch out := b.extend(&c.values, int(c.width)); c.kind {
	case typed.Boolean:
		out[0] = byte(v.Int & 1)
	case typed.Int, typed.Date:
		binary.LittleEndian.PutUint32(out, uint32(v.Int))
	case typed.Float:
		binary.LittleEndian.PutUint32(out, math.Float32bits(float32(v.Float())))
	case typed.Decimal:
		if signExtend(out, v.Bytes); c.physical != physicalFixed {
			slices.Reverse(out)
		}
	default:
		binary.LittleEndian.PutUint64(out, uint64(v.Int))
	}
}

// signExtend fills out with a big-endian two's complement number that fits into it.
func signExtend(out, number []byte) {
	number = number[max(0, len(number)-len(out)):]
	var sign byte
	if len(number) > 0 {
		sign = signOf(number[0])
	}
	padding := len(out) - len(number)
	for i := range padding {
		out[i] = sign
	}
	copy(out[padding:], number)
}

// signOf returns the byte that may precede b in a two's complement number without changing it.
func signOf(b byte) byte { return byte(int8(b) >> 7) }

// join appends a valid page to the open one.
func (c *column) join(p page, b *buffers) {
	c.entries += p.entries
	c.repetitions.join(p.repetitions, c.maxRepetition, b)
	c.definitions.join(p.definitions, c.maxDefinition, b)
	copy(b.extend(&c.values, len(p.values)), p.values)
}

// takePage empties the open page. The result is valid until the column's next entry.
func (c *column) takePage(b *buffers) page {
	c.repetitions.endRun(c.maxRepetition, b)
	c.definitions.endRun(c.maxDefinition, b)
	p := page{c.entries, b.take(&c.repetitions.runs), b.take(&c.definitions.runs), b.take(&c.values)}
	c.entries = 0
	return p
}

// dropBuffersOver frees the empty buffers that the column has stopped filling.
func (c *column) dropBuffersOver(size int64, b *buffers) {
	for _, buffer := range [...]*[]byte{&c.repetitions.runs, &c.definitions.runs, &c.values} {
		if held := sizeOf(*buffer); held > size {
			*buffer, b.held = nil, b.held-held
		}
	}
}

// buffers sums the lengths and the capacities of a Writer's buffers.
type buffers struct{ used, held int64 }

// maxSpareBytes bounds the unused part of a buffer that has grown for one large value.
const maxSpareBytes = 1 << 20

// extend makes a buffer n bytes longer, and returns those bytes.
func (b *buffers) extend(buffer *[]byte, n int) []byte {
	start := len(*buffer)
	if start+n > cap(*buffer) {
		size := min(max(16, 1<<bits.Len(uint(start+n-1))), 2*start+n+maxSpareBytes)
		b.held += int64(size - cap(*buffer))
		*buffer = append(make([]byte, 0, size), *buffer...)
	}
	b.used += int64(n)
	*buffer = (*buffer)[:start+n]
	return (*buffer)[start:]
}

// take empties a buffer, and returns what it held.
func (b *buffers) take(buffer *[]byte) []byte {
	content := *buffer
	*buffer, b.used = content[:0], b.used-int64(len(content))
	return content
}
