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
	BorrowDescriptor() bool
	ReturnDescriptor()
}

const (
	// maxGatewayHeaderBytes keeps the gateway's many connections small. One with a larger header counts as general.
	maxGatewayHeaderBytes = 8 << 10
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
		for !l.borrow() {
			if !l.displace(&l.idle) && !l.displace(&l.unproven) {
				return false
			}
		}
	}
	l.move(c, &l.busy)
	return true
}

// reservable leaves room for unproven connections, so that clients over the budget displace no general ones.
func (g *Gateway) reservable() int { return g.Connections - min(DefaultConnections, g.Connections/4) }

func (l *connections) inGateway(in *list.List) bool { return in != nil && in != &l.general }

// borrow takes a descriptor if the gateway has room for another connection. The caller holds mu.
func (l *connections) borrow() bool {
	g := l.gateway.Load()
	return g != nil && l.unproven.Len()+l.busy.Len()+l.idle.Len() < g.Connections && g.Descriptors.BorrowDescriptor()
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
