package admin

import (
	"strconv"
	"strings"
	"time"
)

var configUnits = map[string]time.Duration{
	"ms": time.Millisecond, "seconds": time.Second, "secs": time.Second, "minutes": time.Minute, "hours": time.Hour,
}

// ConfigValue converts a duration such as 7d to the unit that ends the config's name, as in
// retention.ms. It returns any other value unchanged, for the broker to accept or refuse. That includes
// a negative duration, which could turn into -1 (no limit), and one that is not a whole number of units.
func ConfigValue(name, value string) string {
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
