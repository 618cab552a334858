package rest

// A JSON key is stored as Confluent's proxy stores it, which parses it with Jackson and writes it again. So equal keys
// have equal bytes and one partition, however their senders spell them.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"ottla/controller/record"
	"ottla/internal/registry/schema"
)

const (
	// maxKeyDepth bounds the copying, which happens once for each enclosing object.
	maxKeyDepth = 100
	// memberBytes is the memory for a member of an object while its key is respelled.
	memberBytes = 128
	// These are the characters that have a short escape, and the letters that follow the backslash.
	escapedCharacters, escapeLetters = "\"\\\b\f\n\r\t", `"\bfnrt`
)

// respells waits for the feature level, so that a key moves to its new partition once, and on all nodes together.
func (r *request) respells(p part) bool {
	isJSONKey := p.name == "key" && (p.format == jsonFormat || schemaTypes[p.format] == schema.JSON)
	return isJSONKey && r.s.Image().MetadataLevel() >= record.LevelOfRESTKeys
}

func (r *request) respellKey(data json.RawMessage) ([]byte, error) {
	working := 3*len(data) + memberBytes*bytes.Count(data, []byte(":"))
	if err := r.charge(working); err != nil {
		return nil, err
	}
	key, err := respell(data)
	r.memory.Refund(working)
	if err != nil {
		return nil, err
	}
	return key, r.charge(max(len(key)-len(data), 0))
}

func respell(data json.RawMessage) ([]byte, error) {
	var compact bytes.Buffer
	if err := json.Compact(&compact, data); err != nil {
		return nil, err
	}
	s := speller{rest: compact.Bytes()}
	out := s.appendValue(make([]byte, 0, compact.Len()), 0)
	return out, s.err
}

// speller consumes valid JSON without white space.
type speller struct {
	rest []byte
	err  error
}

func (s *speller) take(n int) (taken []byte) {
	taken, s.rest = s.rest[:n], s.rest[n:]
	return taken
}

// hasItem consumes the bracket or the comma before an item, or the end of the array or object.
func (s *speller) hasItem(closing byte) bool {
	if s.err != nil || s.take(1)[0] == closing {
		return false
	}
	if s.rest[0] == closing {
		s.take(1)
		return false
	}
	return true
}

func (s *speller) appendValue(out []byte, depth int) []byte {
	switch first := s.rest[0]; {
	case depth > maxKeyDepth:
		s.err = errorf(badRequest, "the JSON is nested more than %d deep", maxKeyDepth)
		return out
	case first == '"':
		return s.appendString(out)
	case first == '{':
		return s.appendObject(out, depth)
	case first == '[':
		out = append(out, '[')
		for s.hasItem(']') {
			out = append(s.appendValue(out, depth+1), ',')
		}
		return append(bytes.TrimSuffix(out, []byte(",")), ']')
	}
	length := bytes.IndexAny(s.rest, ",]}")
	if length < 0 {
		length = len(s.rest)
	}
	switch word := s.take(length); {
	case string(word) == "-0":
		return append(out, '0')
	case word[0] <= '9' && bytes.ContainsAny(word, ".eE"):
		return s.appendDouble(out, string(word))
	default:
		return append(out, word...)
	}
}

// appendObject keeps the order of the members. A repeated name has its first place and its last value.
func (s *speller) appendObject(out []byte, depth int) []byte {
	var members [][]byte
	places := map[string]int{}
	for s.hasItem('}') {
		name := append(s.appendString(nil), ':')
		s.take(1)
		place, repeated := places[string(name)]
		if !repeated {
			place = len(members)
			places[string(name)] = place
			members = append(members, nil)
		}
		members[place] = s.appendValue(name, depth+1)
	}
	out = append(out, '{')
	for _, member := range members {
		out = append(append(out, member...), ',')
	}
	return append(bytes.TrimSuffix(out, []byte(",")), '}')
}

// appendString escapes quotes, backslashes, control characters and UTF-16 surrogates, and nothing else.
func (s *speller) appendString(out []byte) []byte {
	out = append(out, s.take(1)...)
	for s.rest[0] != '"' {
		c := s.takeCharacter()
		switch short := strings.IndexRune(escapedCharacters, c); {
		case c < ' ' && short < 0, utf16.IsSurrogate(c):
			out = fmt.Appendf(out, `\u%04X`, c)
		case short >= 0:
			out = append(out, '\\', escapeLetters[short])
		case c > 0xFFFF:
			high, low := utf16.EncodeRune(c)
			out = fmt.Appendf(out, `\u%04X\u%04X`, high, low)
		default:
			out = utf8.AppendRune(out, c)
		}
	}
	return append(out, s.take(1)...)
}

// takeCharacter returns each half of an escaped surrogate pair by itself.
func (s *speller) takeCharacter() rune {
	c, size := utf8.DecodeRune(s.rest)
	s.take(size)
	if c != '\\' {
		return c
	}
	switch letter := s.take(1)[0]; letter {
	case '/':
		return '/'
	case 'u':
		unit, _ := strconv.ParseUint(string(s.take(4)), 16, 16) // the JSON is valid
		return rune(unit)
	default:
		return rune(escapedCharacters[strings.IndexByte(escapeLetters, letter)])
	}
}

// appendDouble writes a number as Java's Double.toString does.
func (s *speller) appendDouble(out []byte, word string) []byte {
	number, err := strconv.ParseFloat(word, 64)
	if err != nil {
		s.err = errorf(badRequest, "the number %.50s is too large", word)
		return out
	}
	notation := byte('E')
	if size := math.Abs(number); size == 0 || (size >= 1e-3 && size < 1e7) {
		notation = 'f'
	}
	digits, exponent, hasExponent := strings.Cut(strconv.FormatFloat(number, notation, -1, 64), "E")
	out = append(out, digits...)
	if !strings.Contains(digits, ".") {
		out = append(out, ".0"...)
	}
	if hasExponent {
		power, _ := strconv.Atoi(exponent) // FormatFloat has written it, with a sign and leading zeros
		out = fmt.Appendf(out, "E%d", power)
	}
	return out
}
