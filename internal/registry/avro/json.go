package avro

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
)

// shape is the type of a JSON value.
type shape uint8

const (
	jsonNull shape = iota
	jsonBoolean
	jsonNumber
	jsonString
	jsonArray
	jsonObject
	shapes
)

// shapeOf returns the shape of the JSON value that begins with the byte first.
func shapeOf(first byte) shape {
	switch first {
	case 'n':
		return jsonNull
	case 't', 'f':
		return jsonBoolean
	case '"':
		return jsonString
	case '[':
		return jsonArray
	case '{':
		return jsonObject
	}
	return jsonNumber
}

// value is a JSON value that keeps what encoding/json drops: its place and the order of its members.
type value struct {
	shape  shape
	offset int32
	key    string   // of a member of an object
	text   string   // a string's content, or the spelling of another scalar
	items  []*value // of an array or an object
}

// member returns the member with a key, or nil.
func (v *value) member(key string) *value {
	for _, m := range v.items {
		if m.key == key {
			return m
		}
	}
	return nil
}

// stringMember returns the member with a key if it is a string, or nil.
func (v *value) stringMember(key string) *value {
	if m := v.member(key); m.is(jsonString) {
		return m
	}
	return nil
}

func (v *value) is(s shape) bool { return v != nil && v.shape == s }

// isInteger reports whether v is a number without a fraction or an exponent.
func (v *value) isInteger() bool {
	return v.is(jsonNumber) && strings.TrimLeft(v.text, "-0123456789") == ""
}

// integer returns v if it is an integer that fits into a number of bits.
func (v *value) integer(bits int) (int64, bool) {
	if !v.isInteger() {
		return 0, false
	}
	i, err := strconv.ParseInt(v.text, 10, bits)
	return i, err == nil
}

// String describes v for an error.
func (v *value) String() string {
	switch v.shape {
	case jsonArray:
		return "an array"
	case jsonObject:
		return "an object"
	case jsonString:
		return fmt.Sprintf("%.60q", v.text)
	}
	return fmt.Sprintf("%.60s", v.text)
}

type scanner struct {
	text     string
	isSchema bool // allows comments, and lets a repeated key replace the earlier value
	offset   int
	values   int
}

func (s *scanner) document() (*value, error) {
	v, err := s.value(0)
	if err != nil {
		return nil, err
	}
	if s.skipSpace(); s.offset < len(s.text) {
		return nil, s.expected("the end of the text")
	}
	return v, nil
}

func (s *scanner) expected(what string) error {
	if s.offset == len(s.text) {
		return errorAt(s.text, s.offset, "invalid JSON: expected %s, but the text ends", what)
	}
	return errorAt(s.text, s.offset, "invalid JSON: expected %s, found %.20q", what, s.text[s.offset:])
}

func (s *scanner) skipSpace() {
	for {
		rest := strings.TrimLeft(s.text[s.offset:], " \t\r\n")
		s.offset = len(s.text) - len(rest)
		switch {
		case s.isSchema && strings.HasPrefix(rest, "//"):
			comment, _, _ := strings.Cut(rest, "\n")
			s.offset += len(comment)
		case s.isSchema && strings.HasPrefix(rest, "/*") && strings.Contains(rest[2:], "*/"):
			s.offset += strings.Index(rest[2:], "*/") + len("/**/")
		default:
			return
		}
	}
}

// accept consumes c if it comes next.
func (s *scanner) accept(c byte) bool {
	if s.skipSpace(); s.offset == len(s.text) || s.text[s.offset] != c {
		return false
	}
	s.offset++
	return true
}

func (s *scanner) value(depth int) (v *value, err error) {
	s.skipSpace()
	switch s.values++; {
	case s.offset == len(s.text):
		return nil, s.expected("a value")
	case depth > maxJSONDepth:
		return nil, errorAt(s.text, s.offset, "%w", errTooDeep)
	case s.values > maxJSONValues:
		return nil, limitError(fmt.Sprintf("the JSON has more than %d values", maxJSONValues))
	}
	v = &value{shape: shapeOf(s.text[s.offset]), offset: int32(s.offset)}
	switch v.shape {
	case jsonString:
		v.text, err = s.quoted()
	case jsonArray:
		v.items, err = s.list(']', s.value, depth)
	case jsonObject:
		if v.items, err = s.list('}', s.member, depth); s.isSchema {
			v.items = mergeRepeatedKeys(v.items)
		}
	default:
		v.text, err = s.literal()
	}
	return v, err
}

func (s *scanner) list(end byte, item func(depth int) (*value, error), depth int) ([]*value, error) {
	var items []*value
	for s.offset++; !s.accept(end); {
		if len(items) > 0 && !s.accept(',') {
			return nil, s.expected(fmt.Sprintf("',' or %q", end))
		}
		v, err := item(depth + 1)
		if err != nil {
			return nil, err
		}
		items = append(items, v)
	}
	return items, nil
}

func (s *scanner) member(depth int) (*value, error) {
	key, err := s.quoted()
	if err != nil {
		return nil, err
	}
	if !s.accept(':') {
		return nil, s.expected("':'")
	}
	v, err := s.value(depth)
	if err != nil {
		return nil, err
	}
	v.key = key
	return v, nil
}

func (s *scanner) quoted() (string, error) {
	if !s.accept('"') {
		return "", s.expected("a string")
	}
	start, plain := s.offset-1, true
	for ; s.offset < len(s.text) && s.text[s.offset] != '"'; s.offset++ {
		c := s.text[s.offset]
		plain = plain && c >= ' ' && c != '\\'
		if c == '\\' {
			s.offset++
		}
	}
	if s.offset++; s.offset > len(s.text) {
		return "", errorAt(s.text, start, "invalid JSON: the string has no closing quote")
	}
	if plain {
		return s.text[start+1 : s.offset-1], nil
	}
	var content string
	if err := json.Unmarshal([]byte(s.text[start:s.offset]), &content); err != nil {
		return "", errorAt(s.text, start, "invalid JSON: %w", err)
	}
	return content, nil
}

// literal reads a number, true, false or null.
func (s *scanner) literal() (string, error) {
	word := s.text[s.offset:]
	if end := strings.IndexAny(word, ",]}/ \t\r\n"); end >= 0 {
		word = word[:end]
	}
	if !json.Valid([]byte(word)) {
		return "", s.expected("a value")
	}
	if len(word) > maxDigits {
		return "", errorAt(s.text, s.offset, "%w", limitError("the number has more than 1000 digits"))
	}
	s.offset += len(word)
	return word, nil
}

// mergeRepeatedKeys gives each key its first position and its last value.
func mergeRepeatedKeys(members []*value) []*value {
	positions := map[string]int{}
	merged := members[:0]
	for _, m := range members {
		if i, ok := positions[m.key]; ok {
			merged[i] = m
			continue
		}
		positions[m.key] = len(merged)
		merged = append(merged, m)
	}
	return merged
}
