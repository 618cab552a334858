package admin

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// MomentForms says what ParseMoment accepts, for help texts and errors.
const MomentForms = "a time with its zone such as 2026-01-02T15:04:05Z, Unix seconds or milliseconds, " +
	"or an age such as 90m or 2d"

const (
	unixSecondsDigits, unixMillisDigits = 10, 13
	// maxClockSkew is how far the brokers' clocks, which date the moments, may be ahead of the caller's.
	maxClockSkew = time.Minute
)

// ParseMoment reads the value of --at: one of MomentForms, or a time as the console prints it. It accepts the @ of a
// Position, and "-90m" or "90m ago" for an age. It refuses a time without a zone, which could be off by hours.
func ParseMoment(text string, now time.Time) (time.Time, error) {
	t, err := parseMoment(strings.TrimPrefix(strings.TrimSpace(text), "@"), now)
	switch {
	case err != nil:
		return time.Time{}, fmt.Errorf("invalid --at %q: %w", text, err)
	case t.After(now.Add(maxClockSkew)):
		return time.Time{}, fmt.Errorf("invalid --at %q: that is in the future; it is now %s", text, FormatMoment(now))
	case t.Unix() <= 0: // callers take the zero time for the newest moment
		return time.Time{}, fmt.Errorf("invalid --at %q: no backup reaches back that far", text)
	}
	return t, nil
}

func parseMoment(text string, now time.Time) (time.Time, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && len(text) == unixMillisDigits {
		return time.UnixMilli(n), nil
	} else if err == nil && len(text) == unixSecondsDigits {
		return time.Unix(n, 0), nil
	}
	if age, err := ParseDuration(strings.TrimSuffix(text, " ago")); err == nil {
		return now.Add(-age.Abs()), nil
	}
	text = strings.NewReplacer(" UTC", "Z", " +", "+", " -", "-", " ", "T").Replace(text)
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04"} {
		for _, zone := range []string{"Z07:00", "Z0700", "Z07"} {
			if t, err := time.Parse(layout+zone, text); err == nil {
				return t, nil
			}
		}
		if _, err := time.Parse(layout, text); err == nil {
			return time.Time{}, errors.New("it has no time zone; append Z for UTC, or an offset such as +02:00")
		}
	}
	return time.Time{}, errors.New("use " + MomentForms)
}
