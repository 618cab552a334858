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
	Returning            // it was away, and is missed until it has everything
	Moving               // it is a new one, which nobody misses
	Losing               // either, but producers write as fast as it fetches
)

// returnRate is how many bytes a second are enough for who returns. What the disk can do beyond that is for producers.
const returnRate = 250e6

// rest is how long the disk is left to others after a flush of so many bytes. It is bounded, as a stalled disk may have held the flush up.
func (g Lag) rest(bytes int64, took time.Duration) time.Duration {
	rest := took / 2
	switch g {
	case Moving:
		return min(4*took, 100*time.Millisecond)
	case Returning:
		spare := time.Duration(float64(bytes)/returnRate*float64(time.Second)) - took
		rest = max(rest, min(spare, 2*took))
	}
	return min(rest, 20*time.Millisecond)
}

// backlog flushes the logs of one directory that get old records, as nobody is to wait for them: what producers wait for goes in passes of the flusher meanwhile.
type backlog struct {
	flusher *flusher
	wake    chan struct{} // one token: there is something to flush

	mu    sync.Mutex
	open  bool // run takes logs; else the flusher's passes do it all
	queue []*Log
}

// take takes a log that is due off the flusher's hands, if it is one of those.
func (b *backlog) take(l *Log) bool {
	if Lag(l.lag.Load()) == Current {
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

// run works until ctx ends.
func (b *backlog) run(ctx context.Context) {
	b.mu.Lock()
	b.open = true
	b.mu.Unlock()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-b.wake:
			b.flush(true)
		}
	}
	b.flush(false)
}

// flush does what there is, one log after the other: a disk that has tens of megabytes to write answers nobody else meanwhile. It takes more afterwards if it is to go on.
func (b *backlog) flush(goOn bool) {
	b.mu.Lock()
	due := b.queue
	b.queue, b.open = nil, goOn
	b.mu.Unlock()
	for _, l := range due {
		began := time.Now()
		bytes := b.flushOne(l)
		if goOn {
			time.Sleep(Lag(l.lag.Load()).rest(bytes, time.Since(began)))
		}
	}
}

// flushOne tells how many bytes of the active segment were not durable. They leave the page cache: gigabytes that nobody reads would drive out the newest records of all other logs.
func (b *backlog) flushOne(l *Log) (bytes int64) {
	work := b.flusher.collect([]*Log{l}, nil)
	if len(work) > 0 && work[0].active != nil {
		w := &work[0]
		from := max(w.active.Durable(), 0)
		bytes = w.size - from
		defer w.active.Uncache(from, w.size)
	}
	b.flusher.dir.flush(work)
	return bytes
}
