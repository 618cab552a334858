package log

import (
	"testing"
	"time"
)

// flushFor reports a flush every 10 ms for ten seconds, and returns the time at the end.
func flushFor(f *flushLatency, now int64, took time.Duration, copying bool) int64 {
	for range 1000 {
		now += int64(10 * time.Millisecond)
		if copying {
			f.pressure(now)
		}
		f.observe(took, now)
	}
	return now
}

func TestAReassignmentBacksOffAsFlushesGetSlower(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name             string
		usual, meanwhile time.Duration
		rest             time.Duration // after a flush of 4 ms
	}{
		{"producers notice nothing", ms, ms, ms},
		{"a small delay is tolerated", ms, 6 * ms, ms},
		{"a larger one halves the share", ms, 26 * ms, 5412 * time.Microsecond},
		{"the share has a floor", ms, time.Second, 76 * ms},
		{"a slow disk may take twice as long", 20 * ms, 40 * ms, ms},
	} {
		var f flushLatency
		now := flushFor(&f, flushFor(&f, 0, c.usual, false), c.meanwhile, true)
		if rest := f.moveRest(4*ms, now); rest != c.rest {
			t.Errorf("%s: a rest of %v, want %v", c.name, rest, c.rest)
		}
	}
}

func TestAReassignmentSpeedsUpAgain(t *testing.T) {
	var f flushLatency
	now := flushFor(&f, flushFor(&f, 0, time.Millisecond, false), time.Second, true)
	if p := f.pressure(now); p != 1 {
		t.Fatalf("pressure %v beside slow flushes", p)
	}
	if p := f.pressure(now + int64(copyGap)); p != 0 {
		t.Errorf("pressure %v after the producers have stopped", p)
	}
	if p := f.pressure(flushFor(&f, now, time.Millisecond, true)); p != 0 {
		t.Errorf("pressure %v after the flushes have recovered", p)
	}
}

func TestASlowDiskOfANewNodeIsNotTakenForPressure(t *testing.T) {
	var f flushLatency
	if p := f.pressure(flushFor(&f, 0, 40*time.Millisecond, true)); p != 0 {
		t.Errorf("pressure %v, although every flush has taken equally long", p)
	}
}
