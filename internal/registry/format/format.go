// Package format parses a schema of any type, with its references.
package format

import (
	"fmt"
	"unicode/utf8"

	"ottla/internal/registry/avro"
	"ottla/internal/registry/jsonschema"
	"ottla/internal/registry/protobuf"
	"ottla/internal/registry/schema"
)

var parsers = map[schema.Type]func(schema.Source) (schema.Schema, error){
	schema.JSON:     jsonschema.Parse,
	schema.Avro:     avro.Parse,
	schema.Protobuf: protobuf.Parse,
}

// Parse parses a schema. Its error names the place of the mistake.
func Parse(source schema.Source) (schema.Schema, error) {
	parse := parsers[source.Type]
	switch {
	case parse == nil:
		return nil, fmt.Errorf("the schema type %.40q is none of AVRO, PROTOBUF and JSON", source.Type)
	case len(source.Text) > schema.MaxTextBytes:
		return nil, fmt.Errorf("%w: the schema has %d bytes, and may have %d",
			schema.ErrLimit, len(source.Text), schema.MaxTextBytes)
	case !utf8.ValidString(source.Text):
		return nil, fmt.Errorf("the %s schema is not UTF-8", source.Type)
	}
	return parse(source)
}

// Size estimates the bytes of memory that the result of Parse takes, for the bounds of caches. parsed is nil
// if Parse has failed.
func Size(source schema.Source, parsed schema.Codec) int {
	n := len(source.Text)
	for _, d := range source.Dependencies {
		n += len(d.Text)
	}
	size := 4096 + 40*n
	if parsed != nil {
		size += parsed.ExtraSize()
	}
	return size
}
