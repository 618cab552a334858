// Package avro parses Avro schemas, checks their compatibility, and converts their records to and
// from JSON. Texts and verdicts are those of Apache Avro for Java, which Confluent's registry uses.
//
// # Schemas
//
// A schema may contain comments, use a name before its definition, and repeat a definition. A new
// schema (Source.Strict) must also have ASCII names and namespaces, and defaults that fit their types.
// Unlike Confluent's, normalization keeps an empty namespace and a default that does not fit.
//
// # Records as JSON
//
//	union              the value alone, or {"long":1} if Encode would choose another branch for that
//	bytes, fixed       a string with one character from U+0000 to U+00FF for each byte
//	float, double      a number, "NaN", "Infinity" or "-Infinity"
//	date, time         "2024-02-29", "13:05:00.250"
//	timestamp          "2024-02-29T13:05:00.250Z", and without the Z if it is local
//	decimal            12.50, and Encode also takes "12.50"
//	uuid               "123e4567-e89b-12d3-a456-426614174000"
//	duration           {"months":1,"days":2,"milliseconds":3}
//
// A date or time that has no such form is its number, and a decimal that exceeds its precision is its
// bytes as "0x7fff". Encode takes these forms for any value. It fills in defaults, and gives a plain
// union value to the first branch that fits. The payload of the schema "bytes" has no length in front,
// because Confluent's serializers write none.
//
// # Limits
//
// Records, arrays and maps nest at most schema.MaxDepth deep. A name, a namespace or a number has at
// most 1,000 bytes. A payload holds at most 1,024 values and 16 more for each of its bytes, which bounds
// values of no width, such as nulls. Encode takes at most 2,097,152 JSON values. Encoding, checking the
// defaults and checking compatibility each stop after a fixed number of steps.
package avro

import (
	"fmt"

	"ottla/internal/registry/schema"
)

type parsed struct {
	root       *node
	referenced []name // the top-level types of the dependencies, which the text only names
	text       string
}

// Parse parses an Avro schema.
func Parse(source schema.Source) (schema.Schema, error) {
	s := &parsed{}
	named := map[name]*node{}
	for _, dependency := range source.Dependencies {
		root, err := parseText(dependency.Text, named, false)
		if err != nil {
			return nil, fmt.Errorf("reference %.100q: %w", dependency.Name, err)
		}
		if root.isNamed() {
			s.referenced = append(s.referenced, root.name)
		}
	}
	var err error
	if s.root, err = parseText(source.Text, named, source.Strict); err != nil {
		return nil, err
	}
	p := newPrinter(canonical, s.referenced)
	s.text = p.print(s.root)
	if p.tooDeep {
		return nil, errTooDeep
	}
	if len(s.text) > schema.MaxTextBytes {
		return nil, limitError("the canonical text is larger than 1 MiB")
	}
	return s, nil
}

func (s *parsed) Text() string { return s.text }

func (s *parsed) Identity() string { return s.text }

func (s *parsed) Normalized() string { return newPrinter(normalized, s.referenced).print(s.root) }

func (s *parsed) Formatted(format string) (string, error) {
	if format != "resolved" || len(s.referenced) == 0 {
		return s.text, nil
	}
	p := newPrinter(canonical, nil)
	text := p.print(s.root)
	if p.tooDeep {
		return "", errTooDeep
	}
	return text, nil
}

func (s *parsed) Fields() (names []string) {
	if s.root.isNamed() {
		for _, f := range s.root.fields {
			names = append(names, f.name)
		}
	}
	return names
}

func (s *parsed) Message(name string) ([]int, error) {
	if name != "" {
		return nil, fmt.Errorf("cannot choose the message %.100q: only Protobuf schemas have messages", name)
	}
	return nil, nil
}
