package avro

import (
	"math"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"
)

// appendQuoted appends UTF-8 text as a JSON string, with the escapes that Java's Jackson chooses.
func appendQuoted[T string | []byte](out []byte, text T) []byte {
	out = append(out, '"')
	for i := range len(text) {
		if c := text[i]; c >= ' ' && c != '"' && c != '\\' {
			out = append(out, c)
		} else {
			out = appendEscape(out, c)
		}
	}
	return append(out, '"')
}

// appendLatin1 appends a JSON string with one character for each byte.
func appendLatin1(out, b []byte) []byte {
	out = append(out, '"')
	for _, c := range b {
		if strconv.IsPrint(rune(c)) && c != '"' && c != '\\' {
			out = utf8.AppendRune(out, rune(c))
		} else {
			out = appendEscape(out, c)
		}
	}
	return append(out, '"')
}

func parseLatin1(text string) ([]byte, bool) {
	b := make([]byte, 0, len(text))
	for _, r := range text {
		if r > math.MaxUint8 {
			return nil, false
		}
		b = append(b, byte(r))
	}
	return b, true
}

func appendEscape(out []byte, c byte) []byte {
	if i := strings.IndexByte("\"\\\b\f\n\r\t", c); i >= 0 {
		return append(out, '\\', `"\bfnrt`[i])
	}
	const digits = "0123456789ABCDEF"
	return append(out, '\\', 'u', '0', '0', digits[c>>4], digits[c&15])
}

// appendFloat appends f as JSON, and never as an integer, so that a union can tell the two apart.
func appendFloat(out []byte, f float64, bits int) []byte {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(out, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(out, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(out, `"-Infinity"`...)
	case size >= 1e21 || size > 0 && size < 1e-6:
		return strconv.AppendFloat(out, f, 'e', -1, bits)
	case f == math.Trunc(f):
		return append(strconv.AppendFloat(out, f, 'f', -1, bits), ".0"...)
	}
	return strconv.AppendFloat(out, f, 'f', -1, bits)
}

// appendJavaFloat appends a number as Java prints a float or a double, such as 0.5 or 1.0E10.
func appendJavaFloat(out []byte, number string, bits int) []byte {
	f, _ := parseFloat(number, bits) // the syntax is valid, and Java too overflows to infinity
	if size := math.Abs(f); f == 0 || size >= 1e-3 && size < 1e7 || math.IsNaN(f) || math.IsInf(f, 0) {
		return appendFloat(out, f, bits)
	}
	text := strconv.FormatFloat(f, 'E', -1, bits)
	if !strings.Contains(text, ".") {
		text = strconv.FormatFloat(f, 'E', 1, bits)
	}
	mantissa, exponent, _ := strings.Cut(text, "E")
	out = append(append(out, mantissa...), 'E')
	if exponent[0] == '-' {
		out = append(out, '-')
	}
	return append(out, strings.TrimLeft(exponent, "+-0")...)
}

// parseFloat is strconv.ParseFloat, except that it is also quick for short numbers at the ends of the range
// of a double, such as 5e-324. A megabyte of those takes strconv seconds.
func parseFloat(text string, bits int) (float64, error) {
	e := strings.IndexAny(text, "eE")
	if e < 0 || len(text) > 100 || len(strings.TrimLeft(text[e+1:], "+-0")) != 3 {
		return strconv.ParseFloat(text, bits)
	}
	precise, _, err := big.ParseFloat(text, 10, 512, big.ToNearestEven)
	if err != nil {
		return 0, err
	}
	f, _ := precise.Float64()
	if bits == 32 {
		f = float64(float32(f))
	}
	if math.IsInf(f, 0) {
		return f, strconv.ErrRange
	}
	return f, nil
}

func isNonFinite(text string) bool { return text == "NaN" || text == "Infinity" || text == "-Infinity" }
