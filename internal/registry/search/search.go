// Package search finds records by their fields, in the syntax of package filter. The names are
//
//	key, value                    the whole text; a JSON string counts without its quotes
//	key.id, value.items.0.sku     a field of a decoded or plain JSON document; a number indexes an array
//	headers.NAME                  the last header of that name
//	partition, offset, timestamp  numbers; a timestamp is in Unix milliseconds, or a time in quotes
//
// A field that is missing or null is NULL. An object or an array compares as its JSON text, with escapes decoded.
// Times, durations and UUIDs compare by their meaning.
package search

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/jsonbytes"
	"ottla/internal/base/phrase"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/serde"
	"ottla/protocol/filter"
)

// Query is a parsed search. It never changes, so goroutines may share it.
type Query struct {
	filter *filter.Filter
	fields []field // by the filter's slots
	now    time.Time
}

// field is a name, split at its first dot.
type field struct{ part, path string }

// Parse compiles a search. Its error is a *filter.Error.
func Parse(source string) (*Query, error) { return ParseAt(source, time.Now()) }

// ParseAt is Parse with the time from which an age such as '1h ago' counts.
func ParseAt(source string, now time.Time) (*Query, error) {
	q := &Query{now: now}
	var err error
	if q.filter, err = filter.ParseFields(source, q.declare); err != nil {
		return nil, err
	}
	return q, nil
}

func (q *Query) declare(name string) (filter.Field, error) {
	part, path, nested := strings.Cut(name, ".")
	q.fields = append(q.fields, field{part, path})
	switch {
	case name == "partition", name == "offset":
		return filter.Field{Number: parseInteger}, nil
	case name == "timestamp":
		return filter.Field{Number: q.parseTime, ConvertsNumbers: true}, nil
	case part == "headers" && path != "":
	case part != "key" && part != "value":
		return filter.Field{}, fmt.Errorf("a record has no %q; use value, value.FIELD, key, key.FIELD, "+
			"headers.NAME, partition, offset or timestamp", name)
	case nested && slices.Contains(strings.Split(path, "."), ""):
		return filter.Field{}, fmt.Errorf("%q lacks a field's name after a dot", name)
	case strings.Count(name, ".") > schema.MaxDepth:
		return filter.Field{}, fmt.Errorf("the field is nested more than %d levels deep", schema.MaxDepth)
	}
	return filter.Field{OrderOf: q.orderOf}, nil
}

func parseInteger(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is not a whole number", text)
	}
	return n, nil
}

// parseTime returns Unix milliseconds. A time without a zone is in UTC.
func (q *Query) parseTime(text string) (int64, error) {
	t, err := phrase.ParseTimeInUTC(text, q.now)
	if err != nil {
		return 0, fmt.Errorf("invalid timestamp %q: %w", text, err)
	}
	return t.UnixMilli(), nil
}

// ReadsKey reports whether Match looks at the key, which otherwise need not be decoded.
func (q *Query) ReadsKey() bool { return q.reads("key") }

// ReadsValue is ReadsKey for the value.
func (q *Query) ReadsValue() bool { return q.reads("value") }

func (q *Query) reads(part string) bool {
	return slices.ContainsFunc(q.fields, func(f field) bool { return f.part == part })
}

// Match reports whether the search finds a record. key and value are their decoded forms, as JSON or
// text. For nil, the record's own bytes count.
func (q *Query) Match(r *kgo.Record, key, value []byte) bool {
	return q.filter.Match(q.values(r, key, value))
}

// MayMatch reports whether the search could find a record, were its key or its value decoded. Those that have
// failed to decode are named by badKey and badValue.
func (q *Query) MayMatch(r *kgo.Record, key, value []byte, badKey, badValue bool) bool {
	unreadable := make([]bool, len(q.fields))
	for i, f := range q.fields {
		unreadable[i] = (f.part == "key" && badKey) || (f.part == "value" && badValue)
	}
	return q.filter.MayMatch(q.values(r, key, value), unreadable)
}

func (q *Query) values(r *kgo.Record, key, value []byte) [][]byte {
	var keyDocument, valueDocument document
	if q.ReadsKey() {
		keyDocument = newDocument(key, r.Key)
	}
	if q.ReadsValue() {
		valueDocument = newDocument(value, r.Value)
	}
	values := make([][]byte, len(q.fields))
	for i, f := range q.fields {
		switch f.part {
		case "key":
			values[i] = keyDocument.field(f.path)
		case "value":
			values[i] = valueDocument.field(f.path)
		case "headers":
			values[i] = serde.LastHeader(r, f.path)
		case "partition":
			values[i] = strconv.AppendInt(nil, int64(r.Partition), 10)
		case "offset":
			values[i] = strconv.AppendInt(nil, r.Offset, 10)
		case "timestamp":
			values[i] = strconv.AppendInt(nil, r.Timestamp.UnixMilli(), 10)
		}
	}
	return values
}

// document is a key or a value.
type document struct {
	text    []byte
	json    []byte // text without the space around it; nil unless it is valid JSON
	decoded bool
}

func newDocument(decoded, raw []byte) document {
	d := document{text: raw}
	if decoded != nil {
		d = document{text: decoded, decoded: true}
	}
	if text := bytes.Trim(bytes.TrimPrefix(d.text, []byte("\ufeff")), space); jsonbytes.Valid(text) {
		d.json = text
	}
	return d
}

// field returns the text to compare, or nil for NULL.
func (d document) field(path string) []byte {
	switch {
	case d.json == nil && path != "":
		return nil
	case path != "":
		return textOf(find(d.json, path))
	case d.json != nil && (d.decoded || d.json[0] == '"'):
		return textOf(d.json)
	case d.json != nil:
		return unescape(d.text)
	}
	return d.text // a plain key such as 12e4 or null is text
}
