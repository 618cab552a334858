package vitals

import (
	"context"
	"syscall"
	"time"

	"ottla/internal/base/retry"
)

// nap divides neither a second nor the 100 ms of a cgroup's quota, so that wake-ups fall into all parts of them.
const nap = 70 * time.Millisecond

// sleepUntil sleeps in naps, and returns the longest time by which one has ended late. It returns false if ctx ends.
func sleepUntil(ctx context.Context, end time.Time) (delay time.Duration, ok bool) {
	for now := time.Now(); now.Before(end); {
		due := nextWakeUp(now, end)
		if !retry.Sleep(ctx, due.Sub(now)) {
			return 0, false
		}
		now = time.Now()
		delay = max(delay, now.Sub(due))
	}
	return delay, ctx.Err() == nil
}

// nextWakeUp counts naps back from end, and not on from now. A throttled process wakes only when a period of its
// quota begins, so a nap from there would always end at the same point of the period, and be late by only 30 ms.
func nextWakeUp(now, end time.Time) time.Time {
	wholeNaps := (end.Sub(now) - 1) / nap
	return end.Add(-wholeNaps * nap)
}

// cpuTime is what the process has used so far.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
