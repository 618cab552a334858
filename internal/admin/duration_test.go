package admin

import (
	"testing"
	"time"
)

func TestDurationsTakeDays(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"7d": 168 * time.Hour, "1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, "-1d30m": -1470 * time.Minute,
		"0": 0, "0d": 0, "90s": 90 * time.Second, "-1s": -time.Second,
	} {
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("%s is %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "7", "d", "1d12", "1d-1h", "7days", "200000d", "106751d24h"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}

func TestConfigValuesTakeDurations(t *testing.T) {
	for _, c := range [][3]string{
		{"retention.ms", "7d", "604800000"}, {"log.retention.hours", "1d12h", "36"}, {"retention.ms", "-1", "-1"},
		{"retention.ms", "-1ms", "-1ms"}, {"log.retention.hours", "90m", "90m"}, {"retention.bytes", "5m", "5m"},
	} {
		if got := ConfigValue(c[0], c[1]); got != c[2] {
			t.Errorf("%s=%s is sent as %s, want %s", c[0], c[1], got, c[2])
		}
	}
}
