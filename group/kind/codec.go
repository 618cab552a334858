package kind

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/group/runtime"
)

// Record returns a record whose key is its type and names: the group id, and for some types a member
// id. A nil value makes a tombstone.
func Record(recordType int16, value []byte, names ...string) runtime.Record {
	key := kbin.AppendInt16(make([]byte, 0, 64), recordType)
	for _, name := range names {
		key = kbin.AppendString(key, name)
	}
	return runtime.Record{Key: key, Value: value}
}

// RecordSize is an upper bound of the bytes that a record takes in a batch.
func RecordSize(r runtime.Record) int { return len(r.Key) + len(r.Value) + 32 }

// Writer encodes a record's value: an int16 version, which is 0, and then fields in Kafka's flexible
// encoding.
type Writer struct{ Bytes []byte }

// NewValue returns a Writer that has written the version.
func NewValue() *Writer { return &Writer{Bytes: make([]byte, 2, 64)} }

// Int8 appends an int8.
func (w *Writer) Int8(v int8) { w.Bytes = kbin.AppendInt8(w.Bytes, v) }

// Int16 appends an int16.
func (w *Writer) Int16(v int16) { w.Bytes = kbin.AppendInt16(w.Bytes, v) }

// Int32 appends an int32.
func (w *Writer) Int32(v int32) { w.Bytes = kbin.AppendInt32(w.Bytes, v) }

// Int64 appends an int64.
func (w *Writer) Int64(v int64) { w.Bytes = kbin.AppendInt64(w.Bytes, v) }

// UUID appends a UUID.
func (w *Writer) UUID(v [16]byte) { w.Bytes = kbin.AppendUuid(w.Bytes, v) }

// String appends a compact string of any length. kbin.AppendCompactString would leave out a long one.
func (w *Writer) String(v string) { w.Bytes = kbin.AppendCompactBytes(w.Bytes, []byte(v)) }

// NullableString appends a compact string that may be null.
func (w *Writer) NullableString(v *string) {
	if v == nil {
		w.Int8(0)
		return
	}
	w.String(*v)
}

// Tags ends a struct. The field at index n has tag n, and a nil one is left out.
func (w *Writer) Tags(fields ...func(*Writer)) {
	count := 0
	for _, write := range fields {
		if write != nil {
			count++
		}
	}
	w.Bytes = binary.AppendUvarint(w.Bytes, uint64(count))
	for tag, write := range fields {
		if write != nil {
			var field Writer
			write(&field)
			w.Bytes = binary.AppendUvarint(w.Bytes, uint64(tag))
			w.Bytes = append(binary.AppendUvarint(w.Bytes, uint64(len(field.Bytes))), field.Bytes...)
		}
	}
}

// WriteArray appends a compact array.
func WriteArray[T any](w *Writer, list []T, write func(T)) {
	w.Bytes = kbin.AppendCompactArrayLen(w.Bytes, len(list))
	for _, element := range list {
		write(element)
	}
}

// ErrMalformed is the error for a key or value that cannot be decoded.
var ErrMalformed = errors.New("malformed group record")

// Reader yields zero values once the input is exhausted; DecodeValue reports that at the end.
type Reader struct {
	kbin.Reader
	badTag bool
}

// Tags ends a struct. The field at index n reads tag n, and other tags are skipped.
func (r *Reader) Tags(fields ...func(*Reader)) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		field := Reader{Reader: kbin.Reader{Src: r.Span(int(r.Uvarint()))}}
		if int(tag) < len(fields) {
			fields[tag](&field)
			r.badTag = r.badTag || !field.Ok()
		}
	}
}

// ReadArray returns nil for an empty or null array.
func ReadArray[T any](r *Reader, read func() T) (list []T) {
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		list = append(list, read())
	}
	return list
}

// DecodeValue returns nil for a tombstone.
func DecodeValue[T any](value []byte, read func(*Reader) T) (*T, error) {
	if value == nil {
		return nil, nil
	}
	r := Reader{Reader: kbin.Reader{Src: value}}
	if version := r.Int16(); version != 0 {
		return nil, fmt.Errorf("group record has the unknown version %d", version)
	}
	v := read(&r)
	if !r.Ok() || r.badTag {
		return nil, ErrMalformed
	}
	return &v, nil
}
