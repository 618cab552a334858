package admin

import (
	"strconv"
	"strings"
	"time"

	"ottla/internal/base/phrase"
)

var configUnits = map[string]time.Duration{
	"ms": time.Millisecond, "seconds": time.Second, "secs": time.Second, "minutes": time.Minute, "hours": time.Hour,
}

// NoLimit is how the console prints a retention of -1.
const NoLimit = "no limit"

// ConfigValue converts a duration such as 7d to the unit that ends the config's name, as in retention.ms, and a
// size such as 10MB to bytes. It returns any other value unchanged, for the broker to accept or refuse. That includes
// a negative duration, which could turn into -1 (no limit), and one that is not a whole number of units.
func ConfigValue(name, value string) string {
	if value == NoLimit && strings.HasPrefix(strings.TrimPrefix(name, "log."), "retention.") {
		return "-1"
	}
	isSize := strings.Contains(name+".", ".bytes.") || strings.HasSuffix(name, ".throttled.rate")
	if size, err := phrase.ParseSize(value); isSize && err == nil && strings.ContainsAny(value, "bB") {
		return strconv.FormatInt(size, 10)
	}
	unit := configUnits[name[strings.LastIndex(name, ".")+1:]]
	d, err := ParseDuration(value)
	if unit == 0 || err != nil || d < 0 || d%unit != 0 {
		return value
	}
	return strconv.FormatInt(int64(d/unit), 10)
}

// FormatMillis writes milliseconds in the largest unit of ParseDuration that divides them, such as 7d or 7ms.
func FormatMillis(ms int64) string {
	units := []string{"ms", "s", "m", "h", "d"}
	for _, factor := range []int64{1000, 60, 60, 24} {
		if ms == 0 || ms%factor != 0 {
			break
		}
		ms, units = ms/factor, units[1:]
	}
	return strconv.FormatInt(ms, 10) + units[0]
}
