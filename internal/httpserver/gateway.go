package httpserver

import (
	"container/list"
	"net/http"
	"net/netip"
	"time"

	"ottla/internal/base/fair"
	"ottla/protocol/audit"
)

// Gateway is a separate budget of connections for an API whose clients keep thousands of them open.
type Gateway struct {
	Connections int
	Descriptors Descriptors
	// Serves reports whether a request is for this API.
	Serves func(*http.Request) bool
	// Open says that the API needs no login, so that every address is trusted.
	Open bool
	// HasKeys reports whether any client could log in. It does not block.
	HasKeys func() bool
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
	// It gets all of them once in refillTime, for a burst in which no client has authenticated yet.
	acceptPause  = time.Millisecond
	pausesEarned = 4
	maxPauses    = 2000
	refillTime   = time.Minute
	// maxTrusted bounds the trusted addresses. Beyond it, all have to authenticate again.
	maxTrusted = 16 << 10
	// trustedHeaderTimeout allows for a client that opens thousands of connections before it writes to any.
	trustedHeaderTimeout = 20 * time.Second
	// drainTime is how long a server that stops lets the gateway finish its responses.
	drainTime = time.Second
)

// OpenGateway puts a Gateway in force, also while the server runs. A further one shares the budget of the first. Calls
// must not overlap.
func (s *Server) OpenGateway(g Gateway) {
	all := g
	if first := s.limit.gateway.Load(); first != nil {
		all = *first
		all.Serves = func(r *http.Request) bool { return g.Serves(r) || first.Serves(r) }
		all.HasKeys = func() bool { return g.HasKeys() || first.HasKeys() }
	}
	s.limit.gateway.Store(&all)
}

// Reserve moves the connection of an authenticated request to the Gateway's budget, where nothing displaces it
// before the response. It returns false if such requests fill the budget, or nearly fill it and most are the client's.
func Reserve(r *http.Request, from audit.Client) bool {
	c := connOf(r)
	return c == nil || c.limit.reserve(c, OwnerOf(from))
}

func (l *connections) reserve(c *conn, owner Owner) bool {
	l.mu.Lock()
	defer l.unlock()
	g := l.gateway.Load()
	switch {
	case c.list == nil:
		return false
	case g == nil || c.large:
		return true
	case c.list == &l.busy:
		return true
	case l.busyOf[owner] > g.reservable()/2 && l.busy.Len() >= g.reservable()-fair.Reserve(g.reservable()):
		return false
	case c.list == &l.idle:
	case l.busy.Len()+l.idle.Len() >= g.reservable() && !l.displace(&l.idle):
		return false
	case c.list == &l.general:
		for !l.borrow(0) {
			if !l.displace(&l.idle) && !l.displace(&l.unproven) && !l.displace(&l.expected) {
				return false
			}
		}
	}
	if c.list != &l.busy && c.list != &l.idle {
		l.maxUnproven, l.pauses = g.margin(), min(l.pauses+pausesEarned, maxPauses)
	}
	l.trust(c.from)
	c.owner = owner
	l.move(c, &l.busy)
	return true
}

// trust notes an address from which a client has authenticated. The caller holds mu.
func (l *connections) trust(from netip.Addr) {
	if l.trusted == nil || len(l.trusted) == maxTrusted {
		l.trusted = map[netip.Addr]bool{}
	}
	l.trusted[from] = true
}

// expects reports whether an address is trusted, and the gateway has room for its request. The caller holds mu.
func (l *connections) expects(from netip.Addr) bool {
	g := l.gateway.Load()
	return g != nil && (g.Open || l.trusted[from]) && l.expected.Len()+l.busy.Len()+l.idle.Len() < g.reservable()
}

// placeUnproven finds a list for a connection that is in none. Anyone can open such connections, so they never get
// the lender's last descriptors, and only few unless their address is trusted. The caller holds mu.
func (l *connections) placeUnproven(c *conn) {
	if l.expects(c.from) && l.borrow(l.gateway.Load().margin()) {
		l.move(c, &l.expected)
		return
	}
	borrow := func() bool { return l.unproven.Len() < l.maxUnproven && l.borrow(l.maxUnproven) }
	// A probe must get as much time to send its request among the unproven connections as in general.
	if borrow() || l.unproven.Len() >= DefaultConnections && l.displace(&l.unproven) && borrow() {
		l.move(c, &l.unproven)
	} else {
		l.move(c, &l.general)
	}
}

// takePause reports whether the listener should pause, so that workers that connect all at once wait in its backlog
// and do not displace each other. Pauses delay probes, so there are none while no client could log in.
func (l *connections) takePause(from netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.gateway.Load(); g == nil || l.expects(from) || !l.fullOfYoung() || !g.Open && !g.HasKeys() {
		return false
	}
	if time.Since(l.refilled) >= refillTime {
		l.pauses, l.refilled = maxPauses, time.Now()
	}
	if l.pauses == 0 {
		return false
	}
	l.pauses--
	return true
}

// fullOfYoung reports whether another unproven connection would displace a recent one. The caller holds mu.
func (l *connections) fullOfYoung() bool {
	in, limit := &l.unproven, l.maxUnproven
	if limit < DefaultConnections { // so few overflow into general
		in, limit = &l.general, l.max()
	}
	return in.Len() >= max(limit, 1) && time.Since(in.Front().Value.(*conn).accepted) < headerTimeout
}

// margin is how many descriptors unproven connections may take, and how many they leave to the lender.
func (g *Gateway) margin() int { return min(maxUnproven, g.Connections/8) }

// reservable leaves room for unproven connections, so that clients over the budget displace no general ones.
func (g *Gateway) reservable() int { return g.Connections - min(DefaultConnections, g.Connections/4) }

func (l *connections) inGateway(in *list.List) bool { return in != nil && in != &l.general }

// borrow takes a descriptor if the gateway has room for another connection. The caller holds mu.
func (l *connections) borrow(spare int) bool {
	g := l.gateway.Load()
	held := l.unproven.Len() + l.expected.Len() + l.busy.Len() + l.idle.Len()
	return held < g.Connections && g.Descriptors.BorrowDescriptor(spare)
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
