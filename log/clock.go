package log

// This file keeps a step of the system's clock from ageing records. Arrival times are Unix times, so one step of a week
// would expire a whole topic. Time in which the machine is suspended looks like a step, and does not count either.

import (
	"sync"
	"time"
)

const (
	minClockStep  = time.Minute
	maxClockSteps = 64
)

// clockSteps has the steps of the wall clock that the process has noticed. Times are durations of the monotonic clock.
type clockSteps struct {
	mu    sync.Mutex
	ahead time.Duration // of the monotonic clock, after the last step
	steps []clockStep   // oldest first
}

type clockStep struct{ noticedAt, by time.Duration }

var (
	processStart = time.Now()
	systemClock  clockSteps
)

// steppedMs returns how far the clock has been set forward in the last periodMs, or 0. A record that seems to be that
// much older than periodMs may be younger than periodMs.
func steppedMs(periodMs int64) int64 {
	now := time.Now()
	uptime := now.Sub(processStart)
	return systemClock.steppedMs(uptime, now.Round(0).Sub(processStart)-uptime, periodMs)
}

func (c *clockSteps) steppedMs(uptime, ahead time.Duration, periodMs int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if by := ahead - c.ahead; by.Abs() >= minClockStep {
		c.ahead, c.steps = ahead, append(c.steps, clockStep{uptime, by})
	}
	if len(c.steps) > maxClockSteps {
		c.steps[1].by += c.steps[0].by
		c.steps = c.steps[1:]
	}
	// A step back cancels an earlier step forward, but not a later one: records have arrived between the two.
	var forward time.Duration
	for _, step := range c.steps {
		if ago := uptime - step.noticedAt; ago >= 0 && ago.Milliseconds() <= periodMs {
			forward = max(0, forward+step.by)
		}
	}
	return forward.Milliseconds()
}

// elapsedMs returns how long before nowMs the clock showed thenMs.
func elapsedMs(nowMs, thenMs int64) int64 {
	age := nowMs - thenMs
	if age <= minClockStep.Milliseconds() { // spares each replicated append the lock
		return age
	}
	return max(0, age-steppedMs(age))
}
