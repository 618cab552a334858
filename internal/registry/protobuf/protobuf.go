// Package protobuf is the Protobuf format of the schema registry: proto2, proto3 and editions, as .proto text or
// as a FileDescriptorProto in base64.
//
// Confluent's registry accepts much that protoc refuses, such as undeclared options and written-out map entries,
// and its canonical text keeps the author's spelling of names and options. So protocompile only parses. Both forms
// become one tree (model.go), which this package links, prints and compares, and by which it reads records.
//
// docs/use/schema-registry.md#formats has the JSON forms, the rules and the limits.
package protobuf

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"ottla/internal/registry/schema"
)

// parsed implements schema.Schema.
type parsed struct {
	*symbols
	root       *file
	text       string
	extraBytes int
	jsonNames  bool // see WithStandardJSON
}

// WithStandardJSON returns a codec that gives fields their JSON names, such as orderId for order_id.
func (s *parsed) WithStandardJSON() schema.Codec {
	standard := *s
	standard.jsonNames = true
	return &standard
}

// Parse parses a schema. The schema and each dependency may be in either form.
func Parse(source schema.Source) (schema.Schema, error) {
	l := linker{symbols: newSymbols(builtins), budget: parseBudget}
	for _, d := range source.Dependencies {
		f, err := l.load(d.Name, d.Text)
		if err != nil {
			return nil, fmt.Errorf("reference %q: %w", d.Name, err)
		}
		l.files[d.Name] = f
	}
	l.Strictness = source.Strictness()
	s, err := parseRoot(l, source.Text)
	if err != nil {
		return nil, err
	}
	// Other nodes see only the canonical text, so it has to parse, and it decides what the schema means.
	if s.text != source.Text {
		if s, err = parseRoot(l, s.text); err != nil {
			return nil, fmt.Errorf("in the canonical text of the schema: %w", err)
		}
	}
	return s, nil
}

// parseRoot leaves the caller's linker unchanged.
func parseRoot(l linker, text string) (*parsed, error) {
	l.symbols = l.clone()
	root, err := l.load("", text)
	if err != nil {
		return nil, err
	}
	s := &parsed{symbols: l.symbols, root: root, extraBytes: l.extraBytes}
	switch s.text = s.print(canonical); {
	case s.text == "":
		return nil, errors.New("the schema is empty")
	case len(s.text) > schema.MaxTextBytes:
		return nil, fmt.Errorf("%w: the schema's canonical text has more than %d bytes",
			schema.ErrLimit, schema.MaxTextBytes)
	}
	return s, nil
}

// ExtraSize estimates the bytes of memory that the length of the source does not predict: each full name
// repeats the package, and the canonical text may be far longer.
func (s *parsed) ExtraSize() int { return s.extraBytes + 2*len(s.text) }

func (s *parsed) Text() string       { return s.text }
func (s *parsed) Identity() string   { return s.print(identity) }
func (s *parsed) Normalized() string { return s.print(normalized) }

// CheckImports refuses a schema that uses a file without importing it, for the config validateFields.
func (s *parsed) CheckImports() error {
	if missing := s.missingImports(s.root); len(missing) > 0 {
		return fmt.Errorf("the schema uses %.200q without importing it", missing[0])
	}
	return nil
}

func (s *parsed) Fields() (names []string) {
	for _, m := range s.root.top.messages {
		for _, f := range m.numbered {
			names = append(names, f.name)
		}
	}
	return names
}

func (s *parsed) Formatted(format string) (string, error) {
	switch strings.ToLower(format) {
	case "ignore_extensions":
		return s.print(withoutExtensions), nil
	case "serialized":
		b, err := proto.Marshal(s.fileDescriptor(s.root))
		return base64.StdEncoding.EncodeToString(b), err
	}
	return s.text, nil
}
