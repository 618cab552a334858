package protobuf

import (
	"fmt"
	"strconv"
	"strings"

	"ottla/internal/registry/schema"
)

// Confluent's parser takes three things in options that protoc and protocompile refuse: a list as the whole value,
// a comma at the end of a list, and Java's numbers, such as 10f. The scanner drops the comma, and wraps the other
// two as {__: [...]} and {__: "10f"}. That moves the columns in the rest of the line.
const wrapperKey = "__"

// unwrap undoes the scanner's wrapping of a value.
func unwrap(object value) value {
	if len(object.items) == 1 && object.items[0].key == wrapperKey {
		if v := object.items[0]; v.shape == listShape {
			return v
		} else if isJavaNumber(v.text) {
			return value{shape: numberShape, text: v.text}
		}
	}
	return object
}

// scanner prepares .proto text for the parser.
type scanner struct {
	out     []byte
	last    int    // the offset in out of the last token that is neither white space nor a comment
	wrapped []bool // for each open bracket
}

// scan checks the nesting and the size of a text before the parser sees it.
func scan(text string, b *budget) ([]byte, error) {
	s := scanner{out: make([]byte, 0, len(text))}
	for at := 0; at < len(text); {
		token := text[at : at+tokenLength(text[at:])]
		at += len(token)
		if token[0] <= ' ' {
			s.out = append(s.out, token...)
			continue
		}
		err := b.spend((1+strings.Count(token, "."))*tokenCost + exponentCost(token))
		if s.add(token); len(s.wrapped) > schema.MaxDepth {
			err = errTooDeep
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", 1+strings.Count(text[:at], "\n"), err)
		}
	}
	return s.out, nil
}

func (s *scanner) follows(mark byte) bool { return len(s.out) > 0 && s.out[s.last] == mark }

func (s *scanner) add(token string) {
	switch depth := len(s.wrapped); {
	case token == "[" && s.follows('='):
		token, s.wrapped = "{"+wrapperKey+":[", append(s.wrapped, true)
	case token == "{" || token == "[" || token == "<":
		s.wrapped = append(s.wrapped, false)
	case (token == "}" || token == "]" || token == ">") && depth > 0:
		if token == "]" && s.follows(',') {
			s.out[s.last] = ' '
		}
		if s.wrapped[depth-1] {
			token += "}"
		}
		s.wrapped = s.wrapped[:depth-1]
	case isJavaNumber(token):
		token = "{" + wrapperKey + ":" + quote(token) + "}"
	}
	if token[0] != '/' {
		s.last = len(s.out)
	}
	s.out = append(s.out, token...)
}

func isJavaNumber(word string) bool {
	end := len(word) - 1
	if end < 1 || !strings.Contains("fFdDlL", word[end:]) || strings.Trim(word[:end], "0123456789.eE+-") != "" {
		return false
	}
	_, err := strconv.ParseFloat(word[:end], 64)
	return err == nil
}

func tokenLength(text string) int {
	switch text[0] {
	case '"', '\'':
		return stringLength(text)
	case '/':
		return commentLength(text)
	}
	n := 0
	for n < len(text) && isWordByte(text[n]) {
		n++
	}
	return max(1, n)
}

func isWordByte(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte("_.+-", c) >= 0
}

func stringLength(text string) int {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case text[0], '\n':
			return i + 1
		}
	}
	return len(text)
}

// commentLength is 1 for a slash that starts no comment.
func commentLength(text string) int {
	rest := text[1:]
	switch {
	case strings.HasPrefix(text, "//"):
		_, rest, _ = strings.Cut(text, "\n")
	case strings.HasPrefix(text, "/*"):
		_, rest, _ = strings.Cut(text[2:], "*/")
	}
	return len(text) - len(rest)
}
