package jsonschema

import (
	"slices"
	"strings"

	"ottla/internal/registry/typed"
)

// maxColumnNameBytes bounds the names that each use of a shared type repeats. Longer ones count as undeclared.
const maxColumnNameBytes = 1024

// column says how a JSON value becomes a typed.Value. docs/use/tables.md#columns has the mapping.
type column struct {
	typ     typed.Type
	expects jsonType // nullType for a column that takes any value as JSON text
	element *column  // of a list or a map

	// isBinaryFloat marks Kafka Connect's float32 and float64, whose digits only spell a binary number.
	isBinaryFloat bool

	properties []*column      // of a struct
	slots      map[string]int // the indexes of the properties
	open       bool           // the field _extra follows the properties
	loose      bool           // _extra also takes the properties that do not fit their columns

	followed bool // it belongs to a Follower
	grows    bool // a Follower may add properties to it, or widen it
}

// Typed returns the reader of records as rows. It checks only that each value fits its column.
func (p *parsed) Typed([]int) (typed.Reader, error) {
	outlines := &outliner{budget{limit: maxOutlineSteps}, map[*node]*outline{}}
	return typed.Expand(func(e *typed.Expansion) typed.Reader {
		return (&planner{Expansion: e, outliner: outlines}).column(p.root)
	})
}

// planner turns subschemas into columns.
type planner struct {
	*typed.Expansion
	*outliner
	path []*outline // being expanded
}

func (p *planner) column(n *node) *column {
	o := p.outline(n, 0)
	types := o.types
	if types == anyType {
		types = o.likely
	}
	switch types &^= onlyNull; types {
	case 1 << booleanType:
		return scalarColumn(booleanType, typed.Boolean)
	case 1 << integerType:
		return o.hint.refine(scalarColumn(numberType, typed.Long))
	case 1 << numberType, anyNumber:
		return o.hint.refine(scalarColumn(numberType, typed.Double))
	case 1 << stringType:
		return o.hint.refine(scalarColumn(stringType, typed.String))
	case 1 << arrayType, 1 << objectType:
		if !slices.ContainsFunc(p.path, func(outer *outline) bool { return slices.Equal(outer.origin, o.origin) }) {
			return o.hint.named(p.nested(o, types == 1<<arrayType))
		}
	}
	return textColumn()
}

func scalarColumn(expects jsonType, kind typed.Kind) *column {
	return &column{typ: typed.Type{Kind: kind}, expects: expects}
}

func textColumn() *column { return &column{typ: typed.JSONText(), expects: nullType} }

func (p *planner) nested(o *outline, isArray bool) *column {
	depth := len(p.path)
	p.path = append(p.path, o)
	defer func() { p.path = p.path[:depth] }()
	switch closed := p.outline(o.object.others, 0).types == 0; {
	case isArray:
		if p.Admit(depth, 1) {
			element := p.column(o.items)
			return &column{typ: typed.ListOf(element.typ), expects: arrayType, element: element}
		}
	case len(o.object.names) > 0 || closed:
		if p.Admit(depth, len(o.object.names)+1) {
			return p.structColumn(o.object, !closed || len(o.object.names) == 0) // Parquet has no empty struct
		}
	case o.object.others != nil && p.Admit(depth, 2):
		key, element := typed.Type{Kind: typed.String}, p.column(o.object.others)
		return &column{typ: typed.MapOf(key, element.typ), expects: objectType, element: element}
	}
	return textColumn()
}

func (p *planner) structColumn(o objectOutline, open bool) *column {
	c := &column{typ: typed.Type{Kind: typed.Struct}, expects: objectType, slots: map[string]int{}}
	c.open, c.loose = open || o.loose, o.loose
	for _, name := range o.names {
		if len(name) > maxColumnNameBytes {
			c.open = true
			continue
		}
		n := o.properties[name]
		property := p.column(n)
		c.slots[name], c.properties = len(c.properties), append(c.properties, property)
		field := propertyField(name, property.typ)
		field.Doc = shorten(n.source.textOf("description"))
		c.typ.Fields = append(c.typ.Fields, field)
	}
	if c.open {
		c.typ.Fields = append(c.typ.Fields, extraField())
	}
	return c
}

func propertyField(name string, t typed.Type) typed.Field {
	return typed.Field{Name: name, Type: t, Identities: []string{"name:" + name}}
}

const extraName = "_extra"

func extraField() typed.Field {
	return typed.Field{
		Name: extraName, Type: typed.JSONText(), Doc: "The undeclared properties, as a JSON object",
		Identities: []string{"json:_extra"},
	}
}

// hint is an annotation that narrows a scalar: a format, or a type of Kafka Connect.
type hint struct {
	name, precision, scale string
	unit                   typed.Unit
	debezium               *typed.ConnectType // one of its logical types
}

func hintOf(source *value) hint {
	switch name, logical := strings.CutPrefix(source.textOf("title"), "org.apache.kafka.connect.data."); {
	case logical && name != "Time":
		parameters := source.get("connect.parameters")
		return hint{
			name: name, precision: parameters.textOf("connect.decimal.precision"), scale: parameters.textOf("scale"),
		}
	case source.textOf("format") == "date", source.textOf("format") == "date-time":
		return hint{name: source.textOf("format")}
	}
	title := source.textOf("title")
	h := hint{name: source.textOf("connect.type"), unit: typed.ConnectUnit(title)}
	if strings.HasPrefix(title, "io.debezium.") {
		h.debezium = &typed.ConnectType{Name: title, Default: source.textOf("default")}
	}
	return h
}

func (h hint) named(c *column) *column {
	if h.debezium != nil && c.expects != nullType {
		c.typ.Connect = h.debezium
	}
	return c
}

func (h hint) refine(c *column) *column {
	c.typ.Unit = h.unit
	switch c.typ.Kind.String() + " " + h.name {
	case "string date", "long Date":
		c.typ.Kind = typed.Date
	case "string date-time", "long Timestamp":
		c.typ.Kind = typed.TimestampTZ
	case "string bytes":
		c.typ.Kind = typed.Binary
	case "long int8", "long int16", "long int32":
		c.typ.Kind = typed.Int
	case "double float32":
		c.typ.Kind, c.isBinaryFloat = typed.Float, true
	case "double float64":
		c.isBinaryFloat = true
	case "double Decimal":
		var ok bool
		if c.typ, ok = typed.ParseDecimal(h.precision, h.scale); !ok {
			c = textColumn()
			c.typ.Connect = &typed.ConnectType{
				Name: "org.apache.kafka.connect.data.Decimal", Precision: h.precision, Scale: h.scale,
			}
		}
	}
	return h.named(c)
}
