package search

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/serde"
)

// Bounds of the names that Fields.Names suggests.
const maxNameDepth, maxNameBytes = 4, 100

// Fields reads single fields of a record by the names that a search has for them.
type Fields struct {
	record     *kgo.Record
	key, value document
}

// FieldsOf takes its arguments as Query.Match does.
func FieldsOf(r *kgo.Record, key, value []byte) Fields {
	return Fields{r, newDocument(key, r.Key), newDocument(value, r.Value)}
}

// IsField reports whether name has the form key.PATH, value.PATH or headers.NAME.
func IsField(name string) bool {
	part, path, _ := strings.Cut(name, ".")
	known := part == "key" || part == "value" || part == "headers"
	return known && path != "" && strings.Count(name, ".") <= schema.MaxDepth
}

// Get returns a string without its quotes, a header's bytes, or nil for a field that is missing or null.
// It returns any other field as JSON, exactly as it is written. IsField(name) must hold.
func (f Fields) Get(name string) (content []byte, isJSON bool) {
	part, path, _ := strings.Cut(name, ".")
	switch {
	case part == "headers":
		return serde.LastHeader(f.record, path), false
	case part == "key" && f.key.json != nil:
		content = find(f.key.json, path)
	case part == "value" && f.value.json != nil:
		content = find(f.value.json, path)
	}
	if content == nil || content[0] == 'n' || content[0] == '"' {
		return textOf(content), false
	}
	return content, true
}

// Names appends the record's fields that names lacks, until it has limit. An array counts as one field.
func (f Fields) Names(names []string, limit int) []string {
	var add func(name string, value []byte, depth int)
	add = func(name string, value []byte, depth int) {
		switch {
		case len(names) >= limit || len(name) > maxNameBytes:
		case len(value) > 0 && value[0] == '{' && depth < maxNameDepth:
			for child, member := range members(value) {
				add(name+"."+string(child), member, depth+1)
			}
		case IsField(name) && !slices.Contains(names, name):
			names = append(names, name)
		}
	}
	add("key", f.key.json, 0)
	add("value", f.value.json, 0)
	for _, h := range f.record.Headers {
		add("headers."+h.Key, nil, 0)
	}
	return names
}
