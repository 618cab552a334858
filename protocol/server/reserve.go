package server

// This file keeps the last slots of a connection limit from the application that has most of the others.

import (
	"errors"
	"time"

	"ottla/internal/base/fair"
)

var errOverShare = errors.New("the broker is close to max.connections, and this application has many of them")

// reserve names the limit whose last slots a connection has taken.
type reserve uint8

const (
	noReserve reserve = iota
	brokerReserve
	listenerReserve
)

// nextReserve returns the reserve from which the next client of a listener gets its slot.
func (cs *connections) nextReserve(listener string) reserve {
	reached := func(used, limit int) bool { return fair.Reserve(limit) > 0 && used >= limit-fair.Reserve(limit) }
	switch {
	case reached(cs.perListener[listener], cs.maxPerListener[listener]):
		return listenerReserve
	case reached(cs.clients, cs.max), reached(cs.clients+cs.lent, cs.descriptors):
		return brokerReserve
	}
	return noReserve
}

// checkReserve refuses a connection from the reserve at its first request after the login, if its application has a
// quarter of the limit's connections. Many applications keep their library's client id, so the address must have its
// part too.
func (c *Conn) checkReserve(call *Call) error {
	taken := c.traffic.reserve
	if taken == noReserve || c.login.pending.Load() {
		return nil
	}
	c.traffic.reserve = noReserve
	if call.Key >= knownKeys || c.peer.Load() != nil { // a node's handshake, or what follows it
		return nil
	}
	user, family := c.Principal(), fair.Family(call.ClientID)
	sample := c.server.sample(func(other *Conn) bool { return taken == brokerReserve || other.listener == c.listener })
	related, atAddress := 0, 0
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

// sample returns some of the matching open connections at random.
func (s *Server) sample(matches func(*Conn) bool) []*Conn {
	sample := make([]*Conn, 0, fair.Sample)
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns.open {
		if len(sample) == fair.Sample {
			break
		}
		if matches(c) {
			sample = append(sample, c)
		}
	}
	return sample
}
