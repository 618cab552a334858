package filter

import (
	"bytes"
	"cmp"
)

// decimal is a number of any length, kept as digits so that 64-bit ids and prices compare exactly.
type decimal struct {
	sign     int    // -1, 0 or 1
	whole    []byte // without leading zeros
	fraction []byte // without trailing zeros
}

// parseDecimal reads digits with an optional sign and an optional fraction. The result aliases text.
func parseDecimal(text []byte) (d decimal, ok bool) {
	d.sign = 1
	if len(text) > 0 && (text[0] == '-' || text[0] == '+') {
		if text[0] == '-' {
			d.sign = -1
		}
		text = text[1:]
	}
	d.whole = text
	if point := bytes.IndexByte(text, '.'); point >= 0 {
		d.whole, d.fraction = text[:point], text[point+1:]
	}
	if len(d.whole)+len(d.fraction) == 0 || !allDigits(d.whole) || !allDigits(d.fraction) {
		return decimal{}, false
	}
	d.whole, d.fraction = bytes.TrimLeft(d.whole, "0"), bytes.TrimRight(d.fraction, "0")
	if len(d.whole)+len(d.fraction) == 0 {
		d.sign = 0
	}
	return d, true
}

func allDigits(text []byte) bool {
	for _, c := range text {
		if c < '0' || c > '9' {
			return false
		}
	}
	return true
}

// compare returns -1, 0 or 1.
func (d decimal) compare(other decimal) int {
	if d.sign != other.sign {
		return cmp.Compare(d.sign, other.sign)
	}
	return d.sign * cmp.Or(cmp.Compare(len(d.whole), len(other.whole)),
		bytes.Compare(d.whole, other.whole), bytes.Compare(d.fraction, other.fraction))
}
