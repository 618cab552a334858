package queue

import stdheap "container/heap"

// leaseHeap orders leased spans by the end of their lease.
type leaseHeap []*span

// next returns when the first lease ends, or Never.
func (h leaseHeap) next() int64 {
	if len(h) == 0 {
		return Never
	}
	return h[0].untilMs
}

func (h *leaseHeap) add(s *span)    { stdheap.Push(h, s) }
func (h *leaseHeap) remove(s *span) { stdheap.Remove(h, int(s.pos-1)) }

func (h leaseHeap) Len() int           { return len(h) }
func (h leaseHeap) Less(i, j int) bool { return h[i].untilMs < h[j].untilMs }

func (h leaseHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].pos, h[j].pos = int32(i+1), int32(j+1)
}

func (h *leaseHeap) Push(s any) {
	*h = append(*h, s.(*span))
	s.(*span).pos = int32(len(*h))
}

func (h *leaseHeap) Pop() any {
	n := len(*h) - 1
	s := (*h)[n]
	(*h)[n], s.pos = nil, 0
	*h = (*h)[:n]
	return s
}
