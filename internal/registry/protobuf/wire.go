package protobuf

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// wireValue is one value in a payload.
type wireValue struct {
	wireType protowire.Type
	number   uint64 // a varint, or the bits of a fixed-width value
	bytes    []byte // the content of a length-delimited value or of a group
}

func (w wireValue) isZero() bool { return w.number == 0 && len(w.bytes) == 0 }

var (
	errTag       = errors.New("a field's tag is truncated or invalid")
	errMalformed = errors.New("the value is truncated or malformed")
)

// cutField reads the field at the start of b into w, since returning a wireValue costs more than parsing it.
// The number is zero if the tag is invalid.
func (w *wireValue) cutField(b []byte) (number int64, rest []byte, err error) {
	tag, wireType, n := protowire.ConsumeTag(b)
	if n < 0 || tag > protowire.MaxValidNumber {
		return 0, nil, errTag
	}
	rest, err = w.cutValue(b[n:], tag, wireType)
	return int64(tag), rest, err
}

func (w *wireValue) cutValue(b []byte, tag protowire.Number, wireType protowire.Type) ([]byte, error) {
	*w = wireValue{wireType: wireType}
	n := -1
	switch wireType {
	case protowire.VarintType:
		w.number, n = protowire.ConsumeVarint(b)
	case protowire.Fixed64Type:
		w.number, n = protowire.ConsumeFixed64(b)
	case protowire.Fixed32Type:
		var bits uint32
		bits, n = protowire.ConsumeFixed32(b)
		w.number = uint64(bits)
	case protowire.BytesType:
		w.bytes, n = protowire.ConsumeBytes(b)
	case protowire.StartGroupType:
		w.bytes, n = protowire.ConsumeGroup(tag, b)
	}
	if n < 0 {
		return nil, errMalformed
	}
	return b[n:], nil
}

func appendField(b []byte, f *field, w wireValue) []byte {
	return appendValue(protowire.AppendTag(b, protowire.Number(f.number), w.wireType), f, w)
}

func appendValue(b []byte, f *field, w wireValue) []byte {
	switch w.wireType {
	case protowire.VarintType:
		return protowire.AppendVarint(b, w.number)
	case protowire.Fixed64Type:
		return protowire.AppendFixed64(b, w.number)
	case protowire.Fixed32Type:
		return protowire.AppendFixed32(b, uint32(w.number))
	case protowire.StartGroupType:
		return protowire.AppendGroup(b, protowire.Number(f.number), w.bytes)
	}
	return protowire.AppendBytes(b, w.bytes)
}

// wireType is that of one value of f.
func (f *field) wireType() protowire.Type {
	switch f.kind {
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.MessageKind, protoreflect.StringKind, protoreflect.BytesKind:
		if f.delimited {
			return protowire.StartGroupType
		}
		return protowire.BytesType
	}
	return protowire.VarintType
}

func (f *field) isPackable() bool {
	return f.kind != protoreflect.MessageKind && f.wireType() != protowire.BytesType && f.isRepeated()
}

// isPackedIn reports whether w holds several values. A reader accepts that whatever the schema prefers.
func (f *field) isPackedIn(w wireValue) bool {
	return w.wireType == protowire.BytesType && f.isPackable()
}

func (f *field) unpack(b []byte, visit func(wireValue) error) error {
	for wireType := f.wireType(); len(b) > 0; {
		var w wireValue
		rest, err := w.cutValue(b, 0, wireType)
		if err != nil {
			return err
		}
		if err := visit(w); err != nil {
			return err
		}
		b = rest
	}
	return nil
}

// checkDefined fails only in a schema that was parsed without Strict.
func (f *field) checkDefined() error {
	if f.kind == protoreflect.MessageKind && f.message == nil {
		return fmt.Errorf("the schema does not define the type %s", f.typeName)
	}
	return nil
}

// fieldError is a mistake in a record, with the path to it.
type fieldError struct {
	path  string
	cause error
}

func (e *fieldError) Error() string { return fmt.Sprintf("field %.300s: %v", e.path, e.cause) }
func (e *fieldError) Unwrap() error { return e.cause }

// within puts a field's name, or an "[index]", in front of the path of err.
func within(step string, err error) error {
	inner, ok := errors.AsType[*fieldError](err)
	if !ok {
		return &fieldError{step, err}
	}
	if !isExtensionKey(inner.path) {
		step += "."
	}
	return &fieldError{fmt.Sprintf("%.300s", step+inner.path), inner.cause}
}
