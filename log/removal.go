package log

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/log/vfs"
)

// removals are paths that go for good when they are due, one after the other, on a goroutine of their own: large ones take a while (see vfs.RemoveGently).
type removals struct {
	wake chan struct{} // one token: there is something new

	unfinished   atomic.Int64 // those in queue, and the one in progress
	hurryUntilMs atomic.Int64 // see Store.Surplus

	mu    sync.Mutex
	queue []removal // ascending by due
}

type removal struct {
	due  time.Time
	dir  *directory
	path string
}

func (r *removals) wakeUp() { async.Signal(r.wake) }

// next is the first removal, the zero one if there is none. It is taken if it is due at the given time.
func (r *removals) next(now time.Time) (first removal, taken bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 {
		return removal{}, false
	}
	first = r.queue[0]
	if first.due.After(now) {
		return first, false
	}
	r.queue = slices.Delete(r.queue, 0, 1)
	return first, true
}

// removeLater has paths removed after delayMs milliseconds, or at once if a disk is full: the delay is for who may still look at the names, and nobody here does.
func (d *directory) removeLater(delayMs int64, paths ...string) {
	if len(paths) == 0 {
		return
	}
	r, due := &d.store.removals, time.Now().Add(time.Duration(delayMs)*time.Millisecond)
	r.unfinished.Add(int64(len(paths)))
	r.mu.Lock()
	for _, p := range paths {
		r.queue = append(r.queue, removal{due, d, p})
	}
	slices.SortStableFunc(r.queue, func(a, b removal) int { return a.due.Compare(b.due) })
	r.mu.Unlock()
	r.wakeUp()
}

// runRemovals works until ctx ends. What it leaves goes at the next start.
func (s *Store) runRemovals(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.removals.wake:
		case <-timer.C:
		}
		if at := s.remove(ctx, time.Now()); !at.IsZero() {
			timer.Reset(time.Until(at))
		}
	}
}

// remove removes what is due, and everything while a disk is full. It tells when the next removal is due, if there is one.
func (s *Store) remove(ctx context.Context, now time.Time) time.Time {
	for ctx.Err() == nil {
		until := now
		if s.needsSpace() {
			until = now.Add(time.Duration(1<<63 - 1))
		}
		r, taken := s.removals.next(until)
		if !taken {
			return r.due
		}
		var piece int64
		gently := func(took time.Duration) int64 {
			if ctx.Err() != nil || s.needsSpace() {
				return math.MaxInt64
			}
			piece = nextPiece(piece, took, time.Since(r.due))
			time.Sleep(r.pause(took, time.Now()))
			return piece
		}
		if err := r.dir.removeOwned(r.path, gently); err != nil {
			s.logger.Warn("cannot remove deleted file", slog.String("path", r.path), slog.Any("error", err))
		}
		s.removals.unfinished.Add(-1)
	}
	return time.Time{}
}

const (
	// pieceTime is how long syncs should wait for a piece of what is removed.
	pieceTime = time.Millisecond
	// removalPause is how long they have the file system for themselves between two pieces, at least.
	removalPause = 5 * time.Millisecond
	// longestRemovalPause bounds the pause, because a stalled disk may have held the piece up.
	longestRemovalPause = 200 * time.Millisecond
	// Files may be written faster than they go so. A removal that is late pauses no more than that, and one that is overdue takes large pieces.
	removalLate    = 10 * time.Second
	removalOverdue = time.Minute
)

// nextPiece is how many bytes go next, when the last piece has taken so long and the removal was due some time ago.
func nextPiece(last int64, took, ago time.Duration) int64 {
	switch {
	case ago > removalOverdue:
		return vfs.LargePiece
	case took <= 0:
		return vfs.SmallPiece
	}
	return min(max(last*int64(pieceTime)/int64(took), vfs.SmallPiece), vfs.LargePiece)
}

// pause is the rest after a piece that took so long. A removal gets a fifth of an idle disk's time,
// and a fortieth beside producers.
func (r removal) pause(took time.Duration, now time.Time) time.Duration {
	if now.Sub(r.due) >= removalLate {
		return removalPause
	}
	rest := 4 * took
	if r.dir.disk.hasProducers() {
		rest = 39 * took
	}
	return min(max(rest, removalPause), longestRemovalPause)
}
