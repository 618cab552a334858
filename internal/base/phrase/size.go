package phrase

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"unicode"
)

var sizeUnits = map[string]float64{
	"": 1, "b": 1, "bytes": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "pib": 1 << 50, "eib": 1 << 60,
}

// Size writes bytes with a decimal unit and up to three digits, such as "1.5 GB".
func Size(bytes int64) string {
	amount, units := float64(bytes), []string{"bytes", "kB", "MB", "GB", "TB"}
	for amount >= 999.5 && len(units) > 1 {
		amount, units = amount/1000, units[1:]
	}
	if amount >= 100 {
		return strconv.FormatFloat(amount, 'f', 0, 64) + " " + units[0]
	}
	return strconv.FormatFloat(amount, 'g', 3, 64) + " " + units[0]
}

// ParseSize reads bytes, or bytes per second, as a person writes them and as the commands and the console print them:
// 1000000, 50MB, "1.5 GiB/s". It rounds to whole bytes.
func ParseSize(text string) (int64, error) {
	text = strings.TrimSuffix(strings.ToLower(text), "/s")
	number := strings.TrimRightFunc(text, unicode.IsLetter)
	unit, known := sizeUnits[text[len(number):]]
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	n *= unit
	if inRange := n == 0 || (n >= 1 && n < math.MaxInt64); err != nil || !known || !inRange {
		return 0, errors.New("use a number of bytes with an optional unit (kB, MB, GB, KiB, MiB or GiB), such as 50MB")
	}
	return int64(math.Round(n)), nil
}
