package phrase

import (
	"strings"
	"testing"
	"time"
)

var (
	moment = time.Date(2026, 1, 2, 15, 4, 0, 0, time.UTC)
	now    = moment.Add(36 * time.Hour).In(time.FixedZone("Tokyo", 9*60*60))
)

func TestParseTimeAcceptsEveryForm(t *testing.T) {
	for want, texts := range map[time.Time][]string{
		moment: {
			FormatMoment(moment), "2026-01-02T15:04:00Z", "@2026-01-02T15:04:00Z", "2026-01-02T17:04:00.000+02:00",
			"2026-01-02 15:04:00 UTC", "2026-01-02T15:04Z", "2026-01-02t15:04:00z", "2026-01-02T16:04:00+0100",
			"2026-01-02 16:04:00.000+01", "2026-01-02 09:34:00 -0530", "2026-01-02T16:04+01",
			"1767366240000", "1767366240", " @1767366240 ", "36h", "-36h", "1d12h ago",
		},
		moment.Add(250 * time.Millisecond): {"1767366240250", "2026-01-02T15:04:00.25Z"},
		moment.Truncate(24 * time.Hour):    {"2026-01-02Z", "2026-01-02 UTC"},
		time.Unix(0, 0):                    {"0", "1970-01-01T00:00:00Z"},
		time.Unix(1e9, 0):                  {"1000000000", "1000000000000"},
	} {
		for _, text := range texts {
			if got, err := ParseTime(text, now); err != nil || !got.Equal(want) {
				t.Errorf("%q: got %v, %v", text, got, err)
			}
		}
	}
}

func TestParseTimeRefusesWhatIsAmbiguousOrAbsurd(t *testing.T) {
	for _, text := range []string{
		"", "@", "yesterday", "2026", "20261012", "2026101215", "202610121530", "20261012153000", "999999999",
		"17673662400", "1767366240000000", "1767366240000000000", "99999999999999999999", "1767366240.5",
		"-1", "-0", "-1767366240", "+90m", "6M", "30000d", "0026-01-02T15:04:00Z", "0026-01-02", "2026-02-30T15:04Z",
		"2026-01-02-15", "2026-01-02+15:04", "2026-03-29 02:30 CET", "01/02/2026", "15:04",
	} {
		for _, parse := range []func(string, time.Time) (time.Time, error){ParseTime, ParseTimeInUTC} {
			if got, err := parse(text, now); err == nil || !strings.Contains(err.Error(), TimeForms) {
				t.Errorf("%q: got %v, %v", text, got, err)
			}
		}
	}
}

func TestTimeWithoutZoneIsUTCOrRefused(t *testing.T) {
	for text, want := range map[string]time.Time{
		"2026-01-02 15:04:00": moment, "2026-01-02T15:04": moment, "2026-01-02": moment.Truncate(24 * time.Hour),
	} {
		if got, err := ParseTimeInUTC(text, now); err != nil || !got.Equal(want) {
			t.Errorf("%q in UTC: got %v, %v", text, got, err)
		}
		if _, err := ParseTime(text, now); err == nil || !strings.Contains(err.Error(), "no time zone") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}
