package jsonschema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"ottla/internal/base/jsonbytes"
	"ottla/internal/registry/schema"
)

const (
	maxValues         = 1 << 19 // enough for any document of 1 MiB
	maxNumberBytes    = 1000
	maxExponentDigits = 9
)

// reader parses JSON. Its values share the memory of the text.
type reader struct {
	text      string
	at        int
	values    int
	stack     []value  // the children of the arrays and objects that are open
	closed    []value  // the memory for the children of those that are closed
	order     []uint64 // for sorting an object's properties
	nonFinite bool     // take NaN and Infinity, as strings
}

// readSchema is as tolerant as Confluent's registry, which ignores what follows the closing brace.
func readSchema(text string) (*value, error) {
	if len(text) > schema.MaxTextBytes {
		return nil, fmt.Errorf("%w: the schema has more than %d bytes", schema.ErrLimit, schema.MaxTextBytes)
	}
	r := reader{text: text, nonFinite: true}
	v, err := r.value(0)
	if err == nil && v.typ != objectType {
		err = r.end()
	}
	return &v, err
}

func (r *reader) record() (value, error) {
	v, err := r.value(0)
	if err != nil {
		return v, err
	}
	return v, r.end()
}

func (r *reader) end() error {
	if r.skipSpace(); r.at < len(r.text) {
		return r.expected("the end")
	}
	return nil
}

func (r *reader) value(depth int) (value, error) {
	if r.values++; r.values > maxValues {
		return value{}, r.here(fmt.Errorf("%w: more than %d values", schema.ErrLimit, maxValues))
	}
	switch r.skipSpace(); {
	case r.at < len(r.text) && r.text[r.at]-'0' <= 9:
		return r.number()
	case r.take('"'):
		text, err := r.restOfString()
		return value{typ: stringType, text: text}, err
	case r.take('{'):
		children, err := r.children('}', depth+1)
		return value{typ: objectType, children: children}, err
	case r.take('['):
		children, err := r.children(']', depth+1)
		return value{typ: arrayType, children: children}, err
	}
	switch start := r.at; {
	case r.takeWord("true") || r.takeWord("false"):
		return value{typ: booleanType, text: r.text[start:r.at]}, nil
	case r.takeWord("null"):
		return value{typ: nullType, text: "null"}, nil
	case r.nonFinite && (r.takeWord("NaN") || r.takeWord("Infinity") || r.takeWord("-Infinity")):
		return value{typ: stringType, text: r.text[start:r.at]}, nil
	}
	return r.number()
}

func (r *reader) children(closing byte, depth int) ([]value, error) {
	if depth > schema.MaxDepth {
		return nil, r.tooDeep()
	}
	first := len(r.stack)
	for r.skipSpace(); !r.take(closing); r.skipSpace() {
		if len(r.stack) > first && !r.take(',') {
			return nil, r.expected("a comma or " + string(closing))
		}
		var name string
		if closing == '}' {
			var err error
			if name, err = r.name(); err != nil {
				return nil, err
			}
		}
		child, err := r.value(depth)
		if err != nil {
			return nil, err
		}
		child.name, child.position = name, int32(len(r.stack)-first)
		r.stack = append(r.stack, child)
	}
	open := r.stack[first:]
	r.stack = r.stack[:first]
	if cap(r.closed)-len(r.closed) < len(open) {
		r.closed = make([]value, 0, max(len(open), min(2*cap(r.closed), maxPooledValues)))
	}
	children := r.closed[len(r.closed):]
	if closing == '}' {
		children = r.appendSorted(children, open)
	} else {
		children = append(children, open...)
	}
	r.closed = r.closed[:len(r.closed)+len(children)]
	return slices.Clip(children), nil
}

// appendSorted appends properties by name. A repeated name gets its first position and its last value.
func (r *reader) appendSorted(unique, properties []value) []value {
	// Most names differ in their first five bytes, and numbers are sorted much faster than texts.
	const indexBits = 24 // see maxValues
	r.order = r.order[:0]
	for i := range properties {
		var key uint64
		for at, name := 0, properties[i].name; at < min(5, len(name)); at++ {
			key |= uint64(name[at]) << (56 - 8*at)
		}
		r.order = append(r.order, key|uint64(i))
	}
	slices.Sort(r.order)
	property := func(key uint64) *value { return &properties[key%(1<<indexBits)] }
	for start, end := 0, 1; start < len(r.order); start, end = end, end+1 {
		for end < len(r.order) && r.order[end]>>indexBits == r.order[start]>>indexBits {
			end++
		}
		if end-start > 1 {
			slices.SortFunc(r.order[start:end], func(a, b uint64) int {
				return cmp.Or(strings.Compare(property(a).name, property(b).name), cmp.Compare(a, b))
			})
		}
	}
	for _, key := range r.order {
		p := property(key)
		if last := len(unique) - 1; last >= 0 && unique[last].name == p.name {
			p.position, unique = unique[last].position, unique[:last]
		}
		unique = append(unique, *p)
	}
	return unique
}

