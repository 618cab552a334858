package log

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/vfs"
)

func TestRequestsInFlightShareOneSlowSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const inFlight, rounds = 5, 40
		disk := vfs.NewFaulty(vfs.NewMem())
		l, _ := runningLog(t, disk)
		l.dir().store.PinDisk(true, true)
		syncs := make(chan struct{}, inFlight*rounds)
		disk.Set(vfs.Rule{Ops: vfs.OpSync, Path: "t-0/", Before: func() {
			syncs <- struct{}{}
			time.Sleep(4 * time.Millisecond)
		}})
		for l.DurableEndOffset() < inFlight*rounds {
			time.Sleep(300 * time.Microsecond)
			if l.LogEndOffset()-l.DurableEndOffset() < inFlight {
				appendAwaited(t, l, 16<<10, false)
				l.RequestFlush()
			}
		}
		if len(syncs) > rounds+3 {
			t.Errorf("%d syncs for %d rounds of requests", len(syncs), rounds)
		}
	})
}

func TestGatheringEnds(t *testing.T) {
	const flush = 8 * time.Millisecond
	for name, c := range map[string]struct {
		unflushed func(since time.Duration) int64
		want      time.Duration
	}{
		"at once when the producers are back": {func(time.Duration) int64 { return 600_000 }, 0},
		"when appends pause":                  {func(time.Duration) int64 { return 100_000 }, flush},
		"when some producers stay away": {
			func(since time.Duration) int64 { return 100_000 + min(since, 3*time.Millisecond).Microseconds() },
			3*time.Millisecond + flush/silencesPerFlush,
		},
		"although appends trickle": {time.Duration.Microseconds, gatherFlushes * flush},
	} {
		g, now := &gatherer{flushTime: flush}, time.Duration(0)
		g.arrived.swap(amount{1, 100_000})
		g.flushed(amount{5, 500_000}, 1, flush, now)
		for wait := flush; wait > 0; now += wait {
			g.unflushed.bytes.Store(c.unflushed(now))
			wait = g.wait(now)
		}
		if now != c.want {
			t.Errorf("%s: after %v, want %v", name, now, c.want)
		}
	}
}

func TestFlushesStopWaitingForProducersThatDoNotWaitForThem(t *testing.T) {
	const flush, cycle = 5 * time.Millisecond, 20 * time.Millisecond
	for arrived, gathers := range map[amount]bool{{}: true, {5, 50_000}: false} {
		var g gatherer
		for now := cycle; now < 10*cycle; now += cycle {
			g.arrived.swap(arrived)
			g.flushed(amount{20, 200_000}, 1, flush, now)
		}
		if g.isOn() != gathers {
			t.Errorf("with %+v during each flush, gathering is %v", arrived, g.isOn())
		}
	}
}
