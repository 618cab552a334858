package vitals

import (
	"testing"
	"time"

	"ottla/internal/meta/fitness"
)

func TestAThrottledProcessWakesUpLateInEveryInterval(t *testing.T) {
	const period, quota = 100 * time.Millisecond, 3 * time.Millisecond
	runsAt := func(due time.Time) time.Time {
		began := due.Truncate(period)
		if due.Sub(began) < quota {
			return due
		}
		return began.Add(period)
	}
	for phase := time.Duration(0); phase < period; phase += time.Millisecond {
		start := time.Unix(1000, 0).Add(phase)
		end := start.Add(fitness.Interval)
		var delay time.Duration
		for now := runsAt(start); now.Before(end); {
			due := nextWakeUp(now, end)
			if !due.After(now) || due.Sub(now) > nap {
				t.Fatalf("phase %v: a nap of %v", phase, due.Sub(now))
			}
			now = runsAt(due)
			delay = max(delay, now.Sub(due))
		}
		if delay < fitness.Slow {
			t.Errorf("phase %v: the longest delay is %v", phase, delay)
		}
	}
}
