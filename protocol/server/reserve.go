package server

// This file keeps the last slots of a connection limit from the application that has most of the others.

import (
	"errors"
	"time"

	"ottla/internal/base/fair"
)

var errOverShare = errors.New("the broker is close to max.connections, and this application has many of them")

// reserves tells of which limits a connection has taken one of the last slots.
type reserves struct{ broker, listener bool }

// nextReserves returns the reserves from which the next client of a listener gets its slot.
func (cs *connections) nextReserves(listener string) reserves {
	reached := func(used, limit int) bool { return fair.Reserve(limit) > 0 && used >= limit-fair.Reserve(limit) }
	return reserves{
		broker:   reached(cs.clients, cs.max) || reached(cs.clients+cs.lent, cs.descriptors),
		listener: reached(cs.perListener[listener], cs.maxPerListener[listener]),
	}
}

// checkReserve refuses a connection from a reserve at its first request after the login, if its application fills that
// limit.
func (c *Conn) checkReserve(call *Call) error {
	taken := c.admission.reserves
	if taken == (reserves{}) || c.login.pending.Load() {
		return nil
	}
	c.admission.reserves = reserves{}
	if call.Key >= knownKeys || c.isNode() { // a node's handshake, or what follows it
		return nil
	}
	s := c.server
	fillsBroker := taken.broker && c.fills(call.ClientID, s.sample(func(*Conn) bool { return true }))
	sameListener := func(other *Conn) bool { return other.listener == c.listener }
	fillsListener := taken.listener && c.fills(call.ClientID, s.sample(sameListener))
	if !fillsBroker && !fillsListener {
		return nil
	}
	s.o.Metrics.refuse()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns.lastFull = call.Received
	return errOverShare
}

// fills reports whether the connection's application has a quarter of the sample. Many applications keep their
// library's client id, so the address must have its part too.
func (c *Conn) fills(clientID string, sample []*Conn) bool {
	user, family := c.Principal().WithoutGroups(), fair.Family(clientID)
	related, atAddress := 0, 0
	for _, other := range sample {
		if other != c && other.Principal().WithoutGroups() == user && fair.Family(other.lastClientID()) == family {
			related++
			if other.IP() == c.IP() {
				atAddress++
			}
		}
	}
	return fair.Fills(int64(related), int64(len(sample))) && atAddress >= len(sample)/64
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
