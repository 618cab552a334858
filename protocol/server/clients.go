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

	// The connection's lock guards the other fields.
	opened      time.Time
	lastRequest time.Time // or opened
	lastSent    time.Time // when bytes of a reply last left
	requests    int64
	lastKey     int16
}

func (t *traffic) count(call *Call) {
	t.requests++
	t.lastRequest, t.lastKey = call.Received, call.Key
}

// Activity is what a connection has done so far.
type Activity struct {
	Opened      time.Time
	LastRequest time.Time // Opened if there has been none
	Requests    int64
	LastKey     int16  // the API key of the last request
	ClientID    string // of the last request
	LoggingIn   bool   // the listener requires a login, and the client has not completed it
}

// Activity returns what the connection has done so far.
func (c *Conn) Activity() Activity {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := &c.traffic
	return Activity{t.opened, t.lastRequest, t.requests, t.lastKey, c.in.clientID, c.login.pending.Load()}
}

// Clients returns the open connections in any order, except those that nodes have made.
func (s *Server) Clients() []*Conn {
	s.mu.Lock()
	open := slices.Collect(maps.Keys(s.conns.open))
	s.mu.Unlock()
	return slices.DeleteFunc(open, func(c *Conn) bool { return c.peer.Load() != nil || c.ActsAsUser() })
}
