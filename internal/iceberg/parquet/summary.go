package parquet

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
)

// summary has the statistics of a page, a chunk, or a file's column.
type summary struct {
	nulls, nans     int64
	bounded         bool // whether there is a value that is neither null nor NaN
	lowest, highest sortKey
}

// sortKey is a form of a value whose bytes sort as the values do. For a number it is big-endian with the sign bit
// inverted. For text and bytes it is a prefix, with one byte more than a bound to show that the value goes on.
type sortKey struct {
	length  uint8
	content [maxBoundBytes + 1]byte
}

const signBit = 0x80

func (k *sortKey) bytes() []byte { return k.content[:k.length] }

func (k *sortKey) set(b []byte) { k.length = uint8(copy(k.content[:], b)) }

func (k *sortKey) isExact() bool { return k.length <= maxBoundBytes }

func (s *summary) include(key []byte) {
	key = key[:min(len(key), maxBoundBytes+1)]
	switch {
	case !s.bounded:
		s.bounded = true
		s.lowest.set(key)
		s.highest.set(key)
	case bytes.Compare(key, s.highest.bytes()) > 0:
		s.highest.set(key)
	case bytes.Compare(key, s.lowest.bytes()) < 0:
		s.lowest.set(key)
	}
}

func (s *summary) merge(other *summary) {
	s.nulls += other.nulls
	s.nans += other.nans
	if other.bounded {
		s.include(other.lowest.bytes())
		s.include(other.highest.bytes())
	}
}

// summarize returns the statistics of a valid page.
func summarize(f format, p page) summary {
	s := summary{nulls: int64(p.entries)}
	if f.physical == physicalBytes {
		for value, rest, ok := cutSized(p.values); ok; value, rest, ok = cutSized(rest) {
			s.include(value)
			s.nulls--
		}
		return s
	}
	s.nulls -= int64(len(p.values) / int(f.width))
	if f.physical != physicalFixed {
		s.includeNumbers(f, p.values)
		return s
	}
	for value := range slices.Chunk(p.values, int(f.width)) {
		s.includeSigned(value)
	}
	return s
}

// includeSigned includes a big-endian two's complement number.
func (s *summary) includeSigned(number []byte) {
	var key sortKey
	key.set(number)
	key.content[0] ^= signBit
	s.include(key.bytes())
}

func (s *summary) includeNumbers(f format, values []byte) {
	lowest, highest := int64(math.MaxInt64), int64(math.MinInt64)
	for ; len(values) > 0; values = values[f.width:] {
		if i, isNaN := ordinal(f.physical, values); isNaN {
			s.nans++
		} else {
			lowest, highest = min(lowest, i), max(highest, i)
		}
	}
	if lowest > highest {
		return
	}
	for _, i := range [...]int64{lowest, highest} {
		var number [8]byte
		binary.BigEndian.PutUint64(number[:], uint64(i))
		s.includeSigned(number[8-f.width:])
	}
}

// ordinal returns an integer of the same width that sorts as the number at the start of b does. For a negative
// floating-point number it inverts all bits but the sign, which also puts -0 before +0.
func ordinal(p physical, b []byte) (i int64, isNaN bool) {
	switch p {
	case physicalBoolean:
		return int64(b[0]), false
	case physicalInt32:
		return int64(int32(binary.LittleEndian.Uint32(b))), false
	case physicalFloat:
		i = int64(int32(binary.LittleEndian.Uint32(b)))
		return i ^ (i >> 63 & math.MaxInt32), math.IsNaN(float64(math.Float32frombits(uint32(i))))
	case physicalDouble:
		i = int64(binary.LittleEndian.Uint64(b))
		return i ^ (i >> 63 & math.MaxInt64), math.IsNaN(math.Float64frombits(uint64(i)))
	}
	return int64(binary.LittleEndian.Uint64(b)), false
}
