package protobuf

import (
	"math"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// bitSize is that of a numeric kind.
func bitSize(kind protoreflect.Kind) int {
	if kind == protoreflect.DoubleKind || strings.HasSuffix(kind.String(), "64") {
		return 64
	}
	return 32
}

func isFloat(kind protoreflect.Kind) bool {
	return kind == protoreflect.FloatKind || kind == protoreflect.DoubleKind
}

// scalarValue returns a value as .proto text spells it.
func scalarValue(f *field, w wireValue) value {
	n := integerValue(f.kind, w.number)
	switch f.kind {
	case protoreflect.StringKind, protoreflect.BytesKind:
		return value{shape: stringShape, text: string(w.bytes)}
	case protoreflect.BoolKind:
		return value{text: strconv.FormatBool(n != 0)}
	case protoreflect.FloatKind:
		return floatValue(float64(math.Float32frombits(uint32(n))), 32)
	case protoreflect.DoubleKind:
		return floatValue(math.Float64frombits(w.number), 64)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return value{shape: numberShape, text: strconv.FormatUint(w.number, 10)}
	case protoreflect.EnumKind:
		if n = int64(int32(n)); f.enum.names[n] != "" {
			return value{text: f.enum.names[n]}
		}
	}
	return value{shape: numberShape, text: strconv.FormatInt(n, 10)}
}

// integerValue undoes the encoding of an integer kind. The bits of other kinds stay as they are.
func integerValue(kind protoreflect.Kind, bits uint64) int64 {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		return int64(int32(bits))
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return int64(uint32(bits))
	case protoreflect.Sint32Kind:
		return protowire.DecodeZigZag(bits & math.MaxUint32)
	case protoreflect.Sint64Kind:
		return protowire.DecodeZigZag(bits)
	}
	return int64(bits)
}

func floatValue(x float64, bits int) value {
	format := byte('f')
	switch size := math.Abs(x); {
	case math.IsNaN(x):
		return value{text: "nan"}
	case math.IsInf(x, 1):
		return value{text: "inf"}
	case math.IsInf(x, -1):
		return value{text: "-inf"}
	case size != 0 && size < 1e-6 || size >= 1e21:
		format = 'e'
	}
	return value{shape: numberShape, text: strconv.FormatFloat(x, format, -1, bits)}
}

func (e *encoder) scalar(f *field, v value) (wireValue, error) {
	if e.options && v.shape == numberShape {
		v.text = normalizeNumber(v.text)
	}
	w, ok, want := wireValue{wireType: f.wireType()}, false, f.kind.String()
	switch {
	case f.kind == protoreflect.MessageKind:
	case f.kind == protoreflect.BytesKind && !e.options:
		b, err := decodeBase64(v.text)
		w.bytes, ok, want = b, err == nil && v.shape == stringShape, "bytes in base64"
	case w.wireType == protowire.BytesType:
		w.bytes, ok = []byte(v.text), v.shape == stringShape
	case f.kind == protoreflect.BoolKind:
		w.number, ok = protowire.EncodeBool(v.text == "true"), v.text == "true" || v.text == "false"
	case f.kind == protoreflect.EnumKind && v.shape != numberShape:
		n, known := f.enum.numbers[v.text]
		w.number, ok, want = uint64(n), known || v.shape == nullShape && takesNull(f), f.enum.fullName
	case isFloat(f.kind):
		x, err := strconv.ParseFloat(v.text, bitSize(f.kind))
		if w.number, ok = math.Float64bits(x), err == nil; f.kind == protoreflect.FloatKind {
			w.number = uint64(math.Float32bits(float32(x)))
		}
	default:
		w.number, ok = integerBits(f.kind, v.text)
	}
	if !ok {
		return w, v.mismatch(want)
	}
	return w, nil
}

func integerBits(kind protoreflect.Kind, text string) (uint64, bool) {
	if strings.ContainsAny(text, ".eE") { // 1.0 and 1e3 count as integers as long as a double holds them exactly
		x, err := strconv.ParseFloat(text, 64)
		plain := strconv.FormatFloat(x, 'f', -1, 64)
		if err != nil || math.Abs(x) >= 1<<53 || significantDigits(plain) != significantDigits(text) {
			return 0, false
		}
		text = plain
	}
	switch kind {
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.Fixed32Kind, protoreflect.Fixed64Kind:
		n, err := strconv.ParseUint(text, 10, bitSize(kind))
		return n, err == nil
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		n, err := strconv.ParseInt(text, 10, bitSize(kind))
		return protowire.EncodeZigZag(n), err == nil
	}
	n, err := strconv.ParseInt(text, 10, bitSize(kind))
	return uint64(n), err == nil
}

func significantDigits(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "+-0")
}
