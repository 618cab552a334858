package mem

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Patience is how long callers wait before Semaphore.Reclaim is called.
	Patience = time.Second
	// RecheckInterval is how soon waiters notice memory that other users have returned, and how often Reclaim
	// is called.
	RecheckInterval = Patience / 10
)

// Semaphore hands out bytes of the budget in the order of arrival, so small callers do not starve a large one.
// A caller must not wait while it holds bytes of the same semaphore. Set the fields before the first use.
type Semaphore struct {
	Max int64
	// Fixed keeps it out of the budget, so that it always allows Max. That suits a queue in front of another
	// semaphore, or a count of something else than bytes.
	Fixed bool
	// Gauge, if set, gets each change of the bytes in use.
	Gauge func(used int64)
	// Reclaim, if set, is called repeatedly and without locks while callers wait, with the bytes that they all lack.
	Reclaim func(bytes int64)

	used atomic.Int64 // written under mu

	mu      sync.Mutex
	waiters []*waiter
	since   time.Time   // from when there have been waiters
	timer   *time.Timer // runs recheck
}

type waiter struct {
	n       int64
	granted chan struct{}
}

// Used returns the bytes in use.
func (s *Semaphore) Used() int64 { return s.used.Load() }

// Overdrawn reports whether more than Max is in use.
func (s *Semaphore) Overdrawn() bool { return s.Used() > s.Max }

// Waiting returns the number of callers that wait.
func (s *Semaphore) Waiting() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.waiters)
}

// TryAcquire takes n bytes if they are free and no caller waits. More than Max counts as Max, and so passes alone.
func (s *Semaphore) TryAcquire(n int64) bool { return s.TryAdd(min(n, s.Max), 0) }

// Acquire is TryAcquire that waits. It takes nothing and returns false if ctx ends first.
func (s *Semaphore) Acquire(ctx context.Context, n int64) bool {
	return s.AcquireUnless(n, ctx.Done(), nil)
}

// AcquireUnless is Acquire that gives up when either channel is closed.
func (s *Semaphore) AcquireUnless(n int64, gone, stop <-chan struct{}) bool {
	if s.TryAcquire(n) {
		return true
	}
	w := s.enqueue(min(n, s.Max))
	select {
	case <-w.granted:
		return true
	case <-gone:
	case <-stop:
	}
	s.withdraw(w)
	return false
}

// Release returns what was acquired.
func (s *Semaphore) Release(n int64) { s.Add(-min(n, s.Max)) }

// TryAdd takes exactly n bytes if spare bytes then stay free and no caller waits. Add(-n) returns them.
func (s *Semaphore) TryAdd(n, spare int64) bool {
	s.mu.Lock()
	ok := len(s.waiters) == 0 && s.fits(n+spare)
	if ok {
		s.add(n)
	}
	s.mu.Unlock()
	return ok
}

// Add takes n bytes without asking, or returns them if n is negative.
func (s *Semaphore) Add(n int64) {
	s.mu.Lock()
	s.add(n)
	s.grant()
	s.mu.Unlock()
}

// allowed returns how many bytes may be in use at present.
func (s *Semaphore) allowed() int64 {
	if s.Fixed || s.Used() == 0 {
		return s.Max
	}
	return Use().allowance(s.Used(), s.Max, 0)
}

func (s *Semaphore) fits(n int64) bool { return s.Used()+n <= s.allowed() }

// add changes the bytes in use. The caller holds mu.
func (s *Semaphore) add(n int64) {
	used := s.used.Add(n)
	if !s.Fixed {
		reserved.Add(n)
	}
	if s.Gauge != nil {
		s.Gauge(used)
	}
}

// grant serves the waiters at the front that fit. The caller holds mu.
func (s *Semaphore) grant() {
	for len(s.waiters) > 0 && s.fits(s.waiters[0].n) {
		s.add(s.waiters[0].n)
		close(s.waiters[0].granted)
		s.waiters[0] = nil
		s.waiters = s.waiters[1:]
	}
}

func (s *Semaphore) enqueue(n int64) *waiter {
	w := &waiter{n: n, granted: make(chan struct{})}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiters = append(s.waiters, w)
	s.grant()
	if len(s.waiters) == 1 && (s.Reclaim != nil || limit.Load() > 0) {
		if s.timer != nil {
			s.timer.Stop()
		}
		s.since, s.timer = time.Now(), time.AfterFunc(RecheckInterval, s.recheck)
	}
	return w
}

// recheck reclaims what all waiters lack. Otherwise a queue of thousands would move on one at a time.
func (s *Semaphore) recheck() {
	s.mu.Lock()
	s.grant()
	if len(s.waiters) == 0 {
		s.mu.Unlock()
		return
	}
	lack := s.Used() - s.allowed()
	for _, w := range s.waiters {
		lack += w.n
	}
	overdue := time.Since(s.since) >= Patience
	s.timer.Reset(RecheckInterval)
	s.mu.Unlock()
	if overdue && s.Reclaim != nil {
		s.Reclaim(lack)
	}
}

// withdraw removes a waiter, or returns its bytes if they were granted at the same moment.
func (s *Semaphore) withdraw(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.Index(s.waiters, w); i >= 0 {
		s.waiters = slices.Delete(s.waiters, i, i+1)
	} else {
		s.add(-w.n)
	}
	s.grant()
}
