package jsonschema

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

func asWritten(a, b value) int { return cmp.Compare(a.position, b.position) }

// byUTF16 orders names as Java does. It differs from the order of bytes only in that U+E000 to U+FFFF, which
// begin with 0xEE or 0xEF, come last.
func byUTF16(a, b value) int {
	rank := func(c byte) int {
		if c == 0xEE || c == 0xEF {
			return 0x100 + int(c)
		}
		return int(c)
	}
	for i := range min(len(a.name), len(b.name)) {
		if a.name[i] != b.name[i] {
			return rank(a.name[i]) - rank(b.name[i])
		}
	}
	return len(a.name) - len(b.name)
}

// appendValue writes JSON as Confluent's registry does, with the properties in the given order. Stored hashes
// depend on every byte.
func appendValue(b []byte, v *value, order func(a, b value) int) []byte {
	switch v.typ {
	case stringType:
		return appendString(b, v.text)
	case numberType:
		return appendNumber(b, v.text)
	case arrayType:
		b = append(b, '[')
		for i, item := range v.all {
			b = appendValue(appendComma(b, i), item, order)
		}
		return append(b, ']')
	case objectType:
		b = append(b, '{')
		properties := slices.Clone(v.children)
		slices.SortFunc(properties, order)
		for i := range properties {
			b = appendString(appendComma(b, i), properties[i].name)
			b = appendValue(append(b, ':'), &properties[i], order)
		}
		return append(b, '}')
	}
	return append(b, v.text...)
}

func appendComma(b []byte, index int) []byte {
	if index == 0 {
		return b
	}
	return append(b, ',')
}

func appendString(b []byte, text string) []byte {
	b = append(b, '"')
	for _, c := range []byte(text) {
		switch i := strings.IndexByte("\"\\\b\f\n\r\t", c); {
		case i >= 0:
			b = append(b, '\\', `"\bfnrt`[i])
		case c < ' ':
			b = fmt.Appendf(b, `\u%04X`, c)
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}

// appendNumber writes a number as Java's BigDecimal does: 1.50 stays, and 15e2 becomes 1.5E+3.
func appendNumber(b []byte, text string) []byte {
	d := splitNumber(text)
	if d.sign < 0 {
		b = append(b, '-')
	}
	digits := cmp.Or(d.digits, "0")
	switch point := len(digits) + d.exponent; {
	case d.exponent == 0:
		return append(b, digits...)
	case d.exponent < 0 && point > 0:
		return fmt.Appendf(b, "%s.%s", digits[:point], digits[point:])
	case d.exponent < 0 && point > -6:
		return fmt.Appendf(b, "0.%s%s", strings.Repeat("0", -point), digits)
	case len(digits) == 1:
		return fmt.Appendf(b, "%sE%+d", digits, point-1)
	default:
		return fmt.Appendf(b, "%s.%sE%+d", digits[:1], digits[1:], point-1)
	}
}
