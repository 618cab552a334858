package log

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/vfs"
)

func TestAStepOfTheClockCountsUntilItIsOlderThanThePeriod(t *testing.T) {
	const day = 24 * time.Hour
	var c clockSteps
	for _, at := range []struct {
		what                string
		uptime, ahead, want time.Duration
	}{
		{"a small correction", time.Hour, time.Second, 0},
		{"a step forward", day, 30 * day, 30 * day},
		{"just within the period", 8 * day, 30 * day, 30 * day},
		{"after the period", 8*day + time.Second, 30 * day, 0},
		{"another step", 9 * day, 40 * day, 10 * day},
		{"its correction", 10 * day, 30 * day, 0},
		{"a step back", 11 * day, 10 * day, 0},
		{"its correction", 12 * day, 30 * day, 20 * day},
	} {
		if got := c.steppedMs(at.uptime, at.ahead, (7 * day).Milliseconds()); got != at.want.Milliseconds() {
			t.Errorf("%s: %d ms, want %v", at.what, got, at.want)
		}
	}
}

func TestManyStepsOfTheClockAreFewAndAddUp(t *testing.T) {
	var c clockSteps
	for n := range time.Duration(1000) {
		if got := c.steppedMs(n, n*time.Hour, hourMs); got != int64(n)*hourMs || len(c.steps) > maxClockSteps {
			t.Fatalf("%d steps of an hour are %d ms in %d entries", n, got, len(c.steps))
		}
	}
}

func TestAStepOfTheClockExpiresNoRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openAging(t, vfs.NewMem())
		l.write(nowMs(), 0)
		l.expectStartAfter(9*time.Hour, 0)
		systemClock.mu.Lock() // those hours turn out to have been a step
		systemClock.steps = []clockStep{{time.Since(processStart), 9 * time.Hour}}
		systemClock.mu.Unlock()
		defer func() { systemClock = clockSteps{} }()

		l.expectStartAfter(9*time.Hour, 0)
		if age := l.Arrival(0, 1).Age(); age.NewestMs != 9*hourMs {
			t.Errorf("a follower would take the record for %d ms old", age.NewestMs)
		}
		l.expectStartAfter(time.Hour+time.Second, 1)
		if err := l.store.Close(); err != nil {
			t.Fatal(err)
		}
	})
}
