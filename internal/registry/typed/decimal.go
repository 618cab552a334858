package typed

import (
	"cmp"
	"encoding/binary"
	"math/big"
	"math/bits"
	"strconv"
	"strings"
)

// MaxPrecision is the most digits of a decimal.
const MaxPrecision = 38

// ParseDecimal returns the type for Kafka Connect's parameters, of which precision may be empty, and whether a table
// can have it.
func ParseDecimal(precision, scale string) (Type, bool) {
	p, badPrecision := strconv.Atoi(cmp.Or(precision, strconv.Itoa(MaxPrecision)))
	s, badScale := strconv.Atoi(scale)
	ok := badPrecision == nil && badScale == nil && 0 <= s && max(s, 1) <= p && p <= MaxPrecision
	return Type{Kind: Decimal, Precision: p, Scale: s}, ok
}

// Decimal returns digits × 10^exponent as a value of t, without rounding. The digits may follow a minus sign.
func (a *Arena) Decimal(t *Type, digits string, exponent int) (Value, error) {
	negative, significant := strings.HasPrefix(digits, "-"), strings.Trim(digits, "-0")
	zeros := len(digits) - len(strings.TrimRight(digits, "0")) + exponent + t.Scale
	if significant == "" {
		zeros = 0
	}
	if zeros < 0 || len(significant)+zeros > t.Precision {
		return Value{}, OutOfRange("the number does not fit into decimal(%d,%d)", t.Precision, t.Scale)
	}
	var high, low uint64
	for i := range len(significant) + zeros {
		var digit, carry uint64
		if i < len(significant) {
			digit = uint64(significant[i] - '0')
		}
		overflow, product := bits.Mul64(low, 10)
		low, carry = bits.Add64(product, digit, 0)
		high = 10*high + overflow + carry
	}
	return a.Unscaled(negative, high, low), nil
}

// Unscaled returns the decimal whose unscaled number has the magnitude high × 2^64 + low.
func (a *Arena) Unscaled(negative bool, high, low uint64) Value {
	if negative {
		var borrow uint64
		low, borrow = bits.Sub64(0, low, 0)
		high = -high - borrow
	}
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(a.Bytes(16)[:0], high), low)
	return OfBytes(TrimSign(b))
}

// TrimSign returns a number in big-endian two's complement without the leading bytes that only repeat its sign.
func TrimSign(b []byte) []byte {
	for len(b) > 1 && int8(b[0]) == int8(b[1])>>7 {
		b = b[1:]
	}
	return b
}

// AppendDigits appends the sign and digits of b, a number in big-endian two's complement.
func AppendDigits(digits, b []byte) []byte {
	var n int64
	if len(b) > 0 && b[0] >= 0x80 {
		n = -1
	}
	if len(b) > 8 {
		large := new(big.Int).Lsh(big.NewInt(n), uint(8*len(b)))
		return large.Add(large, new(big.Int).SetBytes(b)).Append(digits, 10)
	}
	for _, c := range b {
		n = n<<8 | int64(c)
	}
	return strconv.AppendInt(digits, n, 10)
}
