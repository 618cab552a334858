package main

import (
	"bytes"
	"errors"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/lazy"
)

var separatorEscape = lazy.Regexp(`\\([tr\\]|x[[:xdigit:]]{2}|u[[:xdigit:]]{4}|[0-3][0-7]{2}|0)`)

// parseSeparator replaces the escapes of --key-separator. Any other backslash stands for itself.
func parseSeparator(text string) ([]byte, error) {
	separator := separatorEscape().ReplaceAllStringFunc(text, func(escape string) string {
		if escape == `\0` {
			return "\x00"
		}
		if plain, err := strconv.Unquote(`"` + escape + `"`); err == nil && plain != "\n" {
			return plain
		}
		return escape // a line feed, which no line contains, or half of a surrogate pair
	})
	if strings.Contains(separator, "\n") {
		return nil, errors.New("invalid --key-separator: a line feed ends the record, so no line contains one")
	}
	return []byte(separator), nil
}

// record makes the record of the line that was read last.
func (p *production) record(line []byte) *kgo.Record {
	r := &kgo.Record{Value: line, Headers: p.parsedHeaders, Partition: p.partition}
	if p.key != "" {
		r.Key = []byte(p.key)
	}
	if len(p.separator) == 0 {
		return r
	}
	if p.asTyped != nil {
		p.chooseSeparator(line)
	}
	if key, value, ok := bytes.Cut(line, p.separator); ok {
		r.Key, r.Value = key, value
	} else if p.unsplit++; p.unsplit == 1 && p.key == "" { // at once, because the input may never end
		p.warnf("line %d does not contain the --key-separator %q, so its record has no key", p.input.lines, p.separator)
	}
	return r
}

// chooseSeparator decides between the separator as it was typed and with its escapes replaced. The
// form that comes first in the input splits all lines.
func (p *production) chooseSeparator(line []byte) {
	typed, replaced := bytes.Index(line, p.asTyped), bytes.Index(line, p.separator)
	if typed >= 0 && (replaced < 0 || typed <= replaced) {
		p.warnf("line %d contains the --key-separator %s as it is written, so lines are split there and not at %q",
			p.input.lines, cell(string(p.asTyped)), p.separator)
		p.separator = p.asTyped
	}
	if typed >= 0 || replaced >= 0 {
		p.asTyped = nil
	}
}

// warnOfInput reports, at the end, an input that was empty or lacked the separator.
func (p *production) warnOfInput() {
	switch {
	case p.input.ended && p.input.lines == p.blank:
		p.warnf("the input is empty, so nothing was produced")
	case p.key == "" && p.unsplit > 1:
		p.warnf("%d of %d lines did not contain the --key-separator, and their records have no key",
			p.unsplit, p.handed)
	case p.key != "" && p.unsplit > 0 && p.unsplit == p.handed:
		p.warnf("no line contained the --key-separator %q, so every record has the key of --key", p.separator)
	}
}
