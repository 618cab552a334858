package filter

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Error is a mistake in a filter.
type Error struct {
	Position int // in characters; the first is 1
	Reason   string
}

func (e *Error) Error() string { return fmt.Sprintf("at position %d: %s", e.Position, e.Reason) }

// errorAt reports a mistake at a byte offset of source.
func errorAt(source string, at int, format string, args ...any) error {
	return &Error{utf8.RuneCountInString(source[:at]) + 1, fmt.Sprintf(format, args...)}
}

type tokenKind int8

const (
	tokenEnd    tokenKind = iota
	tokenSyntax           // a keyword in upper case, an operator or punctuation
	tokenHeader
	tokenString
	tokenNumber
)

type token struct {
	kind     tokenKind
	text     string // without quotes
	from, to int    // byte offsets in the source
}

var (
	keywords = []string{"AND", "OR", "NOT", "IN", "LIKE", "ESCAPE", "IS", "NULL"}
	symbols  = []string{"<=", ">=", "<>", "!=", "=", "<", ">", "(", ")", ","} // longest first
)

// readToken returns the first token at or after a byte offset.
func readToken(source string, at int) (token, error) {
	rest := strings.TrimLeftFunc(source[at:], unicode.IsSpace)
	at = len(source) - len(rest)
	c, _ := utf8.DecodeRuneInString(rest)
	switch {
	case rest == "":
		return token{tokenEnd, "", at, at}, nil
	case c == '\'':
		return readQuoted(source, at, tokenString)
	case c == '"':
		return readQuoted(source, at, tokenHeader)
	case c == '[' || c == ']':
		return token{}, errorAt(source, at, "filters have no square brackets; write a list as IN ('a', 'b')")
	case c == '+' || inWord(c):
		return readWord(source, at)
	}
	for _, symbol := range symbols {
		if strings.HasPrefix(rest, symbol) {
			return token{tokenSyntax, symbol, at, at + len(symbol)}, nil
		}
	}
	return token{}, errorAt(source, at, "unexpected character %q", c)
}

func startsName(c rune) bool { return unicode.IsLetter(c) || c == '_' || c == '$' }
func inWord(c rune) bool     { return startsName(c) || unicode.IsDigit(c) || c == '.' || c == '-' }

// readWord reads a keyword, a header name or a number.
func readWord(source string, at int) (token, error) {
	first, size := utf8.DecodeRuneInString(source[at:])
	to := len(source) - len(strings.TrimLeftFunc(source[at+size:], inWord))
	word := source[at:to]
	if upper := strings.ToUpper(word); slices.Contains(keywords, upper) {
		return token{tokenSyntax, upper, at, to}, nil
	}
	if startsName(first) {
		return token{tokenHeader, word, at, to}, nil
	}
	if _, ok := parseDecimal([]byte(word)); !ok {
		return token{}, errorAt(source, at,
			"%s is not a number; put a string in single quotes and such a header name in double quotes", word)
	}
	return token{tokenNumber, word, at, to}, nil
}

// readQuoted reads up to the closing quote. A doubled quote stands for itself.
func readQuoted(source string, at int, kind tokenKind) (token, error) {
	quote := source[at : at+1]
	for i := at + 1; i < len(source); i++ {
		if source[i] != quote[0] {
			continue
		}
		if i++; !strings.HasPrefix(source[i:], quote) {
			return token{kind, strings.ReplaceAll(source[at+1:i-1], quote+quote, quote), at, i}, nil
		}
	}
	return token{}, errorAt(source, at, "the quote %s is not closed", quote)
}
