package httpserver

import (
	"container/list"
	"net/http"
	"time"
)

// Gateway is a separate budget of connections for an API whose clients keep thousands of them open.
type Gateway struct {
	Connections int
	Descriptors Descriptors
	// Serves reports whether a request is for this API.
	Serves func(*http.Request) bool
}

// Descriptors lends a Gateway one descriptor for each connection. Its methods do not block.
type Descriptors interface {
	BorrowDescriptor(spare int) bool // fails unless spare others stay free
	ReturnDescriptor()
}

const (
	// maxGatewayHeaderBytes keeps the gateway's many connections small. One with a larger header counts as general.
	maxGatewayHeaderBytes = 8 << 10
	// maxUnproven connections with such headers take about as much memory as DefaultConnections with the largest.
	maxUnproven = 1024
	// Each connection that authenticates earns the listener pausesEarned pauses, of which it can save maxPauses.
	acceptPause  = time.Millisecond
	pausesEarned = 4
	maxPauses    = 500
	// drainTime is how long a server that stops lets the gateway finish its responses.
	drainTime = time.Second
)

// OpenGateway puts a Gateway in force. It may be called once, also while the server runs.
func (s *Server) OpenGateway(g Gateway) { s.limit.gateway.Store(&g) }

// Reserve moves the connection of an authenticated request to the Gateway's budget, where nothing displaces it
// before the response. It returns false if such requests fill the budget.
func Reserve(r *http.Request) bool {
	c := connOf(r)
	return c == nil || c.limit.reserve(c)
}

func (l *connections) reserve(c *conn) bool {
	l.mu.Lock()
	defer l.unlock()
	g := l.gateway.Load()
	switch {
	case c.list == nil:
		return false
	case g == nil || c.large:
		return true
	case c.list == &l.busy || c.list == &l.idle:
	case l.busy.Len()+l.idle.Len() >= g.reservable() && !l.displace(&l.idle):
		return false
	case c.list == &l.general:
		for !l.borrow(0) {
			if !l.displace(&l.idle) && !l.displace(&l.unproven) {
				return false
			}
		}
	}
	if c.list == &l.general || c.list == &l.unproven {
		l.maxUnproven, l.pauses = min(maxUnproven, g.Connections/8), min(l.pauses+pausesEarned, maxPauses)
	}
	l.move(c, &l.busy)
	return true
}

// placeUnproven finds a list for a connection that is in none. Anyone can open such connections, so they get few
// descriptors, and never the lender's last ones. The caller holds mu.
func (l *connections) placeUnproven(c *conn) {
	borrow := func() bool { return l.unproven.Len() < l.maxUnproven && l.borrow(l.maxUnproven) }
	// A probe must get as much time to send its request among the unproven connections as in general.
	if borrow() || l.unproven.Len() >= DefaultConnections && l.displace(&l.unproven) && borrow() {
		l.move(c, &l.unproven)
	} else {
		l.move(c, &l.general)
	}
}

// takePause reports whether the listener should pause, so that workers that connect all at once wait in its backlog
// and do not displace each other. Clients without a key earn no pauses, with which they could delay probes.
func (l *connections) takePause() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pauses == 0 || l.unproven.Len() < l.maxUnproven {
		return false
	}
	l.pauses--
	return true
}

// reservable leaves room for unproven connections, so that clients over the budget displace no general ones.
func (g *Gateway) reservable() int { return g.Connections - min(DefaultConnections, g.Connections/4) }

func (l *connections) inGateway(in *list.List) bool { return in != nil && in != &l.general }

// borrow takes a descriptor if the gateway has room for another connection. The caller holds mu.
func (l *connections) borrow(spare int) bool {
	g := l.gateway.Load()
	return l.unproven.Len()+l.busy.Len()+l.idle.Len() < g.Connections && g.Descriptors.BorrowDescriptor(spare)
}

// drain waits up to drainTime for the gateway's authenticated requests.
func (l *connections) drain() {
	drained := make(chan struct{})
	l.mu.Lock()
	l.drained = drained
	busy := l.busy.Len() > 0
	l.mu.Unlock()
	if busy {
		select {
		case <-drained:
		case <-time.After(drainTime):
		}
	}
}
