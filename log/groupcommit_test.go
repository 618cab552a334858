package log

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/vfs"
)

// windowLoad is a model of producers and a disk, on a clock of its own.
type windowLoad struct {
	every    time.Duration // between two appends
	inFlight int           // the most appends that wait for a flush
	bytes    int64         // of an append
}

const modelFlush = 200 * time.Microsecond

type windowResult struct {
	appends, flushes, inVain int
	longestWait              time.Duration // from an append until its flush begins
}

// run plays a second of the load from a time on. Producers that wait go on at the end of the flush.
func (l windowLoad) run(w *commitWindow, from time.Duration) (r windowResult) {
	for now, next := from, from; now < from+time.Second; {
		first, deadline := max(now, next), int64(0)
		for waiting := 0; deadline != urgent; waiting++ {
			if waiting == l.inFlight || waiting > 0 && next >= time.Duration(deadline) {
				now = time.Duration(deadline)
				r.inVain++
				break
			}
			now = max(now, next)
			next = now + l.every
			deadline = w.add(int64(now), int64(waiting+1)*l.bytes)
			r.appends++
		}
		r.flushes, r.longestWait = r.flushes+1, max(r.longestWait, now-first)
		w.flushBegins(int64(now))
		now += modelFlush
		w.flushed(modelFlush, int64(now))
	}
	return r
}

func TestTheCommitWindowWaitsOnlyWhereItGathersAppends(t *testing.T) {
	const probes = int(time.Second/probeInterval) + 1
	for name, c := range map[string]struct {
		load             windowLoad
		perFlush, inVain int // at least, and at most
		wait             time.Duration
	}{
		"a light load":         {load: windowLoad{time.Millisecond, 100, 1000}, perFlush: 1},
		"one request a time":   {windowLoad{50 * time.Microsecond, 1, 1000}, 1, probes, maxWindow + windowGrace},
		"five in flight":       {windowLoad{20 * time.Microsecond, 5, 1000}, 4, probes, maxWindow + windowGrace},
		"many producers":       {windowLoad{10 * time.Microsecond, 50, 1000}, 40, probes, maxWindow + windowGrace},
		"a steady stream":      {windowLoad{100 * time.Microsecond, 1000, 1000}, 5, 0, maxWindow},
		"batches of the limit": {load: windowLoad{100 * time.Microsecond, 5, windowBytes}, perFlush: 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := &commitWindow{enabled: true}
			c.load.run(w, time.Second)
			r := c.load.run(w, 2*time.Second+2*maxWindow)
			if r.appends < c.perFlush*r.flushes || r.inVain > c.inVain || r.longestWait > c.wait {
				t.Errorf("%+v", r)
			}
		})
	}
}

func TestTheCommitWindowFollowsALoadThatShrinks(t *testing.T) {
	w := &commitWindow{enabled: true}
	windowLoad{time.Microsecond, 500, 100}.run(w, time.Second)
	if r := (windowLoad{50 * time.Microsecond, 1, 100}).run(w, 2*time.Second); r.inVain > r.flushes/50 {
		t.Errorf("%+v", r)
	}
}

func TestTheCommitWindowForgetsABurstDuringASteadyTrickle(t *testing.T) {
	w := &commitWindow{enabled: true}
	windowLoad{time.Microsecond, 500, 100}.run(w, time.Second)
	for at := 2 * time.Second; at < 8*time.Second; at += time.Second {
		windowLoad{2 * modelFlush, 100, 100}.run(w, at)
	}
	if w.target >= leastGathered {
		t.Errorf("a window still waits for %d appends", w.target)
	}
}

func TestAnUrgentAppendThatIsQueuedLateOverridesTheNextWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, vfs.NewMem())
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		defer run(s)()
		synctest.Wait()
		f := l.dir().flusher
		f.window.flushed(maxWindow, f.after(0))
		f.enqueue(l, urgent) // the second half of a want whose first half came before that flush
		mustAppend(t, l, records(0, "a"), 0)
		l.RequestInlineFlush()
		if s.RunFlush(); l.DurableEndOffset() != 1 {
			t.Error("the append waits, and no alarm is set")
		}
	})
}

func TestATimerClosesACommitWindowThatNoAppendCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, vfs.NewMem())
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		defer run(s)()
		synctest.Wait()
		f := l.dir().flusher
		f.window.flushed(maxWindow, f.after(0))
		mustAppend(t, l, records(0, "a"), 0)
		l.RequestInlineFlush()
		s.RunFlush()
		if synctest.Wait(); l.DurableEndOffset() != 0 {
			t.Fatal("the flush has not waited")
		}
		time.Sleep(maxWindow + windowGrace)
		if synctest.Wait(); l.DurableEndOffset() != 1 {
			t.Error("the append still waits")
		}
	})
}

func TestAWaitingConsumerLeavesACommitWindowOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, vfs.NewMem())
		l, other := openLog(t, s, DefaultConfig(), NopObserver{}), openOther(t, s, 0)
		defer run(s)()
		synctest.Wait()
		f := l.dir().flusher
		f.window.flushed(maxWindow, f.after(0))
		mustAppend(t, l, records(0, "a"), 0)
		l.RequestInlineFlush()
		mustAppend(t, other, records(0, "b"), 0)
		other.RequestFlush()
		synctest.Wait()
		if l.DurableEndOffset() != 0 {
			t.Fatal("the request has closed the window")
		}
		time.Sleep(maxWindow + windowGrace)
		synctest.Wait()
		if l.DurableEndOffset() != 1 || other.DurableEndOffset() != 2 {
			t.Error("an append still waits after the window")
		}
	})
}

func TestAnAppenderThatNeverSettlesDoesNotStopOtherFlushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, vfs.NewMem())
		l, other := openLog(t, s, DefaultConfig(), NopObserver{}), openOther(t, s, 0)
		defer run(s)()
		time.Sleep(2 * flushDelay)
		l.dir().flusher.enqueue(other, urgent) // a want whose append the last pass has taken
		mustAppend(t, l, records(0, "a"), 0)
		time.Sleep(flushDelay)
		synctest.Wait()
		if l.DurableEndOffset() != 1 {
			t.Error("the append waits, and no alarm is set")
		}
	})
}
