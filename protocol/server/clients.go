package server

import (
	"maps"
	"slices"
	"time"

	"ottla/internal/base/usage"
)

// traffic is when and how much a connection has been used.
type traffic struct {
	meter      usage.Meter
	ofNode     bool     // the reader's: the connection has sent a request that only nodes send
	reserves   reserves // the reader's: see checkReserve
	loginError int16    // the writer's: the last error code before the connection had an account

	lastSent time.Time // when bytes of a reply last left; the connection's lock guards it
}

// lastClientID returns the client id of the connection's last request.
func (c *Conn) lastClientID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.in.clientID
}

// Clients returns the open connections in any order, except those that nodes have made.
func (s *Server) Clients() []*Conn {
	s.mu.Lock()
	open := slices.Collect(maps.Keys(s.conns.open))
	s.mu.Unlock()
	return slices.DeleteFunc(open, func(c *Conn) bool { return c.peer.Load() != nil || c.ActsAsUser() })
}
