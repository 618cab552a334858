package kraft

import (
	"encoding/binary"
	"errors"

	"ottla/protocol"
)

// fields reads Kafka's flexible encoding from the start of rest. After the first error everything reads as zero.
type fields struct {
	rest []byte
	err  error
}

var errShort = errors.New("malformed field")

// take is the next n bytes.
func (f *fields) take(n uint64) []byte {
	if f.err != nil || n > uint64(len(f.rest)) {
		f.err = errors.Join(f.err, errShort)
		return nil
	}
	b := f.rest[:n]
	f.rest = f.rest[n:]
	return b
}

func (f *fields) uvarint() uint64 {
	v, n := binary.Uvarint(f.rest)
	if n <= 0 {
		n = len(f.rest) + 1
	}
	f.take(uint64(n))
	if f.err != nil {
		return 0
	}
	return v
}

// fixed is take for a field of n bytes, which are zeros after an error.
func (f *fields) fixed(n uint64) []byte {
	if b := f.take(n); b != nil {
		return b
	}
	return make([]byte, n)
}

func (f *fields) int8() int8      { return int8(f.fixed(1)[0]) }
func (f *fields) int16() int16    { return int16(binary.BigEndian.Uint16(f.fixed(2))) }
func (f *fields) int32() int32    { return int32(binary.BigEndian.Uint32(f.fixed(4))) }
func (f *fields) int64() int64    { return int64(binary.BigEndian.Uint64(f.fixed(8))) }
func (f *fields) id() protocol.ID { return protocol.ID(f.fixed(16)) }

// nullable is a compact string; false is null.
func (f *fields) nullable() (string, bool) {
	n := f.uvarint()
	if n == 0 {
		return "", false
	}
	return string(f.take(n - 1)), true
}

func (f *fields) string() string {
	s, ok := f.nullable()
	if !ok && f.err == nil {
		f.err = errShort
	}
	return s
}

// count reads the length of a compact list whose elements have at least size bytes each. A null
// list has no elements, and present is false.
func (f *fields) count(size uint64) (n uint64, present bool) {
	if n = f.uvarint(); n == 0 {
		return 0, false
	}
	if n-1 > uint64(len(f.rest))/size {
		f.err = errShort
		return 0, false
	}
	return n - 1, true
}

// brokers reads a compact list of broker ids. Only a null list is nil.
func (f *fields) brokers() []protocol.BrokerID {
	n, present := f.count(4)
	if !present {
		return nil
	}
	ids := make([]protocol.BrokerID, n)
	for i := range ids {
		ids[i] = protocol.BrokerID(f.int32())
	}
	return ids
}

func (f *fields) skipTags() { f.tags(func(uint64, *fields) {}) }

// tags calls visit with each tagged field.
func (f *fields) tags(visit func(tag uint64, value *fields)) {
	for range f.uvarint() {
		tag := f.uvarint()
		value := fields{rest: f.take(f.uvarint())}
		if f.err != nil {
			return
		}
		visit(tag, &value)
		if value.err != nil {
			f.err = value.err
			return
		}
	}
}
