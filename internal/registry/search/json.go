package search

// This file reads JSON that is known to be valid, in place: a search passes over many records and needs
// little of each.

import (
	"bytes"
	"encoding/json"
	"iter"
	"strconv"
	"strings"

	"ottla/internal/base/jsonbytes"
)

const space = " \t\r\n"

// find returns the value at a path, or nil. A member's name may itself contain dots.
func find(value []byte, path string) []byte {
	for name, member := range members(value) {
		if string(name) == path {
			return member
		}
		if rest, ok := strings.CutPrefix(path, string(name)); ok && rest[0] == '.' {
			if found := find(member, rest[1:]); found != nil {
				return found
			}
		}
	}
	return nil
}

// members yields those of an object by name, and those of an array by index.
func members(value []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, member []byte) bool) {
		if value[0] != '{' && value[0] != '[' {
			return
		}
		var name, member []byte
		rest := bytes.TrimLeft(value[1:len(value)-1], space)
		for index := int64(0); len(rest) > 0; index++ {
			if value[0] == '[' {
				name = strconv.AppendInt(name[:0], index, 10)
			} else {
				name, rest = cutValue(rest)
				name = textOf(name)
			}
			if member, rest = cutValue(rest); !yield(name, member) {
				return
			}
		}
	}
}

// cutValue splits b at the comma or colon after its first value.
func cutValue(b []byte) (value, rest []byte) {
	value, rest = jsonbytes.Cut(b)
	return value, rest[min(1, len(rest)):]
}

// textOf returns a value as a filter compares it: nil for null, a string without quotes and escapes, an
// object or an array without escapes, and a number without an exponent.
func textOf(value []byte) []byte {
	switch {
	case value == nil || value[0] == 'n':
		return nil
	case value[0] == '"' && bytes.IndexByte(value, '\\') < 0:
		return value[1 : len(value)-1]
	case value[0] == '"':
		var text string
		_ = json.Unmarshal(value, &text) // cannot fail: the string is valid
		return []byte(text)
	case value[0] == '{' || value[0] == '[':
		return unescape(value)
	case (value[0] == '-' || '0' <= value[0] && value[0] <= '9') && bytes.ContainsAny(value, "eE"):
		if number, err := strconv.ParseFloat(string(value), 64); err == nil {
			return strconv.AppendFloat(nil, number, 'f', -1, 64)
		}
	}
	return value
}
