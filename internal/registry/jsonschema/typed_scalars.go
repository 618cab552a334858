package jsonschema

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"ottla/internal/registry/typed"
)

var errLoneSurrogate = errors.New("the string has half of a surrogate pair, which UTF-8 cannot hold")

// unquote reads the string that begins here. It is not exact if U+FFFD stands for a lone surrogate.
func (r *rowReader) unquote() (b []byte, exact bool, err error) {
	r.at++
	start := r.at
	rest, escaped, err := r.scanString()
	if !escaped {
		return r.payload[start : start+len(rest)], true, err
	}
	b, exact = r.arena.Bytes(len(rest))[:0], true
	for {
		i := strings.IndexByte(rest, '\\')
		if i < 0 {
			return append(b, rest...), exact, nil
		}
		b = append(b, rest[:i]...)
		var c rune
		if c, rest = cutEscape(rest[i:]); c < 0 {
			return nil, false, r.here(errors.New("the string has an invalid escape"))
		}
		if utf16.IsSurrogate(c) {
			low, after := cutEscape(rest)
			if c = utf16.DecodeRune(c, low); c == utf8.RuneError {
				exact = false
			} else {
				rest = after
			}
		}
		b = utf8.AppendRune(b, c)
	}
}

// cutEscape returns -1 unless s begins with an escape.
func cutEscape(s string) (c rune, rest string) {
	if len(s) < 2 || s[0] != '\\' {
		return -1, s
	}
	if i := strings.IndexByte(`"\/bfnrt`, s[1]); i >= 0 {
		return rune("\"\\/\b\f\n\r\t"[i]), s[2:]
	}
	if len(s) >= 6 && s[1] == 'u' {
		if n, err := strconv.ParseUint(s[2:6], 16, 16); err == nil {
			return rune(n), s[6:]
		}
	}
	return -1, s
}

func (r *rowReader) fromString(kind typed.Kind) (v typed.Value, err error) {
	b, exact, err := r.unquote()
	switch {
	case err != nil:
	case !exact:
		err = errLoneSurrogate
	case kind == typed.Date:
		t, err := time.Parse(time.DateOnly, view(b))
		if err != nil {
			return v, fmt.Errorf("expected a date such as 2024-12-31, found %.50q", b)
		}
		return typed.OfInt(t.Unix() / (24 * 60 * 60)), nil
	case kind == typed.TimestampTZ:
		return r.timeValue(view(b))
	case kind == typed.Binary:
		b, err = base64.StdEncoding.AppendDecode(r.arena.Bytes(len(b))[:0], b)
	}
	return typed.OfBytes(b), err
}

// timeValue also takes the forms of ISO 8601 that Python and Java write. A time without a zone counts as UTC.
func (r *rowReader) timeValue(written string) (typed.Value, error) {
	text := strings.ToUpper(strings.Replace(written, " ", "T", 1)) // as RFC 3339 allows
	layouts := []string{"2006-01-02T15:04:05", "2006-01-02T15:04"}
	zoneAt := strings.LastIndexAny(text, "Z+-")
	if zoneAt > len(time.DateOnly) {
		layouts = []string{
			time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05Z07", "2006-01-02T15:04Z07:00",
		}
	}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			r.arena.Inexact = r.arena.Inexact || zoneAt <= len(time.DateOnly) || isFinerThanMicros(text[:zoneAt])
			return r.arena.Timestamp(t), nil
		}
	}
	return typed.Value{}, fmt.Errorf("expected a time such as 2024-12-31T23:59:59Z, found %.50q", written)
}

// isFinerThanMicros takes a time without its zone. It also sees the digits beyond nine, which time.Parse ignores.
func isFinerThanMicros(text string) bool {
	point := strings.IndexAny(text, ".,")
	return point >= 0 && len(strings.TrimRight(text[point+1:], "0")) > 6
}

// fromInfinite reads the strings that Kafka Connect writes for the numbers that JSON lacks.
func (r *rowReader) fromInfinite() (typed.Value, error) {
	b, _, err := r.unquote()
	switch view(b) {
	case "NaN":
		return typed.OfFloat(math.NaN()), err
	case "Infinity":
		return typed.OfFloat(math.Inf(1)), err
	case "-Infinity":
		return typed.OfFloat(math.Inf(-1)), err
	}
	return typed.Value{}, errors.New("expected number, found string")
}

