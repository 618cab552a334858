package log

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"ottla/log/vfs"
)

// removals are paths that go for good when they are due, one after the other, on a goroutine of their own: large ones take a while (see vfs.RemoveGently).
type removals struct {
	wake chan struct{} // one token: there is something new

	mu    sync.Mutex
	queue []removal // ascending by due
}

type removal struct {
	due  time.Time
	path string
}

func (r *removals) stir() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// next takes the first removal that is due at the given time. at is when it was, or if there is none when one will be.
func (r *removals) next(now time.Time) (path string, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 {
		return "", time.Time{}
	}
	first := r.queue[0]
	if first.due.After(now) {
		return "", first.due
	}
	r.queue = slices.Delete(r.queue, 0, 1)
	return first.path, first.due
}

// removeLater has paths removed after delayMs milliseconds, or at once if a disk is full: the delay is for who may still look at the names, and nobody here does.
func (s *Store) removeLater(delayMs int64, paths ...string) {
	if len(paths) == 0 {
		return
	}
	r, due := &s.removals, time.Now().Add(time.Duration(delayMs)*time.Millisecond)
	r.mu.Lock()
	for _, p := range paths {
		r.queue = append(r.queue, removal{due, p})
	}
	slices.SortStableFunc(r.queue, func(a, b removal) int { return a.due.Compare(b.due) })
	r.mu.Unlock()
	r.stir()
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
		if s.Full() {
			until = now.Add(time.Duration(1<<63 - 1))
		}
		path, at := s.removals.next(until)
		if path == "" {
			return at
		}
		var piece int64
		gently := func(took time.Duration) int64 {
			if ctx.Err() != nil || s.Full() {
				return math.MaxInt64
			}
			var pause time.Duration
			piece, pause = nextPiece(piece, took, time.Since(at))
			time.Sleep(pause)
			return piece
		}
		if err := vfs.RemoveGently(s.fs, path, gently); err != nil {
			s.logger.Warn("deleted file stays", slog.String("path", path), slog.Any("error", err))
		}
	}
	return time.Time{}
}

const (
	// pieceTime is how long syncs should wait for a piece of what is removed.
	pieceTime = time.Millisecond
	// removalPause is how long they have the file system for themselves between two pieces, at least.
	removalPause = 5 * time.Millisecond
	// Files may be written faster than they go so. A removal that is late pauses no more than that, and one that is overdue takes large pieces.
	removalLate    = 10 * time.Second
	removalOverdue = time.Minute
)

// nextPiece is how many bytes go next and after which pause, when the last piece has taken so long and the removal was due some time ago.
func nextPiece(last int64, took, ago time.Duration) (piece int64, pause time.Duration) {
	piece, pause = vfs.SmallPiece, removalPause
	if ago > removalOverdue {
		return vfs.LargePiece, pause
	}
	if took > 0 {
		piece = min(max(last*int64(pieceTime)/int64(took), piece), vfs.LargePiece)
	}
	if ago < removalLate {
		pause = max(pause, unnoticed(took))
	}
	return piece, pause
}
