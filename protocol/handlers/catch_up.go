package handlers

import (
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// sharedBarriers lets any number of callers wait for the quorum with one quorumBarrier at a time. A barrier stays in
// the node's queue to the controller after its caller has given up, so one for each caller could fill that queue.
type sharedBarriers struct {
	mu       sync.Mutex
	underWay bool
	next     *barrier // not yet submitted, so it covers everything that was decided before a caller joins it
}

type barrier struct {
	done chan struct{}
	err  error // set before done is closed
}

// catchUp reports whether this node, within catchUpTimeout, has applied all metadata that was decided before the call.
func (h *Handlers) catchUp() bool {
	b := h.barriers.join(h.Controller)
	select {
	case <-b.done:
		return b.err == nil
	case <-time.After(catchUpTimeout):
		return false
	}
}

func (s *sharedBarriers) join(c Controller) *barrier {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = &barrier{done: make(chan struct{})}
	}
	if !s.underWay {
		s.underWay = true
		go s.submitNext(c)
	}
	return s.next
}

func (s *sharedBarriers) submitNext(c Controller) {
	s.mu.Lock()
	b := s.next
	s.next, s.underWay = nil, b != nil
	s.mu.Unlock()
	if b == nil {
		return
	}
	c.Submit(protocol.Itself, quorumBarrier(), func(_ kmsg.Response, err error) {
		b.err = err
		close(b.done)
		go s.submitNext(c) // the controller's goroutine must not submit
	})
}
