// Package avro parses Avro schemas, checks their compatibility, and converts their records to and
// from JSON. Texts and verdicts are those of Apache Avro for Java, which Confluent's registry uses.
//
// docs/use/schema-registry.md#formats has the JSON forms, the rules and the limits.
package avro

import (
	"fmt"

	"ottla/internal/registry/schema"
)

type parsed struct {
	root       *node
	referenced []name // the top-level types of the dependencies, which the text only names
	text       string
	typeNames  []string
	standard   bool // see WithStandardJSON
}

// Parse parses an Avro schema.
func Parse(source schema.Source) (schema.Schema, error) {
	s := &parsed{}
	named := map[name]*node{}
	for _, dependency := range source.Dependencies {
		root, err := parseText(dependency.Text, named, schema.Strictness{})
		if err != nil {
			return nil, fmt.Errorf("reference %.100q: %w", dependency.Name, err)
		}
		if root.isNamed() {
			s.referenced = append(s.referenced, root.name)
		}
	}
	var err error
	if s.root, err = parseText(source.Text, named, source.Strictness()); err != nil {
		return nil, err
	}
	p := newPrinter(canonical, s.referenced)
	s.text, s.typeNames = p.print(s.root), typeNames(s.root)
	if p.tooDeep {
		return nil, errTooDeep
	}
	if len(s.text) > schema.MaxTextBytes {
		return nil, limitError("the canonical text is larger than 1 MiB")
	}
	return s, nil
}

// WithStandardJSON returns a codec for the JSON encoding of Avro's specification, which wraps the value of a union and
// knows no logical types.
func (s *parsed) WithStandardJSON() schema.Codec {
	standard := *s
	standard.standard = true
	return &standard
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

func (*parsed) CheckImports() error      { return nil }
func (*parsed) OmitsIndexes([]byte) bool { return true }
func (*parsed) ExtraSize() int           { return 0 }
