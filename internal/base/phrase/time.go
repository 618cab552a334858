package phrase

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"ottla/internal/base/lazy"
)

// TimeForms says what ParseTime accepts, for help texts and errors.
const TimeForms = "a time with its zone such as 2026-01-02T15:04:05Z, Unix seconds (10 digits) or milliseconds " +
	"(13 digits), or an age such as 90m or 2d"

var (
	errNotATime = errors.New("not a time; use " + TimeForms)
	errNoZone   = errors.New("it has no time zone; use " + TimeForms)
)

// ParseTime reads a time that a person gives: one of TimeForms, or a time as a command or the console prints it. It
// accepts a leading @, and "-90m" or "90m ago" for an age. It refuses a time without a zone, which could be off by
// hours.
func ParseTime(text string, now time.Time) (time.Time, error) {
	text = strings.TrimPrefix(strings.TrimSpace(text), "@")
	n, _ := strconv.ParseInt(text, 10, 64) // out of both ranges after an error
	age, ageErr := ParseDuration(strings.TrimSuffix(text, " ago"))
	switch {
	case text == "0" || (n >= 1e12 && n < 1e13):
		return time.UnixMilli(n), nil
	case n >= 1e9 && n <= now.AddDate(1, 0, 0).Unix(): // 2026101215 is a date and an hour, not the year 2034
		return time.Unix(n, 0), nil
	case ageErr == nil && text[0] != '+' && text != "-0":
		return since1970(now.Add(-age.Abs()), nil)
	}
	text = strings.NewReplacer(" UTC", "Z", " Z", "Z", " +", "+", " -", "-", " ", "T").Replace(strings.ToUpper(text))
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			return since1970(t, errNoZone)
		}
		zones := []string{"Z07:00", "Z0700", "Z07"}
		if layout == time.DateOnly { // the end of 2026-01-02-15 is more likely an hour than an offset
			zones = []string{"Z"}
		}
		for _, zone := range zones {
			if t, err := time.Parse(layout+zone, text); err == nil {
				return since1970(t, nil)
			}
		}
	}
	return time.Time{}, errNotATime
}

func since1970(t time.Time, err error) (time.Time, error) {
	if t.Year() < 1970 {
		return time.Time{}, errors.New("it is before 1970; use " + TimeForms)
	}
	return t, err
}

// ParseTimeInUTC is ParseTime for a field that is labelled or documented as UTC, and so needs no zone.
func ParseTimeInUTC(text string, now time.Time) (time.Time, error) {
	t, err := ParseTime(text, now)
	if errors.Is(err, errNoZone) {
		return t, nil
	}
	return t, err
}

var (
	leadingDays = lazy.Regexp(`^([+-]?)(\d+(?:\.\d+)?)d(\d.*)?$`)
	spacedUnit  = lazy.Regexp(`(\d) ?(?:(m)in|(ms|[smhd]))\b`)
	spacedPart  = lazy.Regexp(`([a-z]) (\d)`)
)

// ParseDuration is time.ParseDuration with the unit d, which is 24 hours and comes first: 7d, 1d12h. It also
// takes what the console prints: "1.5 d", "5 min".
func ParseDuration(text string) (time.Duration, error) {
	text = spacedPart().ReplaceAllString(spacedUnit().ReplaceAllString(text, "$1$2$3"), "$1$2")
	invalid := errors.New("use a number with a unit (ms, s, m, h or d), such as 30s, 7d or 1d12h, of at most 292 years")
	m := leadingDays().FindStringSubmatch(text)
	if m == nil {
		m = []string{text, "", "0", text}
	} else if m[3] == "" {
		m[3] = "0"
	}
	daysAsHours, daysErr := time.ParseDuration(m[2] + "h")
	rest, restErr := time.ParseDuration(m[3])
	if daysErr != nil || restErr != nil || daysAsHours > (math.MaxInt64-max(rest, 0))/24 {
		return 0, invalid
	}
	if m[1] == "-" {
		return -(24*daysAsHours + rest), nil
	}
	return 24*daysAsHours + rest, nil
}