func (r *reader) name() (string, error) {
	if r.skipSpace(); !r.take('"') {
		return "", r.expected("a name in double quotes")
	}
	name, err := r.restOfString()
	if r.skipSpace(); err == nil && !r.take(':') {
		return "", r.expected("a colon")
	}
	return name, err
}

// scanString returns the rest of a string as it is written. It does not check the escapes.
func (r *reader) scanString() (written string, escaped bool, err error) {
	start, end := r.at, jsonbytes.SkipPlain(r.text, r.at)
	if end < len(r.text) && r.text[end] == '"' {
		r.at = end + 1
		return r.text[start:end], false, nil
	}
	for ; end < len(r.text) && r.text[end] != '"' && r.text[end] >= ' '; end++ {
		if r.text[end] == '\\' {
			escaped = true
			end++
		}
	}
	switch r.at = min(end, len(r.text)); {
	case !r.take('"'):
		return "", false, r.expected("a closing quote")
	case !utf8.ValidString(r.text[start:end]):
		return "", false, r.here(errors.New("the string is not UTF-8"))
	}
	return r.text[start:end], escaped, nil
}

func (r *reader) restOfString() (string, error) {
	start := r.at
	if written, escaped, err := r.scanString(); !escaped {
		return written, err
	}
	var text string
	if err := json.Unmarshal([]byte(r.text[start-1:r.at]), &text); err != nil {
		return "", r.here(err)
	}
	return text, nil
}

func (r *reader) number() (value, error) {
	start, exponentDigits := r.at, 0
	if r.take('-'); !r.take('0') && r.digits() == 0 {
		return value{}, r.expected("a value")
	}
	wholeEnd := r.at
	if r.take('.') && r.digits() == 0 {
		return value{}, r.expected("a digit")
	}
	if r.take('e') || r.take('E') {
		if !r.take('+') {
			r.take('-')
		}
		if exponentDigits = r.digits(); exponentDigits == 0 {
			return value{}, r.expected("a digit")
		}
	}
	if r.at-start > maxNumberBytes || exponentDigits > maxExponentDigits {
		return value{}, r.here(fmt.Errorf("%w: a number may have %d characters, and its exponent %d digits",
			schema.ErrLimit, maxNumberBytes, maxExponentDigits))
	}
	return value{typ: numberType, isWhole: r.at == wholeEnd, text: r.text[start:r.at]}, nil
}

func (r *reader) digits() int {
	start, end := r.at, r.at
	for end < len(r.text) && r.text[end]-'0' <= 9 {
		end++
	}
	r.at = end
	return end - start
}

func (r *reader) skipSpace() {
	for r.at < len(r.text) && r.text[r.at] <= ' ' && strings.IndexByte(" \t\r\n", r.text[r.at]) >= 0 {
		r.at++
	}
}

func (r *reader) take(c byte) bool {
	found := r.at < len(r.text) && r.text[r.at] == c
	if found {
		r.at++
	}
	return found
}

func (r *reader) takeWord(word string) bool {
	found := strings.HasPrefix(r.text[r.at:], word)
	if found {
		r.at += len(word)
	}
	return found
}

func (r *reader) expected(what string) error {
	if r.at == len(r.text) {
		return r.here(fmt.Errorf("expected %s, found the end", what))
	}
	return r.here(fmt.Errorf("expected %s, found %.1q", what, r.text[r.at:]))
}

func (r *reader) tooDeep() error {
	return r.here(fmt.Errorf("%w: nested more than %d deep", schema.ErrLimit, schema.MaxDepth))
}

func (r *reader) here(err error) error {
	before := r.text[:r.at]
	column := 1 + utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	return fmt.Errorf("invalid JSON at line %d, column %d: %w", 1+strings.Count(before, "\n"), column, err)
}
