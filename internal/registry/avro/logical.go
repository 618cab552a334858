package avro

import (
	"encoding/binary"
	"fmt"
	"math"

	"ottla/internal/registry/schema"
)

// logicalType is the readable form of a type's values.
type logicalType struct {
	attributes []string   // those that declare it
	shape      shape      // of the readable form
	clock      *clock     // for an int or a long
	binary     binaryForm // for bytes or a fixed type
}

type binaryForm interface {
	appendJSON(out, b []byte) []byte
	parse(v *value) ([]byte, error)
}

// logicalTypeOf returns the logical type that v declares for n. As the specification demands, one that is
// unknown or invalid counts as none.
func logicalTypeOf(n *node, v *value) *logicalType {
	declared := v.stringMember("logicalType")
	if declared == nil {
		return nil
	}
	l := &logicalType{attributes: []string{"logicalType"}, shape: jsonString}
	switch name := declared.text; {
	case name == "decimal" && (n.kind == kindBytes || n.kind == kindFixed):
		d, ok := decimalOf(n, v)
		if !ok {
			return nil
		}
		l.shape, l.binary = jsonNumber, d
		if l.attributes = append(l.attributes, "precision"); d.scale != 0 {
			l.attributes = append(l.attributes, "scale")
		}
	case name == "big-decimal" && n.kind == kindBytes:
		l.shape, l.binary = jsonNumber, bigDecimal{}
	case name == "uuid" && (n.kind == kindString || n.kind == kindFixed && n.size == 16):
		l.binary = uuid{}
	case name == "duration" && n.kind == kindFixed && n.size == 12:
		l.shape, l.binary = jsonObject, duration{}
	default:
		if l.clock = clockOf(name, n.kind); l.clock == nil {
			return nil
		}
	}
	return l
}

// unit names what the stored number of a time or a decimal counts.
func (l *logicalType) unit() string {
	if d, ok := l.binary.(decimal); ok {
		return fmt.Sprintf("a decimal of scale %d", d.scale)
	}
	return l.clock.name
}

type uuid struct{}

func (uuid) appendJSON(out, b []byte) []byte { return appendQuoted(out, schema.GUID(b).String()) }

func (uuid) parse(v *value) ([]byte, error) {
	var id schema.GUID
	if v.shape != jsonString || len(v.text) != 36 || id.UnmarshalText([]byte(v.text)) != nil {
		return nil, mismatch("a UUID", v)
	}
	return id[:], nil
}

type duration struct{}

func (duration) appendJSON(out, b []byte) []byte {
	part := binary.LittleEndian.Uint32
	return fmt.Appendf(out, `{"months":%d,"days":%d,"milliseconds":%d}`, part(b), part(b[4:]), part(b[8:]))
}

func (duration) parse(v *value) (b []byte, err error) {
	const expected = `a duration such as {"months":1,"days":2,"milliseconds":3}`
	if len(v.items) != 3 {
		return nil, mismatch(expected, v)
	}
	for _, key := range []string{"months", "days", "milliseconds"} {
		part, ok := v.member(key).integer(64)
		if !ok || part < 0 || part > math.MaxUint32 {
			return nil, mismatch(expected, v)
		}
		b = binary.LittleEndian.AppendUint32(b, uint32(part))
	}
	return b, nil
}
