// Package eviction has the lists and the clock by which the caches of range objects and of shared objects evict.
package eviction

import (
	"container/list"
	"context"
	"iter"
	"time"

	"ottla/internal/base/retry"
)

// Place is embedded in a cache's entry, which is in at most one list. The cache's lock guards it.
type Place struct {
	// Reserved is when a loaded entry may be evicted, or a failed one be tried again.
	Reserved time.Time
	List     *list.List
	element  *list.Element
}

// ReserveAtMost shortens the reservation.
func (p *Place) ReserveAtMost(until time.Time) {
	if until.Before(p.Reserved) {
		p.Reserved = until
	}
}

// Move makes entry, which embeds p, the newest of l.
func (p *Place) Move(entry any, l *list.List) {
	if p.List == l {
		l.MoveToBack(p.element)
		return
	}
	p.Unlist()
	p.List, p.element = l, l.PushBack(entry)
}

// Unlist takes the entry out of its list, if it is in one.
func (p *Place) Unlist() {
	if p.List != nil {
		p.List.Remove(p.element)
		p.List, p.element = nil, nil
	}
}

// OldestFirst yields the entries of l. The caller may remove the current one.
func OldestFirst[E any](l *list.List) iter.Seq[*E] {
	return func(yield func(*E) bool) {
		for at := l.Front(); at != nil; {
			next := at.Next()
			if !yield(at.Value.(*E)) {
				return
			}
			at = next
		}
	}
}

// Run calls step after each interval until ctx ends. While the cache is empty, it waits for wake instead.
func Run(ctx context.Context, interval time.Duration, wake <-chan struct{}, empty func() bool, step func(time.Time)) {
	for ctx.Err() == nil {
		if empty() {
			select {
			case <-ctx.Done():
			case <-wake:
			}
		} else if retry.Sleep(ctx, interval) {
			step(time.Now())
		}
	}
}
