package kind

import (
	"container/heap"
	"time"
)

// Timer is a deadline with a payload. The zero value is stopped. It must not be copied while set.
type Timer[T any] struct {
	Value T
	due   time.Time
	at    time.Time // the key in the heap, never after due
	place int       // index in the heap plus one; 0 if stopped
}

// Due is when the timer fires, or zero if it is stopped.
func (t *Timer[T]) Due() time.Time {
	if t.place == 0 {
		return time.Time{}
	}
	return t.due
}

// Timers is a heap of timers in which postponing one is a single store, as heartbeats need. The
// heap is corrected when the earlier time comes up. The zero value is empty.
type Timers[T any] struct{ heap timerHeap[T] }

// Set starts or moves a timer.
func (ts *Timers[T]) Set(t *Timer[T], due time.Time) {
	t.due = due
	switch {
	case t.place == 0:
		t.at = due
		heap.Push(&ts.heap, t)
	case due.Before(t.at):
		t.at = due
		heap.Fix(&ts.heap, t.place-1)
	}
}

// Stop stops a timer, if it is set.
func (ts *Timers[T]) Stop(t *Timer[T]) {
	if t.place > 0 {
		heap.Remove(&ts.heap, t.place-1)
	}
}

// Clear stops all timers.
func (ts *Timers[T]) Clear() {
	for _, t := range ts.heap {
		t.place = 0
	}
	ts.heap = nil
}

// Next is when to call Pop, which may then find nothing. It is zero if no timer is set.
func (ts *Timers[T]) Next() time.Time {
	if len(ts.heap) == 0 {
		return time.Time{}
	}
	return ts.heap[0].at
}

// Pop stops and returns a timer that is due, or nil if there is none.
func (ts *Timers[T]) Pop(now time.Time) *Timer[T] {
	for len(ts.heap) > 0 && !ts.heap[0].at.After(now) {
		t := ts.heap[0]
		if t.due.After(now) {
			t.at = t.due
			heap.Fix(&ts.heap, 0)
			continue
		}
		heap.Pop(&ts.heap)
		return t
	}
	return nil
}

// timerHeap implements heap.Interface.
type timerHeap[T any] []*Timer[T]

func (h timerHeap[T]) Len() int           { return len(h) }
func (h timerHeap[T]) Less(a, b int) bool { return h[a].at.Before(h[b].at) }

func (h timerHeap[T]) Swap(a, b int) {
	h[a], h[b] = h[b], h[a]
	h[a].place, h[b].place = a+1, b+1
}

func (h *timerHeap[T]) Push(x any) {
	t := x.(*Timer[T])
	*h = append(*h, t)
	t.place = len(*h)
}

func (h *timerHeap[T]) Pop() any {
	last := len(*h) - 1
	t := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	t.place = 0
	return t
}
