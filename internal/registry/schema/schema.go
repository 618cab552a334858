// Package schema is the contract between the schema registry and the packages of its formats.
package schema

import (
	"errors"

	"ottla/internal/registry/typed"
)

// Type names a format, as the field schemaType of the REST API does.
type Type string

// The formats.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// Limits that hold for every format.
const (
	MaxTextBytes      = 1 << 20 // of one schema
	MaxTotalBytes     = 4 << 20 // of a schema with all that it refers to
	MaxReferences     = 1000    // direct and indirect, of one schema
	MaxReferenceDepth = 64
	MaxDepth          = 100      // of the nesting in a schema, and in a record
	MaxDecodedBytes   = 16 << 20 // of a record as JSON
	MaxDifferences    = 100      // that one compatibility check reports
)

// ErrLimit is wrapped by the error for a schema, a record or a check that exceeds a limit.
var ErrLimit = errors.New("limit exceeded")

// Source is the text of a schema with all that it needs. Nothing else is ever fetched.
type Source struct {
	Type Type
	Text string
	// Dependencies are the direct and indirect references. Each name occurs once, after those that it needs.
	Dependencies []Dependency
	// Strict adds the checks that only a new schema must pass. A stored or imported one is parsed without.
	Strict bool
	// Tolerate is asked about each flaw that only Strict refuses, and lets it pass by returning true. The words
	// identify the flaw, and are the same in every version of a schema that keeps it. It may be nil.
	Tolerate func(flaw ...string) bool
}

// Strictness is how a parser treats the flaws that only a new schema must not have. The zero value refuses none.
type Strictness struct {
	Strict   bool
	tolerate func(flaw ...string) bool
}

// Strictness returns the rules for the schema's own text.
func (s Source) Strictness() Strictness { return Strictness{s.Strict, s.Tolerate} }

// Refuses reports whether a flaw that the parser has found makes the schema invalid.
func (s Strictness) Refuses(flaw ...string) bool {
	return s.Strict && (s.tolerate == nil || !s.tolerate(flaw...))
}

// Dependency is a referenced schema.
type Dependency struct {
	Name string // an Avro type's full name, a Protobuf import path, or the target of a $ref
	Text string
}

// Schema is a parsed schema. It never changes, so goroutines may share it. The work of each method is
// bounded by a count of steps, so that all nodes reach the same verdict.
//
// A payload is a key or value without its ID. For Protobuf, message holds the message indexes, and nil
// means the first message. The other formats ignore it.
type Schema interface {
	// Text is the canonical text, which the registry stores and returns. Parsing it gives the same Text.
	Text() string
	// Identity is equal for two schemas that get the same id if they have the same references. The registry
	// stores its hash, so it must stay the same in later releases.
	Identity() string
	// Normalized is the text for normalize=true.
	Normalized() string
	// Formatted is the text for the parameter format, such as "serialized" or "resolved". It is Text for a
	// format that the type does not have.
	Formatted(format string) (string, error)
	// Fields names the top-level fields, for the config validateFields.
	Fields() []string
	// CanRead lists why this schema is not backward compatible with writer, which has the same Type.
	CanRead(writer Schema) ([]Difference, error)
	// CanReadLeniently is CanRead for the lenient compatibilityPolicy, which only JSON Schema has.
	CanReadLeniently(writer Schema) ([]Difference, error)
	// CheckImports is for the config validateFields. Only Protobuf has imports.
	CheckImports() error
	Codec
}

// Codec reads and writes the payloads of one schema. Its errors name the field.
type Codec interface {
	// Validate checks that the whole payload decodes. It keeps nothing of it.
	Validate(payload []byte, message []int) error
	// Decode returns the payload as compact JSON that Encode accepts.
	Decode(payload []byte, message []int) ([]byte, error)
	// Encode returns the payload for a JSON document.
	Encode(document []byte, message []int) ([]byte, error)
	// Message returns the indexes of a Protobuf message by its name, or of the first one for "". The other
	// formats return nil for "", and an error for a name.
	Message(name string) ([]int, error)
	// TypeName tells a valid payload from those of the schema's other types: it names the Avro record, the
	// Protobuf message, or the branch of a top-level union. It is empty for a JSON Schema without a title.
	TypeName(payload []byte, message []int) string
	// Typed returns a reader of the payloads as the values of a table.
	Typed(message []int) (typed.Reader, error)
	// OmitsIndexes reports whether the bytes after a schema id are a payload without message indexes. That is always so
	// unless the format is Protobuf.
	OmitsIndexes(afterID []byte) bool
	// WithStandardJSON returns a codec for the JSON encoding of the format's own specification.
	WithStandardJSON() Codec
	// ExtraSize estimates the bytes of memory that the length of the text does not predict.
	ExtraSize() int
}

// Difference is one reason why a reader's schema cannot read what a writer's schema allows.
type Difference struct {
	Kind   string // as Confluent's registry names it, such as READER_FIELD_MISSING_DEFAULT_VALUE
	Path   string // where in the schema
	Field  string // the names of the fields that lead there, with dots between them; may be empty
	Detail string // a sentence, which calls the two "the reader's schema" and "the writer's schema"
}
