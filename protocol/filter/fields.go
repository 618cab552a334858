package filter

import (
	"strconv"
	"strings"
)

// Field describes a name in a filter of ParseFields.
type Field struct {
	// Number is set for a field that is always a number. It converts a string that the field is compared with.
	Number func(text string) (int64, error)
	// ConvertsNumbers also passes numbers to Number, for a field that takes several units.
	ConvertsNumbers bool
	// OrderOf, if set, is called with the text of each literal that the field is compared with. It may return nil.
	OrderOf func(literal string) Order
}

// Order compares a value with one literal by their meaning, as times for example, and returns -1, 0 or 1. If ok
// is false, the two compare as strings or numbers.
type Order func(value []byte) (order int, ok bool)

// MayMatch is Match for a record of which some fields cannot be read. It reports whether the filter is true if
// each condition on a slot that is set in unreadable has the more favourable result.
func (f *Filter) MayMatch(values [][]byte, unreadable []bool) bool {
	return f.root.evaluate(values, unreadable, yes) == yes
}

// ParseFields compiles a filter whose names are the caller's fields instead of headers. It calls declare once
// for each name, in the order of the slots. TRUE and FALSE stand for the strings 'true' and 'false'. Its error
// is an *Error.
func ParseFields(source string, declare func(name string) (Field, error)) (*Filter, error) {
	return parse(source, declare)
}

// addField describes the name of the newest slot.
func (p *parser) addField(name token) {
	var field Field
	if p.declare != nil && p.err == nil {
		var err error
		if field, err = p.declare(name.text); err != nil {
			p.fail(name, "%v", err)
		}
	}
	p.fields = append(p.fields, field)
}

// convertLiteral turns the next token into the string or number that it means for a field.
func (p *parser) convertLiteral(field Field) {
	word := strings.ToLower(p.source[p.next.from:p.next.to])
	if p.declare != nil && (word == "true" || word == "false") {
		p.next.kind, p.next.text = tokenString, word
	}
	converts := p.next.kind == tokenString || (p.next.kind == tokenNumber && field.ConvertsNumbers)
	if field.Number == nil || !converts {
		return
	}
	number, err := field.Number(p.next.text)
	if err != nil {
		p.fail(p.next, "%v", err)
		return
	}
	p.next.kind, p.next.text = tokenNumber, strconv.FormatInt(number, 10)
}
