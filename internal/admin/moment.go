package admin

import (
	"fmt"
	"time"

	"ottla/internal/base/phrase"
)

// maxClockSkew is how far the brokers' clocks, which date the moments, may be ahead of the caller's.
const maxClockSkew = time.Minute

// ParseMoment reads the value of --at, which is a time that a backup can have.
func ParseMoment(text string, now time.Time) (time.Time, error) {
	t, err := phrase.ParseTime(text, now)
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
