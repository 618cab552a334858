package server

// This file keeps the last slots of a connection limit from the application that has most of the others.

import (
	"errors"
	"time"

	"ottla/internal/base/fair"
)

var errOverShare = errors.New("the broker is close to max.connections, and this application has many of them")

// nearlyFull reports whether the next client of a listener gets a slot from the reserve of a limit.
func (cs *connections) nearlyFull(listener string) bool {
	reached := func(used, limit int) bool { return fair.Reserve(limit) > 0 && used >= limit-fair.Reserve(limit) }
	return reached(cs.clients, cs.max) || reached(cs.clients+cs.lent, cs.descriptors) ||
		reached(cs.perListener[listener], cs.maxPerListener[listener])
}

// checkReserve refuses a connection from the reserve at its first request after the login, if its application has a
// quarter of all connections. Many applications keep their library's client id, so the address must have its part too.
func (c *Conn) checkReserve(call *Call) error {
	if !c.traffic.inReserve || c.login.pending.Load() {
		return nil
	}
	c.traffic.inReserve = false
	if call.Key >= knownKeys || c.peer.Load() != nil { // a node's handshake, or what follows it
		return nil
	}
	user, family := c.Principal(), fair.Family(call.ClientID)
	sample, related, atAddress := c.server.sample(), 0, 0
	for _, other := range sample {
		if other != c && other.Principal() == user && fair.Family(other.Activity().ClientID) == family {
			related++
			if other.IP() == c.IP() {
				atAddress++
			}
		}
	}
	if related < len(sample)/4 || atAddress < len(sample)/64 {
		return nil
	}
	s := c.server
	s.o.Metrics.refuse()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns.lastFull = call.Received
	return errOverShare
}

// LastFull returns when a connection last met a limit that all addresses share, or the zero time.
func (s *Server) LastFull() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns.lastFull
}

// sample returns some open connections at random.
func (s *Server) sample() []*Conn {
	sample := make([]*Conn, 0, fair.Sample)
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns.open {
		if len(sample) == fair.Sample {
			break
		}
		sample = append(sample, c)
	}
	return sample
}
