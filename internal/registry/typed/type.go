// Package typed describes records as the rows of a table. The formats of the schema registry produce its types and
// values, and Iceberg tables store them. Its kinds are those of Iceberg's that every common reader supports.
package typed

// Kind is the kind of a Type. Each constant's comment says what a Value of it holds.
type Kind uint8

// The kinds.
const (
	Boolean     Kind = iota + 1 // Int: 0 or 1
	Int                         // Int, which fits into 32 bits
	Long                        // Int
	Float                       // Float(), which fits into 32 bits
	Double                      // Float()
	Decimal                     // Bytes: the unscaled number in big-endian two's complement, within Precision
	Date                        // Int: days since 1970
	Timestamp                   // Int: microseconds since 1970, without a time zone
	TimestampTZ                 // Int: microseconds since 1970 in UTC
	String                      // Bytes: valid UTF-8
	Binary                      // Bytes
	Struct                      // Items: one for each field
	List                        // Items: the elements
	Map                         // Items: keys and values in turn; keys are distinct and never null
)

var kindNames = [...]string{"", "boolean", "int", "long", "float", "double", "decimal", "date", "timestamp",
	"timestamptz", "string", "binary", "struct", "list", "map"}

// String returns Iceberg's name of the kind.
func (k Kind) String() string { return kindNames[k] }

// Nested reports whether a type of the kind has fields.
func (k Kind) Nested() bool { return k >= Struct }

// Type is a finite tree. It never changes once it is shared.
type Type struct {
	Kind      Kind         `json:"kind"`
	Precision int          `json:"precision,omitempty"` // of a decimal: at most 38 digits
	Scale     int          `json:"scale,omitempty"`
	Unit      Unit         `json:"-"` // only in the type of a Reader
	Connect   *ConnectType `json:"-"` // likewise; nil for most
	// Fields has at least one field for a struct, "element" for a list, and "key" and "value" for a map.
	Fields []Field `json:"fields,omitempty"`
}

// ListOf returns the type of a list.
func ListOf(element Type) Type {
	return Type{Kind: List, Fields: []Field{{Name: "element", Type: element}}}
}

// MapOf returns the type of a map.
func MapOf(key, value Type) Type {
	return Type{Kind: Map, Fields: []Field{{Name: "key", Type: key}, {Name: "value", Type: value}}}
}

// Field is a part of a nested type.
type Field struct {
	Name string `json:"name"`
	Type Type   `json:"type"`
	Doc  string `json:"doc,omitempty"`
	// Identities tell which fields of a struct are the same in two versions of a schema: those that share one. The
	// first counts most. A format gives a name, its aliases or a field number; a table remembers them.
	Identities []string `json:"identities,omitempty"`
	// Wire says how Protobuf encodes the field, such as "sint = 2". Only the type of a Reader has it.
	Wire string `json:"-"`

	// Only the schema of a table has these two.
	ID       int32 `json:"id,omitempty"`
	Required bool  `json:"required,omitempty"`
}

// Reader decodes the payloads of one schema. Goroutines may share it.
type Reader interface {
	Type() Type
	// Read returns a value of Type, which refers to payload and arena. Its error names the field.
	Read(payload []byte, arena *Arena) (Value, error)
}

// OtherMessageError is the error of Read for a Protobuf payload whose serializer counts nested messages in another
// way. The Reader for the indexes in Message can read it.
type OtherMessageError struct{ Message []int }

func (*OtherMessageError) Error() string { return "the record's message indexes are ambiguous" }
