package parquet

import (
	"bytes"
	"math"
	"slices"
	"unicode/utf16"
	"unicode/utf8"

	"ottla/internal/registry/typed"
)

const maxBoundBytes = 16

func (p physical) isFloating() bool { return p == physicalFloat || p == physicalDouble }

// parquetBounds returns the bounds for a footer, which gets neither if the upper one is nil.
func (s *summary) parquetBounds(f format) (lower, upper []byte) {
	// SQL engines sort NaN above all numbers, and would skip it by bounds that leave it out.
	if !s.bounded || s.nans > 0 {
		return nil, nil
	}
	lower, upper = s.plainBounds(f)
	if f.physical.isFloating() { // the zeros are equal in SQL, but not where readers compare bounds
		setSignOfZero(lower, signBit)
		setSignOfZero(upper, 0)
	}
	return lower, upper
}

func setSignOfZero(number []byte, sign byte) {
	if last := len(number) - 1; slices.Max(number[:last]) == 0 && number[last]&^signBit == 0 {
		number[last] = sign
	}
}

// icebergBounds returns the bounds for a manifest.
func (s *summary) icebergBounds(f format) (lower, upper []byte) {
	if s.bounded && f.kind == typed.Decimal {
		return typed.TrimSign(s.lowest.signed()), typed.TrimSign(s.highest.signed())
	}
	return s.parquetBounds(f)
}

// plainBounds returns the bounds as PLAIN values without a length. A truncated value may have no upper bound.
func (s *summary) plainBounds(f format) (lower, upper []byte) {
	if f.physical != physicalBytes {
		return s.lowest.plainNumber(f.physical), s.highest.plainNumber(f.physical)
	}
	lower, upper = s.lowest.prefix(f.kind), s.highest.prefix(f.kind)
	switch {
	case s.highest.isExact():
		return lower, upper
	case f.kind == typed.String:
		return lower, textAbove(upper)
	}
	return lower, bytesAbove(upper)
}

// signed returns a number's key in big-endian two's complement.
func (k *sortKey) signed() []byte {
	number := bytes.Clone(k.bytes())
	number[0] ^= signBit
	return number
}

func (k *sortKey) plainNumber(p physical) []byte {
	number := k.signed()
	if p.isFloating() && number[0] >= signBit { // see ordinal
		for i := range number {
			number[i] = ^number[i]
		}
		number[0] |= signBit
	}
	if p != physicalFixed {
		slices.Reverse(number)
	}
	return number
}

// prefix returns as much of a value as a bound can hold, without splitting a character.
func (k *sortKey) prefix(kind typed.Kind) []byte {
	end := min(k.length, maxBoundBytes)
	for kind == typed.String && 0 < end && end < k.length && !utf8.RuneStart(k.content[end]) {
		end--
	}
	return bytes.Clone(k.content[:end])
}

// bytesAbove changes prefix into a bound above all values that begin with it, or returns nil.
func bytesAbove(prefix []byte) []byte {
	for i, b := range slices.Backward(prefix) {
		if b < math.MaxUint8 {
			return append(prefix[:i], b+1)
		}
	}
	return nil
}

// textAbove is bytesAbove for UTF-8.
func textAbove(prefix []byte) []byte {
	for len(prefix) > 0 {
		r, size := utf8.DecodeLastRune(prefix)
		prefix = prefix[:len(prefix)-size]
		if r++; utf16.IsSurrogate(r) {
			r = '\ue000'
		}
		if r <= utf8.MaxRune && len(prefix)+utf8.RuneLen(r) <= maxBoundBytes {
			return utf8.AppendRune(prefix, r)
		}
	}
	return nil
}