// fromUnscaled reads a decimal in base64, which Kafka Connect writes by default although its schema says number.
func (r *rowReader) fromUnscaled(t *typed.Type) (typed.Value, error) {
	const maxBytes = 16
	v, err := r.fromString(typed.Binary)
	if err != nil {
		return v, err
	}
	if len(v.Bytes) == 0 || len(v.Bytes) > maxBytes {
		return v, typed.OutOfRange("expected a decimal of 1 to %d bytes, found %d", maxBytes, len(v.Bytes))
	}
	return r.arena.Decimal(t, view(typed.AppendDigits(r.arena.Bytes(3 * maxBytes)[:0], v.Bytes)), -t.Scale)
}

func (r *rowReader) fromNumber(c *column) (v typed.Value, err error) {
	number, err := r.number()
	if err != nil {
		return v, err
	}
	t := &c.typ
	if number.text[0] == '-' && t.Kind != typed.Double && t.Kind != typed.Float && isZero(number.text) {
		r.arena.Inexact = true // only floating-point columns have -0
	}
	var fits bool
	switch t.Kind {
	case typed.Decimal:
		digits, exponent := r.digitsOf(number.text)
		return r.arena.Decimal(t, digits, exponent)
	case typed.Float:
		v, fits = floatValue(number.text, 32)
	case typed.Double:
		v, fits = floatValue(number.text, 64)
		if !c.isBinaryFloat && !readsBack(number.text, v.Float()) {
			r.arena.Inexact = true
		}
	case typed.Long:
		v, fits = r.integer(number.text, math.MinInt64, math.MaxInt64)
	case typed.TimestampTZ: // Kafka Connect's, in milliseconds
		v, fits = r.integer(number.text, math.MinInt64/1000, math.MaxInt64/1000)
		v.Int *= 1000
	default:
		v, fits = r.integer(number.text, math.MinInt32, math.MaxInt32)
	}
	if fits {
		return v, nil
	}
	failure := fmt.Errorf
	if t.Kind == typed.TimestampTZ { // the other columns hold all values of Kafka Connect's types
		failure = typed.OutOfRange
	}
	return v, failure("a column of type %s cannot hold %.50s", t.Kind, number.text)
}

// digitsOf returns a number as signed digits × 10^exponent.
func (r *rowReader) digitsOf(text string) (digits string, exponent int) {
	d := parseDecimal(text)
	b := r.arena.Bytes(len(d.digits) + 2)[:0]
	if d.sign < 0 {
		b = append(b, '-')
	}
	return view(append(append(b, '0'), d.digits...)), d.exponent
}

func isPlainInteger(text string) bool {
	for _, c := range []byte(text) {
		if c == '.' || c > '9' {
			return false
		}
	}
	return true
}

func (r *rowReader) integer(text string, least, most int64) (typed.Value, bool) {
	const maxZeros = 18
	if !isPlainInteger(text) { // 1.0 and 1e3 are integers too
		digits, zeros := r.digitsOf(text)
		if zeros < 0 || zeros > maxZeros {
			return typed.Value{}, false
		}
		text = digits + strings.Repeat("0", zeros)
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return typed.OfInt(n), err == nil && least <= n && n <= most
}

// floatValue rounds as every consumer does, but not to zero or infinity. Nor does it change a plain integer, which
// may be an id that consumers read exactly.
func floatValue(text string, bits int) (typed.Value, bool) {
	x, err := strconv.ParseFloat(text, bits)
	fits := err == nil
	switch {
	case x == 0:
		fits = isZero(text)
	case fits && math.Abs(x) >= 1<<53 && isPlainInteger(text):
		fits = text == strconv.FormatFloat(x, 'f', -1, bits) || text == strconv.FormatFloat(x, 'f', 0, bits)
	}
	return typed.OfFloat(x), fits
}

func isZero(number string) bool {
	rest := strings.TrimLeft(number, "-0.")
	return rest == "" || rest[0] == 'e' || rest[0] == 'E'
}

// readsBack reports whether x, which is the double nearest to a number, prints as that number.
func readsBack(number string, x float64) bool {
	const safeDigits, smallestNormal = 15, 0x1p-1022
	switch size := math.Abs(x); {
	case size == 0, len(number) <= safeDigits && size >= smallestNormal:
		return true
	case size > 1<<53 && isPlainInteger(number) && number != strconv.FormatFloat(x, 'f', 0, 64):
		return false // a cast to an integer would give other digits
	}
	var printed, a, b [32]byte
	shortest := strconv.AppendFloat(printed[:0], x, 'e', -1, 64)
	return bytes.Equal(appendSignificant(a[:0], number), appendSignificant(b[:0], shortest))
}

// appendSignificant appends the digits of a number without its exponent, and without the zeros at both ends.
func appendSignificant[T string | []byte](digits []byte, number T) []byte {
	for i := 0; i < len(number) && number[i] <= '9'; i++ {
		if number[i] >= '0' {
			digits = append(digits, number[i])
		}
	}
	return bytes.Trim(digits, "0")
}
