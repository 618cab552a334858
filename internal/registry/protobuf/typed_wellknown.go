package protobuf

import (
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

const (
	maxDecimalBytes = 1000
	maxPlainScale   = 100 // the text of a decimal with a larger or a negative scale has an exponent
)

// wellKnownColumn returns asStruct for a field whose message has no special meaning.
func wellKnownColumn(f *field) (columnForm, typed.Type) {
	switch m := f.message; {
	case !isAsBuiltIn(m):
	case m.fullName == "google.protobuf.Timestamp":
		return asTimestamp, typed.Type{Kind: typed.TimestampTZ}
	case m.fullName == "google.protobuf.Duration":
		return asDuration, typed.Type{Kind: typed.Decimal, Precision: 21, Scale: 9}
	case m.fullName == "google.type.Date":
		return asDate, typed.Type{Kind: typed.Date}
	case m.fullName == "confluent.type.Decimal":
		return asDecimal, decimalType(f)
	case formOf(m) == scalarForm && strings.HasSuffix(m.fullName, "Value"):
		return asWrapped, scalarType(m.numbered[0].kind)
	case formOf(m) != ordinaryForm:
		return asJSON, typed.JSONText()
	}
	return asStruct, typed.Type{}
}

// isAsBuiltIn reports whether m is a built-in message or a true copy. A client may upload anything under such a name.
func isAsBuiltIn(m *message) bool {
	if !mayBeBuiltIn(m.fullName) {
		return false
	}
	original, ok := builtins().names[m.fullName].(*message)
	return ok && slices.EqualFunc(m.numbered, original.numbered, func(a, b *field) bool {
		return a.number == b.number && a.kind == b.kind && a.isRepeated() == b.isRepeated()
	})
}

// decimalType is a string unless the field's options fix the scale, as Kafka Connect's do.
func decimalType(f *field) typed.Type {
	params := map[string]string{}
	for _, o := range f.options {
		if strings.TrimPrefix(bare(o.path[0]), ".") != "confluent.field_meta" {
			continue
		}
		for _, member := range o.nested().items {
			for _, param := range member.elements() {
				params[param.member("key").text] = param.member("value").text
			}
		}
	}
	if t, ok := typed.ParseDecimal(params["precision"], params["scale"]); ok {
		return t
	}
	return typed.Type{Kind: typed.String}
}

// wellKnown makes one value of the fields of a message.
func (r *rowReader) wellKnown(c *column, fields []typed.Value) (typed.Value, error) {
	switch c.form {
	case asTimestamp:
		r.arena.Inexact = r.arena.Inexact || fields[1].Int%1000 != 0
		return timestampValue(fields[0].Int, fields[1].Int)
	case asDuration:
		return r.duration(fields[0].Int, fields[1].Int)
	case asDate:
		if fields[0].Int == 0 || fields[2].Int == 0 { // valid, as for a birthday or a card's expiry
			r.lossy = true
			return typed.Value{}, nil
		}
		return dateValue(int(fields[0].Int), time.Month(fields[1].Int), int(fields[2].Int))
	case asDecimal:
		return r.decimal(&c.typ, fields[0].Bytes, int(fields[2].Int))
	}
	return fields[0], nil
}

func timestampValue(seconds, nanos int64) (typed.Value, error) {
	if t := (timestamppb.Timestamp{Seconds: seconds, Nanos: int32(nanos)}); !t.IsValid() {
		return typed.Value{}, fmt.Errorf("%d s and %d ns are not a timestamp of the years 1 to 9999", seconds, nanos)
	}
	return typed.OfInt(seconds*1e6 + nanos/1e3), nil
}

func (r *rowReader) duration(seconds, nanos int64) (typed.Value, error) {
	if d := (durationpb.Duration{Seconds: seconds, Nanos: int32(nanos)}); !d.IsValid() {
		return typed.Value{}, fmt.Errorf("%d s and %d ns are not a valid duration", seconds, nanos)
	}
	high, low := bits.Mul64(uint64(max(seconds, -seconds)), 1e9)
	low, carry := bits.Add64(low, uint64(max(nanos, -nanos)), 0)
	return r.arena.Unscaled(seconds < 0 || nanos < 0, high+carry, low), nil
}

func dateValue(year int, month time.Month, day int) (typed.Value, error) {
	t := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	if year < 1 || year > 9999 || t.Month() != month || t.Day() != day {
		return typed.Value{}, fmt.Errorf("%04d-%02d-%02d is not a full and valid date", year, month, day)
	}
	return typed.OfInt(t.Unix() / (24 * 60 * 60)), nil
}

// decimal ignores the message's precision, which only tells a reader how to round.
func (r *rowReader) decimal(t *typed.Type, unscaled []byte, scale int) (typed.Value, error) {
	if len(unscaled) > maxDecimalBytes {
		return typed.Value{}, fmt.Errorf("%w: the decimal has more than %d bytes", schema.ErrLimit, maxDecimalBytes)
	}
	digits := string(typed.AppendDigits(make([]byte, 0, 32), unscaled))
	switch {
	case t.Kind == typed.Decimal:
		return r.arena.Decimal(t, digits, -scale)
	case scale == 0:
		return r.text(digits)
	case scale < 0 || scale > maxPlainScale:
		return r.text(digits + "E" + strconv.Itoa(-scale))
	}
	sign := digits[:strings.Count(digits, "-")]
	padded := strings.Repeat("0", max(0, len(sign)+1+scale-len(digits))) + digits[len(sign):]
	return r.text(sign + padded[:len(padded)-scale] + "." + padded[len(padded)-scale:])
}
