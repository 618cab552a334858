package parquet

import (
	"math"

	"ottla/internal/iceberg/parquet/thrift"
	"ottla/internal/registry/typed"
)

// physical is Parquet's enum Type.
type physical uint8

const (
	physicalBoolean physical = 0
	physicalInt32   physical = 1
	physicalInt64   physical = 2
	physicalFloat   physical = 4
	physicalDouble  physical = 5
	physicalBytes   physical = 6
	physicalFixed   physical = 7
)

// Parquet's enum FieldRepetitionType.
const (
	fieldRequired = iota
	fieldOptional
	fieldRepeated
)

// format says how a column is stored.
type format struct {
	kind                         typed.Kind
	physical                     physical
	width                        uint8 // of a value in bytes, or 0 if it varies
	maxRepetition, maxDefinition level
}

func physicalOf(t *typed.Type) (p physical, width uint8) {
	switch t.Kind {
	case typed.Boolean:
		return physicalBoolean, 1
	case typed.Int, typed.Date:
		return physicalInt32, 4
	case typed.Float:
		return physicalFloat, 4
	case typed.Double:
		return physicalDouble, 8
	case typed.String, typed.Binary:
		return physicalBytes, 0
	case typed.Decimal:
		if t.Precision <= 9 {
			return physicalInt32, 4
		}
		if t.Precision > 18 {
			return physicalFixed, uint8(math.Ceil((float64(t.Precision)*math.Log2(10) + 1) / 8))
		}
	}
	return physicalInt64, 8
}

// isRequired reports whether field i of t is never null.
func isRequired(t *typed.Type, i int) bool {
	return t.Fields[i].Required || t.Kind == typed.Map && i == 0
}

// repeatedName returns the name of the group between a list or a map and its fields, and "" for other kinds.
func repeatedName(k typed.Kind) string {
	switch k {
	case typed.List:
		return "list"
	case typed.Map:
		return "key_value"
	}
	return ""
}

// leaf is a primitive field.
type leaf struct {
	format
	id   int32
	path []string // valid during the visit
}

func eachLeaf(schema *typed.Type, visit func(leaf)) {
	leaf{path: make([]string, 0, 8)}.descend(schema, visit)
}

func (l leaf) descend(t *typed.Type, visit func(leaf)) {
	if !t.Kind.Nested() {
		l.kind = t.Kind
		l.physical, l.width = physicalOf(t)
		visit(l)
		return
	}
	if name := repeatedName(t.Kind); name != "" {
		l.path = append(l.path, name)
		l.maxRepetition++
		l.maxDefinition++
	}
	for i := range t.Fields {
		child := leaf{l.format, t.Fields[i].ID, append(l.path, t.Fields[i].Name)}
		if !isRequired(t, i) {
			child.maxDefinition++
		}
		child.descend(&t.Fields[i].Type, visit)
	}
}

func countLeaves(schema *typed.Type) (n int) {
	eachLeaf(schema, func(leaf) { n++ })
	return n
}

// countElements returns how many SchemaElements describe t.
func countElements(t *typed.Type) int {
	n := 1
	if repeatedName(t.Kind) != "" {
		n++
	}
	for i := range t.Fields {
		n += countElements(&t.Fields[i].Type)
	}
	return n
}

// encodeSchema writes the fields with which FileMetaData begins. AppendFile compares these bytes, so they must stay
// the same in every release.
func encodeSchema(e *thrift.Encoder, schema *typed.Type) {
	e.I32(1, 1) // version
	e.List(2, thrift.Struct, countElements(schema))
	encodeGroup(e, fieldRequired, "table", len(schema.Fields))
	encodeFields(e, schema)
}

func encodeGroup(e *thrift.Encoder, repetition int, name string, children int) {
	e.Struct(thrift.Item, func() { // SchemaElement
		e.I32(3, repetition)
		e.Binary(4, name)
		e.I32(5, children)
	})
}

func encodeFields(e *thrift.Encoder, t *typed.Type) {
	if name := repeatedName(t.Kind); name != "" {
		encodeGroup(e, fieldRepeated, name, len(t.Fields))
	}
	for i := range t.Fields {
		repetition := fieldOptional
		if isRequired(t, i) {
			repetition = fieldRequired
		}
		e.Struct(thrift.Item, func() { encodeElement(e, &t.Fields[i], repetition) })
		encodeFields(e, &t.Fields[i].Type)
	}
}

// encodeElement writes the fields of a SchemaElement.
func encodeElement(e *thrift.Encoder, f *typed.Field, repetition int) {
	t := &f.Type
	if !t.Kind.Nested() {
		p, width := physicalOf(t)
		if e.I32(1, int(p)); p == physicalFixed {
			e.I32(2, int(width))
		}
	}
	e.I32(3, repetition)
	e.Binary(4, f.Name)
	if t.Kind == typed.Struct {
		e.I32(5, len(t.Fields))
	} else if t.Kind.Nested() {
		e.I32(5, 1) // the repeated group
	}
	converted, logical := annotationsOf(t.Kind)
	if converted != noAnnotation {
		e.I32(6, converted)
	}
	if t.Kind == typed.Decimal {
		e.I32(7, t.Scale)
		e.I32(8, t.Precision)
	}
	e.I32(9, int(f.ID))
	if logical != noAnnotation {
		e.Struct(10, func() { e.Struct(logical, func() { encodeLogicalType(e, t) }) })
	}
}

const noAnnotation = -1

// annotationsOf returns the kind's value in the enum ConvertedType, and its member of the union LogicalType.
func annotationsOf(k typed.Kind) (converted, logical int) {
	switch k {
	case typed.String:
		return 0, 1
	case typed.Map:
		return 1, 2
	case typed.List:
		return 3, 3
	case typed.Decimal:
		return 5, 5
	case typed.Date:
		return 6, 6
	case typed.Timestamp, typed.TimestampTZ: // Parquet asks for the converted type in local timestamps too
		return 10, 8
	}
	return noAnnotation, noAnnotation
}

func encodeLogicalType(e *thrift.Encoder, t *typed.Type) {
	switch t.Kind {
	case typed.Decimal:
		e.I32(1, t.Scale)
		e.I32(2, t.Precision)
	case typed.Timestamp, typed.TimestampTZ:
		e.Bool(1, t.Kind == typed.TimestampTZ) // isAdjustedToUTC
		e.Choice(2, 2)                         // unit: MICROS
	}
}
