package log

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Lag says why a replica gets old records, and by that how much of the disk they may take.
type Lag uint32

const (
	Current   Lag = iota // it does not: producers may wait for these
	Returning            // it is missed until it has everything: it was away, or there are too few
	Moving               // it is a new one, which nobody misses
	Urgent               // either, but producers write nearly as fast as it fetches, or an administrator has said how fast it may
)

const (
	// returnRate is how many bytes a second are enough for who returns. What the disk can do beyond that is for producers.
	returnRate = 170e6
	// arrears is how much lost time it makes up for.
	arrears = 200 * time.Millisecond
	// oversleep is how much of a rest that was too long counts for the next one.
	oversleep = 2 * time.Millisecond
	// A rest is bounded, as a stalled disk may have held the flush up.
	longestRest       = 20 * time.Millisecond
	longestMovingRest = 200 * time.Millisecond
	// idleAfter is how long after their last flush a disk counts as one that producers use.
	idleAfter = 100 * time.Millisecond
)

// rest is how long the disk is left to others after a flush of so many bytes, which took from began until now.
func (b *backlog) rest(g Lag, bytes int64, began, now time.Time) time.Duration {
	took := now.Sub(began)
	if g == Moving {
		return b.flusher.latency.moveRest(took, int64(now.Sub(b.flusher.origin)))
	}
	// By the clock, not flush by flush: a sleep of a millisecond may take two, and the next records may be late.
	rest := min(max(b.shared.Sub(began), -oversleep)+took/2, longestRest)
	b.shared = now.Add(rest)
	if g == Returning {
		ahead := max(b.due.Sub(began), -arrears) + time.Duration(float64(bytes)/returnRate*float64(time.Second)) - took
		b.due = now.Add(min(ahead, 3*took))
		rest = max(rest, b.due.Sub(now))
	}
	return min(max(rest, 0), longestRest)
}

// backlog flushes the logs of one directory that get old records, as nobody is to wait for them: what producers wait for goes in passes of the flusher meanwhile.
type backlog struct {
	flusher *flusher
	wake    chan struct{} // one token: there is something to flush

	due    time.Time // run's: when all that was flushed for who returns would have been, at returnRate
	shared time.Time // run's: when others will have had a third of the disk's time

	mu    sync.Mutex
	open  bool // run takes logs; else the flusher's passes do it all
	queue []*Log
}

// take takes a log that is due off the flusher's hands, if it is one of those.
func (b *backlog) take(l *Log) bool {
	if Lag(l.flushing.lag.Load()) == Current {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.open {
		return false
	}
	if !slices.Contains(b.queue, l) {
		b.queue = append(b.queue, l)
	}
	select {
	case b.wake <- struct{}{}:
	default:
	}
	return true
}

// run flushes one log after the other until ctx ends: a disk that has tens of megabytes to write answers nobody else meanwhile. The long rests of those who move are theirs alone.
func (b *backlog) run(ctx context.Context) {
	b.mu.Lock()
	b.open = true
	b.mu.Unlock()
	defer b.close()
	rested := time.NewTimer(0)
	defer rested.Stop()
	var moveAt time.Time
	for ctx.Err() == nil {
		began := time.Now()
		l := b.next(!began.Before(moveAt))
		if l == nil {
			select {
			case <-ctx.Done():
			case <-b.wake:
			case <-rested.C:
			}
			continue
		}
		g, bytes := Lag(l.flushing.lag.Load()), b.flushOne(l)
		now := time.Now()
		if rest := b.rest(g, bytes, began, now); g == Moving {
			moveAt = now.Add(rest)
			rested.Reset(rest)
		} else {
			time.Sleep(rest)
		}
	}
}

// next takes the log that has waited longest, but one that moves only if it may. Nil: there is none.
func (b *backlog) next(mayMove bool) *Log {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, l := range b.queue {
		if mayMove || Lag(l.flushing.lag.Load()) != Moving {
			b.queue = slices.Delete(b.queue, i, i+1)
			return l
		}
	}
	return nil
}

// close flushes what there is, and leaves what comes to the flusher's passes.
func (b *backlog) close() {
	b.mu.Lock()
	b.open = false
	b.mu.Unlock()
	for l := b.next(true); l != nil; l = b.next(true) {
		b.flushOne(l)
	}
}

// flushOne tells how many bytes of the active segment were not durable.
func (b *backlog) flushOne(l *Log) (bytes int64) {
	work := b.flusher.collect([]*Log{l}, nil)
	if len(work) > 0 {
		bytes = work[0].newBytes()
	}
	b.flusher.dir.flush(work)
	return bytes
}
