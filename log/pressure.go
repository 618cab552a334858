package log

import (
	"sync/atomic"
	"time"
)

const (
	// toleratedDelay is how much a reassignment may add to the producers' flushes before it slows
	// down. On a disk whose flushes usually take longer, it may double them.
	toleratedDelay = 5 * time.Millisecond
	// pressureSpan is how many more such delays take the pressure from 0 to 1.
	pressureSpan = 8
	// copyGap is how long after its last chunk a reassignment still counts as running.
	copyGap = time.Second

	// A reassignment's share of the disk's time, at pressure 0 and at pressure 1.
	fullShare, leastShare = 0.8, 0.05
	// longestCopyPause is the leader's pause between two chunks at pressure 1.
	longestCopyPause = 100 * time.Millisecond
)

// flushLatency tracks how long the flushes take that producers wait for, so that a reassignment
// can back off when it slows them down. Times are on the flusher's clock. Only the holder of the
// flusher's token calls observe.
type flushLatency struct {
	recent       atomic.Int64 // moving average of the last few flushes
	usual        atomic.Int64 // slower moving average, of the flushes while nothing was copied
	lastFlush    atomic.Int64 // 0: producers have not used the disk
	copyingUntil atomic.Int64
}

// observe records a flush that ended at now.
func (f *flushLatency) observe(took time.Duration, now int64) {
	first := f.lastFlush.Swap(now) == 0
	average := func(a *atomic.Int64, weight int64) { a.Add((int64(took) - a.Load()) / weight) }
	average(&f.recent, 8)
	if first { // also during a reassignment, as on a new node: there is nothing better to go by
		f.usual.Store(int64(took))
	} else if now >= f.copyingUntil.Load() {
		average(&f.usual, 64)
	}
}

// busy reports whether producers are using the disk.
func (f *flushLatency) busy(now int64) bool {
	last := f.lastFlush.Load()
	return last != 0 && now-last < int64(idleAfter)
}

// pressure is 0 while producers' flushes take about as long as usual, and rises to 1 as they get
// slower. The call also records that a reassignment is running.
func (f *flushLatency) pressure(now int64) float64 {
	f.copyingUntil.Store(now + int64(copyGap))
	if last := f.lastFlush.Load(); last == 0 || now-last >= int64(copyGap) {
		return 0
	}
	usual := f.usual.Load()
	tolerated := max(usual, int64(toleratedDelay))
	excess := f.recent.Load() - usual - tolerated
	return min(max(float64(excess)/float64(pressureSpan*tolerated), 0), 1)
}

// moveRest is how long a reassignment leaves the disk alone after a flush of its own.
func (f *flushLatency) moveRest(took time.Duration, now int64) time.Duration {
	share := fullShare - f.pressure(now)*(fullShare-leastShare)
	return min(time.Duration(float64(took)*(1-share)/share).Round(time.Microsecond), longestMovingRest)
}

// CopyPause is how long the leader should wait after it has read a chunk of l for a reassignment.
// It is zero unless producers' flushes on the same disk have become slower than usual.
func (l *Log) CopyPause() time.Duration {
	f := l.dir().flusher
	return time.Duration(f.latency.pressure(f.after(0)) * float64(longestCopyPause))
}
