package jsonschema

import (
	"cmp"
	"math/big"
	"strconv"
	"strings"
)

// decimal is exactly sign × digits × 10^exponent. No operation expands the exponent.
type decimal struct {
	sign     int
	digits   string // without leading zeros, so empty for 0
	exponent int
}

// splitNumber takes a number that the reader has accepted, and keeps its trailing zeros.
func splitNumber(text string) decimal {
	d := decimal{sign: 1}
	if text[0] == '-' {
		d.sign, text = -1, text[1:]
	}
	if e := max(strings.IndexByte(text, 'e'), strings.IndexByte(text, 'E')); e >= 0 {
		d.exponent, _ = strconv.Atoi(text[e+1:]) // at most maxExponentDigits
		text = text[:e]
	}
	whole, fraction, _ := strings.Cut(text, ".")
	d.exponent -= len(fraction)
	if d.digits = strings.TrimLeft(whole+fraction, "0"); d.digits == "" {
		d.sign = 0
	}
	return d
}

// parseDecimal returns the form without trailing zeros, which the methods need.
func parseDecimal(text string) decimal {
	d := splitNumber(text)
	if d.sign == 0 {
		return decimal{}
	}
	digits := strings.TrimRight(d.digits, "0")
	return decimal{d.sign, digits, d.exponent + len(d.digits) - len(digits)}
}

func (d decimal) isInteger() bool { return d.exponent >= 0 }

func (d decimal) compare(e decimal) int {
	if d.sign != e.sign {
		return cmp.Compare(d.sign, e.sign)
	}
	magnitude := cmp.Compare(len(d.digits)+d.exponent, len(e.digits)+e.exponent)
	return d.sign * cmp.Or(magnitude, strings.Compare(d.digits, e.digits))
}

// divides reports whether d is a multiple of factor, which is not 0.
func (b *budget) divides(factor, d decimal) bool {
	switch {
	case d.sign == 0:
		return true
	case d.exponent < factor.exponent:
		return false
	case factor.digits == "1":
		return true
	}
	// More zeros only add twos and fives, and the factor has fewer than four of those for each digit.
	zeros := min(d.exponent-factor.exponent, 4*len(factor.digits))
	b.spend(30 + len(d.digits) + zeros + len(factor.digits))
	var x, y big.Int
	x.SetString(d.digits+strings.Repeat("0", zeros), 10)
	y.SetString(factor.digits, 10)
	return x.Rem(&x, &y).Sign() == 0
}
