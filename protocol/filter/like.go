package filter

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

// pattern is a LIKE pattern as an automaton whose states are the bits of one word (the shift-and
// algorithm), so that no input makes it backtrack. Bit i means that i characters of the pattern
// have matched.
type pattern struct {
	chars []rune   // the pattern's literal characters, sorted
	enter []uint64 // for each of chars, the states that it leads to
	any   uint64   // the states that every character leads to (_)
	stay  uint64   // the states that every character stays in (%)
	final uint64
}

// noEscape is the escape character of a pattern without an ESCAPE clause.
const noEscape rune = -1

func compilePattern(text string, escape rune) (*pattern, error) {
	p := &pattern{final: 1}
	escaped := false
	for _, c := range text {
		switch {
		case !escaped && c == escape:
			escaped = true
			continue
		case !escaped && c == '%':
			p.stay |= p.final
			continue
		case p.final == 1<<maxPattern:
			return nil, fmt.Errorf("the pattern has more than %d characters besides %%", maxPattern)
		}
		p.final <<= 1
		if !escaped && c == '_' {
			p.any |= p.final
			continue
		}
		escaped = false
		at, found := slices.BinarySearch(p.chars, c)
		if !found {
			p.chars, p.enter = slices.Insert(p.chars, at, c), slices.Insert(p.enter, at, 0)
		}
		p.enter[at] |= p.final
	}
	if escaped {
		return nil, errors.New("the pattern ends with its escape character")
	}
	return p, nil
}

// match reads value as UTF-8. A byte that is not UTF-8 counts as one character.
func (p *pattern) match(value []byte) bool {
	states := uint64(1)
	for len(value) > 0 && states != 0 && states&p.stay&p.final == 0 {
		c, size := utf8.DecodeRune(value)
		value = value[size:]
		enter := p.any
		if at, found := slices.BinarySearch(p.chars, c); found {
			enter |= p.enter[at]
		}
		states = states<<1&enter | states&p.stay
	}
	return states&p.final != 0
}
