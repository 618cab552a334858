package admin

import (
	"strings"
	"testing"
	"time"
)

func TestParseMoment(t *testing.T) {
	want := time.Date(2026, 1, 2, 15, 4, 0, 0, time.UTC)
	now := want.Add(36 * time.Hour)
	for _, text := range []string{
		FormatMoment(want), "2026-01-02T15:04:00Z", "@2026-01-02T15:04:00Z", "2026-01-02T17:04:00.000+02:00",
		"2026-01-02 15:04:00 UTC", "2026-01-02T15:04Z", "1767366240000", "36h", "-36h", "1d12h ago",
		"2026-01-02T16:04:00+0100", "2026-01-02 16:04:00.000+01", "2026-01-02 09:34:00 -0530", "2026-01-02T16:04+01",
		"1767366240", "@1767366240",
	} {
		if got, err := ParseMoment(text, now); err != nil || !got.Equal(want) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for text, cause := range map[string]string{
		"": MomentForms, "yesterday": MomentForms, "17673662400": MomentForms, "2026-01-02": MomentForms,
		"2026-01-02 15:04:00": "no time zone", "2027-01-02T15:04:00Z": "future", "0001-01-01T00:00:00Z": "that far",
	} {
		if _, err := ParseMoment(text, now); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: got %v, want %q", text, err, cause)
		}
	}
}
