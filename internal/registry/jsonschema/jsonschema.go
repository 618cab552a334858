// Package jsonschema is the registry's JSON format: it parses JSON Schemas, compares them and validates records.
// It opens no file or URL. docs/use/schema-registry.md#formats has the rules and the limits.
//
// The tests compare the validator with github.com/santhosh-tekuri/jsonschema. The broker does not link that
// library, which takes 2 MB of memory at start-up and cannot bound its work.
package jsonschema

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"ottla/internal/registry/schema"
)

type parsed struct {
	text       string
	root       *node
	extraBytes int
}

// Parse parses a JSON Schema with its references.
func Parse(source schema.Source) (schema.Schema, error) {
	document, err := readSchema(source.Text)
	if err != nil {
		return nil, err
	}
	text := string(appendValue(nil, document, asWritten))
	if text != source.Text {
		// Numbers can grow in the canonical text, which must be within the limits too.
		if document, err = readSchema(text); err != nil {
			return nil, fmt.Errorf("in the canonical text: %w", err)
		}
	}
	p, err := compile(document, source)
	if err != nil {
		return nil, err
	}
	p.text = text
	return p, nil
}

// ExtraSize estimates the bytes of memory that the length of the text does not predict: a pattern as short as
// .{1,999} takes 80 kB.
func (p *parsed) ExtraSize() int { return p.extraBytes }

func (p *parsed) Text() string                     { return p.text }
func (p *parsed) Identity() string                 { return p.text }
func (p *parsed) Normalized() string               { return string(appendValue(nil, p.root.source, byUTF16)) }
func (p *parsed) Formatted(string) (string, error) { return p.text, nil }

func (p *parsed) Fields() (names []string) {
	for _, property := range p.root.source.get("properties").all {
		names = append(names, property.name)
	}
	return names
}

func (p *parsed) Message(name string) ([]int, error) {
	if name != "" {
		return nil, fmt.Errorf("a JSON schema has no message %.100q: only Protobuf has messages", name)
	}
	return nil, nil
}

func (p *parsed) Validate(payload []byte, _ []int) error {
	if err := checkSize(payload); err != nil {
		return err
	}
	return validate(p.root, payload)
}

func checkSize(payload []byte) error {
	if len(payload) > schema.MaxDecodedBytes {
		return fmt.Errorf("%w: the record has more than %d bytes", schema.ErrLimit, schema.MaxDecodedBytes)
	}
	return nil
}

// Decode also returns a record that needs an unsupported pattern, so that people can read what is stored.
func (p *parsed) Decode(payload []byte, _ []int) ([]byte, error) {
	if err := p.Validate(payload, nil); err != nil && !errors.Is(err, errUnsupportedPattern) {
		return nil, err
	}
	return compact(payload)
}

// Encode keeps every property. The schema decides whether it allows those that it does not name.
func (p *parsed) Encode(document []byte, _ []int) ([]byte, error) {
	if err := p.Validate(document, nil); err != nil {
		return nil, err
	}
	return compact(document)
}

func compact(document []byte) ([]byte, error) {
	var b bytes.Buffer
	err := json.Compact(&b, document)
	return b.Bytes(), err
}

func (*parsed) CheckImports() error              { return nil }
func (*parsed) OmitsIndexes([]byte) bool         { return true }
func (p *parsed) WithStandardJSON() schema.Codec { return p }
