package admin

import (
	"testing"
	"time"
)

func TestDurationsTakeDays(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"7d": 168 * time.Hour, "1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, "-1d30m": -1470 * time.Minute,
		"0": 0, "0d": 0, "90s": 90 * time.Second, "-1s": -time.Second,
		"1 d": 24 * time.Hour, "1.5 h": 90 * time.Minute, "5 min": 5 * time.Minute, "250 ms": 250 * time.Millisecond,
		"1d 12h": 36 * time.Hour,
	} {
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("%s is %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{
		"", "7", "d", "1d12", "1d-1h", "7days", "200000d", "106751d24h", "1 0s", "5 mins", "5m s",
	} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}

func TestConfigValuesTakeDurationsAndSizes(t *testing.T) {
	for _, c := range [][3]string{
		{"retention.ms", "7d", "604800000"}, {"log.retention.hours", "1d12h", "36"}, {"retention.ms", "-1", "-1"},
		{"retention.ms", "-1ms", "-1ms"}, {"log.retention.hours", "90m", "90m"}, {"retention.bytes", "5m", "5m"},
		{"retention.ms", "1 d", "86400000"}, {"retention.bytes", "10MB", "10000000"},
		{"segment.bytes", "1 GiB", "1073741824"},
		{"retention.bytes", "4.1MB", "4100000"}, {"retention.bytes", "-1MB", "-1MB"}, {"retention.ms", "no limit", "-1"},
		{"leader.replication.throttled.rate", "1.5 KiB/s", "1536"}, {"retention.ms", "10MB", "10MB"},
	} {
		if got := ConfigValue(c[0], c[1]); got != c[2] {
			t.Errorf("%s=%s is sent as %s, want %s", c[0], c[1], got, c[2])
		}
	}
}
