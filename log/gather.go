package log

import (
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
)

const (
	// After a flush, the next one waits for as long as gatherFlushes take, and at most longestGather.
	gatherFlushes, longestGather = 3, 100 * time.Millisecond
	// Once appends have resumed, it stops waiting when they pause for this fraction of a flush's time. Not every
	// producer that it expects will come, because some still wait for another replica's flush.
	silencesPerFlush = 8
	// A flush has gathered enough with gatherBytes, plus gatherBytesPerLog for each log of the last one.
	gatherBytes, gatherBytesPerLog = 1 << 20, 64 << 10
	// After gatherTries flushes in a row that have not held the producers up, none waits for gatherPause.
	gatherTries, gatherPause = 4, time.Second
	// maxUnflushed is how many bytes may wait for a flush before followers stop fetching ahead.
	maxUnflushed = 16 << 20
)

// amount is a number of batches, and their size.
type amount struct{ batches, bytes int64 }

// sharedAmount is an amount for several goroutines. Its two halves need not agree exactly.
type sharedAmount struct{ batches, bytes atomic.Int64 }

func (s *sharedAmount) load() amount { return amount{s.batches.Load(), s.bytes.Load()} }

func (s *sharedAmount) swap(a amount) amount {
	return amount{s.batches.Swap(a.batches), s.bytes.Swap(a.bytes)}
}

// gatherer lets a flush that follows a slow one wait for the producers that it has just answered. Otherwise their
// requests in flight split into groups that take turns, and each group pays for a sync of the same files.
//
// It expects as many batches or bytes as the last flush has acknowledged, besides those that arrived during it. It
// gives up when appends pause. The commitWindow does the same for small appends on a quick disk, where timers are too
// coarse. Times are on the flusher's clock.
type gatherer struct {
	unflushed sharedAmount  // appended since the last group commit began
	arrived   sharedAmount  // the same, just before the last acknowledgements
	target    sharedAmount  // either half ends the wait; zero: flushes do not gather
	complete  chan struct{} // signals that the target is reached

	// Guarded by flusher.commitLock.
	flushTime   time.Duration // a moving average
	lastFlush   time.Duration // when it ended
	seenBytes   int64
	seenGrowth  time.Duration // when seenBytes last changed
	inVain      int           // see gatherTries
	pausedUntil time.Duration
}

func (g *gatherer) isOn() bool { return g.target.bytes.Load() > 0 }

func (g *gatherer) isComplete() bool {
	return g.unflushed.bytes.Load() >= g.target.bytes.Load() || g.unflushed.batches.Load() >= g.target.batches.Load()
}

// appended counts a batch that waits for a group commit.
func (g *gatherer) appended(bytes int) {
	g.unflushed.batches.Add(1)
	g.unflushed.bytes.Add(int64(bytes))
	if g.isOn() && g.isComplete() {
		async.Signal(g.complete)
	}
}

// flushed begins the wait after a slow flush of so many logs.
func (g *gatherer) flushed(acknowledged amount, logs int, took, now time.Duration) {
	arrived := g.arrived.load()
	usualRate := float64(acknowledged.bytes) / (now - g.lastFlush).Seconds()
	g.inVain++
	if wereHeldUp := float64(arrived.bytes) < 0.75*usualRate*took.Seconds(); wereHeldUp || !g.isOn() {
		g.inVain = 0
	}
	if g.inVain == gatherTries {
		g.pausedUntil = now + gatherPause
	}
	g.flushTime += (min(took, longestGather) - g.flushTime) / 4
	g.lastFlush, g.seenBytes, g.seenGrowth = now, arrived.bytes, now
	if now < g.pausedUntil {
		g.stop()
		return
	}
	nearly := func(n int64) int64 { return n - n/16 } // the margin is for a producer that is late
	enough := min(gatherBytes+int64(logs)*gatherBytesPerLog, maxUnflushed)
	g.target.swap(amount{
		batches: nearly(acknowledged.batches + arrived.batches),
		bytes:   min(nearly(acknowledged.bytes+arrived.bytes), enough),
	})
}

func (g *gatherer) stop() { g.target.swap(amount{}) }

// wait returns how long the flusher should wait before it asks again, or 0 if the flush is to begin.
func (g *gatherer) wait(now time.Duration) time.Duration {
	if g.isComplete() {
		return 0
	}
	if bytes := g.unflushed.bytes.Load(); bytes != g.seenBytes {
		g.seenBytes, g.seenGrowth = bytes, now
	}
	silence := g.flushTime // the first producer needs a round trip to come back
	if g.seenGrowth != g.lastFlush {
		silence /= silencesPerFlush
	}
	end := min(g.seenGrowth+silence, g.lastFlush+min(gatherFlushes*g.flushTime, longestGather))
	return min(max(end-now, 0), max(g.flushTime/silencesPerFlush/4, timerSlack))
}

// awaitGathered returns when the gatherer lets the next group commit begin. The caller holds flusher.commitLock.
func (f *flusher) awaitGathered() {
	for {
		wait := f.gather.wait(time.Since(f.origin))
		if wait == 0 {
			return
		}
		select {
		case <-f.gather.complete:
		case <-time.After(wait):
		}
	}
}

// FlushesAreCostly reports whether each flush should take as many records as it can. A follower then fetches more
// before it has flushed the last ones.
func (l *Log) FlushesAreCostly() bool {
	d := l.dir()
	g := &d.flusher.gather
	return (g.isOn() || d.disk.scarce.Load()) && g.unflushed.bytes.Load() < maxUnflushed
}

// writeEarly lets the disk begin with a large append while the flush gathers more, once that fills a request.
func (l *Log) writeEarly(bytes int64) {
	if bytes <= redoBytes/2 || !l.dir().flusher.gather.isOn() || Lag(l.flushing.lag.Load()) != Current {
		return
	}
	if active := l.active(); active != nil && active.Size()%leastPiece < bytes {
		l.startSync()
	}
}
