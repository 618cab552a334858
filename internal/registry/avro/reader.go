package avro

import (
	"encoding/binary"
	"fmt"
	"unicode/utf8"
)

// reader reads the scalars of Avro's binary encoding. After its first error it returns zero values.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) failf(format string, args ...any) {
	if r.err == nil {
		r.rest, r.err = nil, fmt.Errorf(format, args...)
	}
}

func (r *reader) long() int64 {
	if len(r.rest) > 0 && r.rest[0] < 0x80 { // most lengths, counts and indexes
		zigzag := int64(r.rest[0])
		r.rest = r.rest[1:]
		return zigzag>>1 ^ -(zigzag & 1)
	}
	i, n := binary.Varint(r.rest)
	switch {
	case n > 0:
		r.rest = r.rest[n:]
	case n == 0:
		r.failf("the payload ends too early")
	default:
		r.failf("a number has more than 64 bits")
	}
	return i
}

func (r *reader) int() int64 {
	i := r.long()
	if i != int64(int32(i)) {
		r.failf("%d is out of range for an int", i)
	}
	return i
}

func (r *reader) boolean() int64 {
	b := r.littleEndian(1)
	if b > 1 {
		r.failf("a boolean must be 0 or 1, not %d", b)
	}
	return int64(b)
}

func (r *reader) littleEndian(size int64) uint64 {
	var b [8]byte
	copy(b[:], r.take(size))
	return binary.LittleEndian.Uint64(b[:])
}

// endBlock checks the size of a block that began with before bytes left.
func (r *reader) endBlock(size int64, before int) {
	if used := int64(before - len(r.rest)); size >= 0 && size != used {
		r.failf("a block has %d bytes, but its header says %d", used, size)
	}
}

// position reads an index into count symbols or branches.
func (r *reader) position(count int, what string) int {
	i := r.long()
	if i < 0 || i >= int64(count) {
		r.failf("there is no %s %d: the schema has %d", what, i, count)
		return 0
	}
	return int(i)
}

func (r *reader) take(length int64) []byte {
	if length < 0 || length > int64(len(r.rest)) {
		r.failf("the value needs %d bytes, and the payload has %d left", length, len(r.rest))
		return nil
	}
	b := r.rest[:length]
	r.rest = r.rest[length:]
	return b
}

func (r *reader) bytes() []byte { return r.take(r.long()) }

func (r *reader) text() []byte {
	b := r.bytes()
	if !utf8.Valid(b) {
		r.failf("the string is not UTF-8")
	}
	return b
}

// block reads the header of a block of an array or a map. The count is 0 after the last block, and the
// size in bytes is -1 if the writer gave none.
func (r *reader) block() (count, size int64) {
	if count = r.long(); count >= 0 {
		return count, -1
	}
	if count, size = -count, r.long(); count < 0 || size < 0 {
		r.failf("a block has a negative count or size")
	}
	return count, size
}
