package avro

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"
)

// maxDecimalBytes keeps conversions, whose time is quadratic, near maxDigits.
const maxDecimalBytes = maxDigits / 2

// decimal is a number whose scale is in the schema.
type decimal struct {
	precision, scale int
	size             int // of a fixed type, or 0
}

func decimalOf(n *node, v *value) (decimal, bool) {
	precision, ok := v.member("precision").integer(32)
	var scale int64
	if given := v.member("scale"); ok && given != nil {
		scale, ok = given.integer(32)
	}
	d := decimal{precision: int(precision), scale: int(scale)}
	if n.kind == kindFixed {
		d.size = n.size
		ok = ok && float64(precision) <= math.Log10(2)*float64(8*n.size-1)
	}
	return d, ok && precision > 0 && 0 <= scale && scale <= precision
}

func (d decimal) appendJSON(out, b []byte) []byte {
	if text, ok := formatScaled(b, d.precision, d.scale); ok {
		return append(out, text...)
	}
	return fmt.Appendf(out, `"0x%x"`, b)
}

func (d decimal) parse(v *value) ([]byte, error) {
	if digits, ok := strings.CutPrefix(v.text, "0x"); ok {
		return hex.DecodeString(digits)
	}
	if d.size > maxDecimalBytes {
		return nil, mismatch(`"0x" and the bytes of this very wide decimal`, v)
	}
	s, ok := parseScaled(v.text)
	if !ok || !s.rescale(d.scale, min(d.precision, maxDigits)) {
		return nil, fmt.Errorf("expected a decimal with at most %d digits before the point and %d after it, found %v",
			d.precision-d.scale, d.scale, v)
	}
	return s.twosComplement(d.size), nil
}

// bigDecimal is a number whose scale follows it in the payload.
type bigDecimal struct{}

func (bigDecimal) appendJSON(out, b []byte) []byte {
	r := reader{rest: b}
	unscaled, scale := r.bytes(), r.long()
	if text, ok := formatScaled(unscaled, maxDigits, int(scale)); ok && r.err == nil && len(r.rest) == 0 {
		return append(out, text...)
	}
	return fmt.Appendf(out, `"0x%x"`, b)
}

func (bigDecimal) parse(v *value) ([]byte, error) {
	if digits, ok := strings.CutPrefix(v.text, "0x"); ok {
		return hex.DecodeString(digits)
	}
	s, ok := parseScaled(v.text)
	if !ok {
		return nil, mismatch("a decimal", v)
	}
	return binary.AppendVarint(appendSized(nil, s.twosComplement(0)), int64(s.scale)), nil
}

// formatScaled returns the JSON number for a big-endian two's complement integer × 10^-scale.
func formatScaled(b []byte, precision, scale int) (string, bool) {
	if len(b) == 0 || len(b) > maxDecimalBytes || scale > maxDigits || scale < -maxDigits {
		return "", false
	}
	sign, i := "", new(big.Int).SetBytes(b)
	if b[0] >= 0x80 {
		sign = "-"
		i.Sub(powerOf256(len(b)), i)
	}
	text := i.String()
	switch {
	case len(text) > precision:
		return "", false
	case scale < 0:
		text += "e" + strconv.Itoa(-scale)
	case scale > 0:
		text = strings.Repeat("0", max(0, scale+1-len(text))) + text
		text = text[:len(text)-scale] + "." + text[len(text)-scale:]
	}
	return sign + text, len(sign)+len(text) <= maxDigits
}

func powerOf256(exponent int) *big.Int { return new(big.Int).Lsh(big.NewInt(1), uint(8*exponent)) }

// scaled is the number ±digits × 10^-scale. The digits have no leading zeros.
type scaled struct {
	negative bool
	digits   string
	scale    int
}

func parseScaled(text string) (s scaled, ok bool) {
	if len(text) > maxDigits {
		return s, false
	}
	text, s.negative = strings.CutPrefix(text, "-")
	if e := strings.IndexAny(text, "eE"); e >= 0 {
		exponent, err := strconv.ParseInt(text[e+1:], 10, 16)
		if err != nil {
			return s, false
		}
		text, s.scale = text[:e], -int(exponent)
	}
	whole, fraction, _ := strings.Cut(text, ".")
	s.digits, s.scale = strings.TrimLeft(whole+fraction, "0"), s.scale+len(fraction)
	return s, whole != "" && strings.TrimLeft(s.digits, "0123456789") == ""
}

// rescale changes the scale, unless that would round the number or need more digits than precision.
func (s *scaled) rescale(scale, precision int) bool {
	if s.digits != "" {
		significant := strings.TrimRight(s.digits, "0")
		length := len(s.digits) + scale - s.scale
		if length < len(significant) || length > precision {
			return false
		}
		s.digits = significant + strings.Repeat("0", length-len(significant))
	}
	s.scale = scale
	return true
}

// twosComplement returns ±digits in as few bytes as possible, but at least size.
func (s *scaled) twosComplement(size int) []byte {
	i, _ := new(big.Int).SetString("0"+s.digits, 10) // parseScaled has checked the digits
	if !s.negative || i.Sign() == 0 {
		return i.FillBytes(make([]byte, max(size, i.BitLen()/8+1)))
	}
	size = max(size, new(big.Int).Sub(i, big.NewInt(1)).BitLen()/8+1)
	return i.Sub(powerOf256(size), i).FillBytes(make([]byte, size))
}
