// Package jsonbytes checks and writes JSON in byte slices, without allocating. It is for code that handles every
// record of a topic, where encoding/json takes most of the time. Tests hold it to that package's results.
package jsonbytes

import (
	"bytes"
	"math/bits"
	"strings"
)

// maxDepth is the limit of encoding/json.
const maxDepth = 10_000

// invalid stands for the position after something that is not JSON.
const invalid = -1

// isPlain has the ASCII characters that stand for themselves in a string.
var isPlain = func() (table [256]bool) {
	for c := ' '; c < 0x80; c++ {
		table[c] = c != '"' && c != '\\'
	}
	return table
}()

// SkipPlain returns the position of the first quote, backslash, control character or non-ASCII byte from at on, or
// the length of the text.
func SkipPlain[T string | []byte](text T, at int) int {
	const each = 0x0101010101010101
	for ; at+8 <= len(text); at += 8 {
		b := text[at : at+8]
		word := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
			uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
		// A subtraction sets the top bit of the first byte that is too small. Later bytes do not matter.
		special := (word | (word - ' '*each) | ((word ^ '"'*each) - each) | ((word ^ '\\'*each) - each)) & (0x80 * each)
		if special != 0 {
			return at + bits.TrailingZeros64(special)/8
		}
	}
	for at < len(text) && isPlain[text[at]] {
		at++
	}
	return at
}

// Valid is json.Valid. It does not check that strings are UTF-8.
func Valid(text []byte) bool {
	s := scanner{text: text}
	return s.whole()
}

// Cut returns the first value of text without the space around it, and what follows. Both are nil if it is invalid.
func Cut(text []byte) (value, rest []byte) {
	s := scanner{text: text}
	start := s.space(0)
	end := s.value(start, 0)
	if end == invalid {
		return nil, nil
	}
	return text[start:end], text[s.space(end):]
}

// scanner's methods take the position at which something begins, and return the position after it.
type scanner struct {
	text     []byte
	hasSpace bool // between the tokens so far
}

func (s *scanner) whole() bool {
	end := s.value(s.space(0), 0)
	return end != invalid && s.space(end) == len(s.text)
}

// peek returns 0 beyond the end.
func (s *scanner) peek(at int) byte {
	if uint(at) < uint(len(s.text)) {
		return s.text[at]
	}
	return 0
}

func (s *scanner) space(at int) int {
	for c := s.peek(at); c <= ' ' && (c == ' ' || c == '\n' || c == '\t' || c == '\r'); c = s.peek(at) {
		s.hasSpace = true
		at++
	}
	return at
}

func (s *scanner) value(at, depth int) int {
	switch s.peek(at) {
	case '"':
		return s.string(at)
	case '{':
		return s.members(at, '}', depth+1)
	case '[':
		return s.members(at, ']', depth+1)
	case 't':
		return s.word(at, "true")
	case 'f':
		return s.word(at, "false")
	case 'n':
		return s.word(at, "null")
	}
	return s.number(at)
}

func (s *scanner) word(at int, word string) int {
	if !bytes.HasPrefix(s.text[at:], []byte(word)) {
		return invalid
	}
	return at + len(word)
}

func (s *scanner) members(at int, closing byte, depth int) int {
	if depth > maxDepth {
		return invalid
	}
	at = s.space(at + 1)
	if s.peek(at) == closing {
		return at + 1
	}
	for {
		if closing == '}' {
			at = s.name(at)
		}
		at = s.space(s.value(at, depth)) // an invalid position stays so
		switch s.peek(at) {
		case ',':
			at = s.space(at + 1)
		case closing:
			return at + 1
		default:
			return invalid
		}
	}
}

// name includes the colon and the space after it.
func (s *scanner) name(at int) int {
	if s.peek(at) != '"' {
		return invalid
	}
	at = s.space(s.string(at))
	if s.peek(at) != ':' {
		return invalid
	}
	return s.space(at + 1)
}

func (s *scanner) string(at int) int {
	for at != invalid {
		at = SkipPlain(s.text, at+1)
		switch c := s.peek(at); {
		case c == '"':
			return at + 1
		case c == '\\':
			at = s.lastOfEscape(at)
		case c < ' ':
			return invalid
		}
	}
	return invalid
}

// lastOfEscape returns the position of an escape's last byte.
func (s *scanner) lastOfEscape(at int) int {
	if strings.IndexByte(`"\/bfnrt`, s.peek(at+1)) >= 0 {
		return at + 1
	}
	if s.peek(at+1) != 'u' {
		return invalid
	}
	for i := at + 2; i <= at+5; i++ {
		if strings.IndexByte("0123456789abcdefABCDEF", s.peek(i)) < 0 {
			return invalid
		}
	}
	return at + 5
}

func (s *scanner) number(at int) int {
	if s.peek(at) == '-' {
		at++
	}
	if s.peek(at) == '0' {
		at++
	} else {
		at = s.digits(at)
	}
	if s.peek(at) == '.' {
		at = s.digits(at + 1)
	}
	if s.peek(at)|0x20 != 'e' {
		return at
	}
	if sign := s.peek(at + 1); sign == '+' || sign == '-' {
		at++
	}
	return s.digits(at + 1)
}

// digits needs at least one.
func (s *scanner) digits(at int) int {
	end := at
	for s.peek(end)-'0' <= 9 {
		end++
	}
	if end == at {
		return invalid
	}
	return end
}
