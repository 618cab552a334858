package streams

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
)

// Record values are an int16 version, which is 0, and then fields in Kafka's flexible encoding.

type writer struct{ b []byte }

func newValue() *writer { return &writer{b: make([]byte, 2, 64)} }

func (w *writer) int8(v int8)              { w.b = kbin.AppendInt8(w.b, v) }
func (w *writer) int16(v int16)            { w.b = kbin.AppendInt16(w.b, v) }
func (w *writer) int32(v int32)            { w.b = kbin.AppendInt32(w.b, v) }
func (w *writer) int64(v int64)            { w.b = kbin.AppendInt64(w.b, v) }
func (w *writer) string(v string)          { w.b = kbin.AppendCompactString(w.b, v) }
func (w *writer) nullableString(v *string) { w.b = kbin.AppendCompactNullableString(w.b, v) }

// tags ends a struct. The field at index n has tag n, and a nil one is left out.
func (w *writer) tags(fields ...func(*writer)) {
	count := 0
	for _, write := range fields {
		if write != nil {
			count++
		}
	}
	w.b = binary.AppendUvarint(w.b, uint64(count))
	for tag, write := range fields {
		if write != nil {
			var field writer
			write(&field)
			w.b = binary.AppendUvarint(w.b, uint64(tag))
			w.b = append(binary.AppendUvarint(w.b, uint64(len(field.b))), field.b...)
		}
	}
}

func writeArray[T any](w *writer, list []T, write func(T)) {
	w.b = kbin.AppendCompactArrayLen(w.b, len(list))
	for _, element := range list {
		write(element)
	}
}

var errMalformed = errors.New("malformed streams group record")

// reader yields zero values once the input is exhausted; decodeValue reports that at the end.
type reader struct {
	kbin.Reader
	badTag bool
}

// tags ends a struct. The field at index n reads tag n, and other tags are skipped.
func (r *reader) tags(fields ...func(*reader)) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		field := reader{Reader: kbin.Reader{Src: r.Span(int(r.Uvarint()))}}
		if int(tag) < len(fields) {
			fields[tag](&field)
			r.badTag = r.badTag || !field.Ok()
		}
	}
}

// readArray returns nil for an empty or null array.
func readArray[T any](r *reader, read func() T) (list []T) {
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		list = append(list, read())
	}
	return list
}

// decodeValue returns nil for a tombstone.
func decodeValue[T any](value []byte, read func(*reader) T) (*T, error) {
	if value == nil {
		return nil, nil
	}
	r := reader{Reader: kbin.Reader{Src: value}}
	if version := r.Int16(); version != 0 {
		return nil, fmt.Errorf("streams group record has the unknown version %d", version)
	}
	v := read(&r)
	if !r.Ok() || r.badTag {
		return nil, errMalformed
	}
	return &v, nil
}
