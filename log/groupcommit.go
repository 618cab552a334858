package log

import (
	"sync"
	"time"
)

const (
	// A commit window lasts as long as windowFlushes flushes take, and at most maxWindow.
	windowFlushes = 3
	maxWindow     = time.Millisecond
	// windowGrace is how long after its end a window waits for the append that closes it, before a timer does.
	windowGrace = 500 * time.Microsecond
	// windowBytes close a window: a flush of so many bytes costs little more than writing them.
	windowBytes = 256 << 10
	// leastGathered is the fewest appends that are worth waiting for.
	leastGathered = 4
	// probeInterval is how often a window stays open to its end, to learn how many appends it can gather.
	probeInterval = 250 * time.Millisecond
)

// commitWindow lets a flush wait briefly for more appends while they follow each other closely. On a fast
// disk few appends arrive during a flush, and each would otherwise pay for most of one.
//
// Producers that wait for their responses send nothing more, so waiting for a fixed time would lower their
// rate. A window therefore closes as soon as it has about as many appends as recent ones gathered. A
// producer that is alone and has one request in flight waits only for a probe.
//
// Times are on the flusher's clock.
type commitWindow struct {
	mu        sync.Mutex
	enabled   bool  // the flusher runs, and closes a window that no append closes
	flushTime int64 // a moving average
	lastFlush int64 // when it ended
	lastProbe int64
	target    int // appends that close a window

	appends int   // since the last flush began
	end     int64 // of the open window; 0 if there is none
	probing bool
}

func (w *commitWindow) enable(on bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.enabled, w.end = on, 0
}

// add counts an append that waits for a flush, and returns the deadline of that flush.
func (w *commitWindow) add(now, unflushedBytes int64) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.appends++
	if w.appends == 1 && w.enabled {
		w.open(now)
	}
	if now >= w.end || (w.appends >= w.target && !w.probing) || unflushedBytes >= windowBytes {
		w.end = 0
		return urgent
	}
	return w.end + int64(windowGrace)
}

// open begins a window if flushes follow each other closely. The first probe needs a disk that is busy for
// half of the time.
func (w *commitWindow) open(now int64) {
	length := min(windowFlushes*w.flushTime, int64(maxWindow))
	idle := now - w.lastFlush
	gathers := idle < length && w.target >= leastGathered
	w.probing = (gathers || idle < w.flushTime) && now-w.lastProbe >= int64(probeInterval)
	if w.probing {
		w.lastProbe = now
	}
	if w.probing || gathers {
		w.end = now + length
	}
}

// holds reports whether the flush should wait for more appends.
func (w *commitWindow) holds(now int64) bool { return w.deadline(now) != urgent }

// deadline returns when the open window's flush begins at the latest, or urgent if no window is open.
func (w *commitWindow) deadline(now int64) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last := w.end + int64(windowGrace); w.end != 0 && now < last {
		return last
	}
	return urgent
}

// flushBegins closes the window. A probe sets the target, and a window that waited in vain lowers it. It
// falls in steps, because one pause of the producers says little.
func (w *commitWindow) flushBegins(now int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	gathered := w.appends - w.appends/8 // the margin is for a producer that is late
	switch inVain := w.end != 0 && now >= w.end; {
	case w.probing:
		w.target = max(gathered, w.target*3/4)
	case inVain && gathered < w.target:
		w.target = max(gathered, w.target*7/8)
	}
	w.appends, w.end, w.probing = 0, 0, false
}

// flushed records the duration of a flush that had work to do.
func (w *commitWindow) flushed(took time.Duration, now int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.flushTime += (int64(min(took, maxWindow)) - w.flushTime) / 8
	w.lastFlush = now
}
