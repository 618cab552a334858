package config

import (
	"testing"
	"time"
)

func TestShareResetDuration(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"by_duration:P1DT2H3M4.5S": 26*time.Hour + 3*time.Minute + 4500*time.Millisecond,
		"by_duration:pt0,25s":      250 * time.Millisecond,
		"by_duration:P999999999D":  200 * 365 * 24 * time.Hour,
	} {
		if got, ok := ShareResetDuration(value); !ok || got != want {
			t.Errorf("%s: %v, %t", value, got, ok)
		}
	}
	if _, ok := ShareResetDuration("latest"); ok {
		t.Error("latest has a duration")
	}
}
