package protobuf

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"ottla/internal/registry/schema"
)

// value is the value of an option, or a part of a JSON document.
type value struct {
	shape shape
	key   string  // if it is a member of an object; an extension's is in brackets
	text  string  // of a scalar; for an object or a list from JSON, its source
	items []value // of an object or a list
}

type shape uint8

const (
	wordShape shape = iota // true, false or an identifier
	numberShape
	stringShape
	nullShape
	listShape
	objectShape
)

func (v value) withKey(key string) value {
	v.key = key
	return v
}

func (v value) member(key string) value {
	for _, item := range v.items {
		if item.key == key {
			return item
		}
	}
	return value{shape: nullShape}
}

// elements treats a single value as a list of one.
func (v value) elements() []value {
	if v.shape == listShape {
		return v.items
	}
	return []value{v}
}

func (v value) json() []byte {
	if v.shape == stringShape {
		return appendJSONString(nil, v.text)
	}
	return []byte(v.text)
}

func (v value) mismatch(want string) error {
	return fmt.Errorf("expected %s, found %.40s", want, v.json())
}

// groupBy keeps the items of a group in order, and the groups in the order of their first items.
func groupBy[T any, K comparable](items []T, key func(T) K) (groups [][]T) {
	index := map[K]int{}
	for _, item := range items {
		k := key(item)
		i, ok := index[k]
		if !ok {
			i, index[k] = len(groups), len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], item)
	}
	return groups
}

func keyOf(v value) string { return v.key }

// concatenate makes one member of those that have the same key.
func concatenate(members []value) value {
	if len(members) == 1 {
		return members[0]
	}
	list := value{shape: listShape, key: members[0].key}
	for _, m := range members {
		list.items = append(list.items, m.elements()...)
	}
	return list
}

type jsonReader struct {
	*json.Decoder
	budget
	source string
}

func readJSON(source string) (value, error) {
	if !utf8.ValidString(source) {
		return value{}, errors.New("the JSON is not UTF-8")
	}
	r := jsonReader{json.NewDecoder(strings.NewReader(source)), recordBudget, source}
	r.UseNumber()
	v, err := r.read(0)
	switch {
	case errors.Is(err, io.EOF):
		err = io.ErrUnexpectedEOF
	case err == nil && strings.TrimSpace(source[r.InputOffset():]) != "":
		err = errors.New("text follows the document")
	}
	if err != nil {
		return value{}, fmt.Errorf("invalid JSON at byte %d: %w", r.InputOffset(), err)
	}
	return v, nil
}

func (r *jsonReader) read(depth int) (value, error) {
	if depth > 2*schema.MaxDepth { // a level of messages may take a list and an object
		return value{}, errTooDeep
	}
	if err := r.spend(2 * itemCost); err != nil {
		return value{}, err
	}
	token, err := r.Token()
	switch token := token.(type) {
	case string:
		return value{shape: stringShape, text: token}, r.spend(exponentCost(token))
	case json.Number:
		return value{shape: numberShape, text: string(token)}, r.spend(exponentCost(string(token)))
	case bool:
		return value{text: fmt.Sprint(token)}, nil
	case json.Delim:
		if token == '[' {
			return r.readItems(listShape, depth+1)
		}
		return r.readItems(objectShape, depth+1)
	}
	return value{shape: nullShape, text: "null"}, err
}

func (r *jsonReader) readItems(container shape, depth int) (v value, err error) {
	start := r.InputOffset() - 1
	for r.More() {
		var key, item value
		if container == objectShape {
			if key, err = r.read(depth); err != nil {
				return v, err
			}
		}
		if item, err = r.read(depth); err != nil {
			return v, err
		}
		v.items = append(v.items, item.withKey(key.text))
	}
	_, err = r.Token()
	v.shape, v.text = container, r.source[start:r.InputOffset()]
	return v, err
}

// appendJSONString writes U+FFFD for bytes that are not UTF-8.
func appendJSONString(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	b = append(b, '"')
	for _, r := range s {
		if r >= ' ' && r != '"' && r != '\\' {
			b = utf8.AppendRune(b, r)
		} else if i := strings.IndexRune("\"\\\n\r\t", r); i >= 0 {
			b = append(b, '\\', `"\nrt`[i])
		} else {
			b = append(b, '\\', 'u', '0', '0', hex[r>>4], hex[r&15])
		}
	}
	return append(b, '"')
}
