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

func (f *fields) int8() int8 {
	if b := f.take(1); b != nil {
		return int8(b[0])
	}
	return 0
}

func (f *fields) int16() int16 {
	if b := f.take(2); b != nil {
		return int16(binary.BigEndian.Uint16(b))
	}
	return 0
}

func (f *fields) int32() int32 {
	if b := f.take(4); b != nil {
		return int32(binary.BigEndian.Uint32(b))
	}
	return 0
}

func (f *fields) int64() int64 {
	if b := f.take(8); b != nil {
		return int64(binary.BigEndian.Uint64(b))
	}
	return 0
}

func (f *fields) id() (id protocol.ID) {
	copy(id[:], f.take(uint64(len(id))))
	return id
}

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
