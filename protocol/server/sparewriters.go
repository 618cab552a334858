package server

import (
	"sync"
	"time"
)

// A server keeps at most maxSpareWriters goroutines for later responses, and each for at most spareWriterTime.
const (
	maxSpareWriters = 32
	spareWriterTime = 5 * time.Second
)

// spareWriters is the goroutines that have written a parked call's response, and wait for the next one of any
// connection. A new goroutine would first have to grow its stack several times.
type spareWriters struct {
	mu       sync.Mutex
	waiting  []chan *Conn // the last one has run most recently
	expiry   *time.Timer  // calls dismiss; nil only if none waits
	stopped  bool
	awaiting sync.WaitGroup
}

// offer has a spare writer run writeFinished for c, whose writer's role the caller took. It returns false if
// there is none.
func (s *spareWriters) offer(c *Conn) bool {
	s.mu.Lock()
	last := len(s.waiting) - 1
	if last < 0 {
		s.mu.Unlock()
		return false
	}
	next := s.waiting[last]
	s.waiting = s.waiting[:last]
	s.mu.Unlock()
	next <- c
	return true
}

// await returns the next connection to write to, or nil if the caller is not needed. It makes next on first use.
func (s *spareWriters) await(next *chan *Conn) *Conn {
	s.mu.Lock()
	if s.stopped || len(s.waiting) == maxSpareWriters {
		s.mu.Unlock()
		return nil
	}
	if *next == nil {
		*next = make(chan *Conn, 1)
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

// runWriter writes the responses of c, and then serves as a spare writer.
func (c *Conn) runWriter() {
	var next chan *Conn
	for spare := &c.server.writers; c != nil; c = spare.await(&next) {
		c.writeFinished()
	}
}
