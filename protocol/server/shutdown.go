package server

import (
	"context"
	"io"
	"time"
)

const (
	// shutdownGrace is how long parked calls may still finish. That is enough for an append that waits for its sync.
	shutdownGrace = 100 * time.Millisecond
	// drainTime is how long finished responses may take to be sent after that.
	drainTime = 5 * time.Second
)

// Shutdown takes all connections through their remaining states (see connState), and returns when all goroutines of the
// server have ended. A connection that has not sent its responses after drainTime, or when ctx ends, is closed and
// logged. That is no error, because it is the client that does not read.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stopAccepting()
	defer s.poller.close()
	defer s.writers.stop()
	done := make(chan struct{})
	go func() { s.running.Wait(); close(done) }()
	s.advanceAll(connStopping, nil)

	grace := time.NewTimer(shutdownGrace)
	defer grace.Stop()
	select {
	case <-done:
		return nil
	case <-grace.C:
		s.advanceAll(connDraining, nil)
	case <-ctx.Done():
	}
	drain := time.NewTimer(drainTime)
	defer drain.Stop()
	select {
	case <-done:
		return nil
	case <-drain.C:
	case <-ctx.Done():
	}
	open := s.advanceAll(connClosed, errShutdown)
	<-done
	if open > 0 {
		s.log.Warn("closed connections at shutdown: their clients did not read the remaining responses",
			"connections", open)
	}
	return nil
}

func (s *Server) stopAccepting() {
	s.mu.Lock()
	if !s.stopped {
		s.stopped = true
		close(s.stop)
	}
	var open []io.Closer
	for l := range s.listeners {
		open = append(open, l)
	}
	for _, nc := range s.awaitingHeader {
		open = append(open, nc)
	}
	s.mu.Unlock()
	for _, socket := range open {
		_ = socket.Close()
	}
}

// advanceAll moves all connections to a state, and returns their number.
func (s *Server) advanceAll(state connState, cause error) int {
	open := s.openConns()
	for _, c := range open {
		c.advance(state, cause)
	}
	return len(open)
}
