package config

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// ShareResetDuration returns the duration in a valid value of share.auto.offset.reset, or false if
// the value is not of the form by_duration. Durations beyond 200 years count as that long.
func ShareResetDuration(value string) (time.Duration, bool) {
	text, byDuration := strings.CutPrefix(value, "by_duration:")
	parts := isoDuration().FindStringSubmatch(text)
	if !byDuration || parts == nil {
		return 0, false
	}
	var seconds float64
	for group, unit := range map[int]float64{1: 24 * 60 * 60, 3: 60 * 60, 4: 60, 5: 1} {
		if part := parts[group]; part != "" {
			n, _ := strconv.ParseFloat(strings.Replace(part[:len(part)-1], ",", ".", 1), 64) // isoDuration checked it
			seconds += n * unit
		}
	}
	const longest = 200 * 365 * 24 * 60 * 60
	return time.Duration(math.Round(min(seconds, longest) * float64(time.Second))), true
}
