package server

import (
	"sync"
	"time"
)

// A server keeps at most maxSpareWriters goroutines for later responses, and each for at most spareWriterTime.
const (
	maxSpareWriters = 512
	spareWriterTime = 5 * time.Second
)

// spareWriters is the goroutines that have written a parked call's response, and wait for the next one of any
// connection. A new goroutine would first have to grow its stack several times.
type spareWriters struct {
	mu       sync.Mutex
	waiting  []chan *responseQueue // the last one has run most recently
	expiry   *time.Timer           // calls dismiss; nil only if none waits
	stopped  bool
	awaiting sync.WaitGroup
}

// offer has a spare writer call q.write for the caller, who has become q's writer. It returns false if there
// is none.
func (s *spareWriters) offer(q *responseQueue) bool {
	s.mu.Lock()
	last := len(s.waiting) - 1
	if last < 0 {
		s.mu.Unlock()
		return false
	}
	next := s.waiting[last]
	s.waiting = s.waiting[:last]
	s.mu.Unlock()
	next <- q
	return true
}

// await returns the next queue to write, or nil if the caller is not needed. It makes next on first use.
func (s *spareWriters) await(next *chan *responseQueue) *responseQueue {
	s.mu.Lock()
	if s.stopped || len(s.waiting) == maxSpareWriters {
		s.mu.Unlock()
		return nil
	}
	if *next == nil {
		*next = make(chan *responseQueue, 1)
	}
	if s.expiry == nil {
		s.expiry = time.AfterFunc(spareWriterTime, s.dismiss)
	}
	s.waiting = append(s.waiting, *next)
	s.awaiting.Add(1)
	defer s.awaiting.Done()
	s.mu.Unlock()
	return <-*next
}

// dismiss ends the writers that wait.
func (s *spareWriters) dismiss() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, next := range s.waiting {
		close(next)
	}
	if s.expiry != nil {
		s.expiry.Stop()
	}
	s.waiting, s.expiry = nil, nil
}

// stop returns when no writer waits, and none will.
func (s *spareWriters) stop() {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.dismiss()
	s.awaiting.Wait()
}

// runWriter writes q, and then serves as a spare writer.
func (q *responseQueue) runWriter() {
	var next chan *responseQueue
	for spare := &q.conn.server.writers; q != nil; q = spare.await(&next) {
		q.write()
	}
}
