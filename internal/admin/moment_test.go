package admin

import (
	"strings"
	"testing"
	"time"
)

func TestParseMoment(t *testing.T) {
	want := time.Date(2026, 1, 2, 15, 4, 0, 0, time.UTC)
	now := want.Add(36 * time.Hour)
	for _, text := range []string{FormatMoment(want), "36h"} {
		if got, err := ParseMoment(text, now); err != nil || !got.Equal(want) {
			t.Errorf("%q: got %v, %v", text, got, err)
		}
	}
	for text, cause := range map[string]string{
		"2026-01-02 15:04:00": "no time zone", "2027-01-02T15:04:00Z": "future", "0": "that far",
	} {
		if _, err := ParseMoment(text, now); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: got %v, want %q", text, err, cause)
		}
	}
}
