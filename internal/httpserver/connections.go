package httpserver

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// DefaultConnections bounds the descriptors and memory that HTTP clients can take.
const DefaultConnections = 256

// connections bounds a Server's connections. Each is in one list, which has the least recently used first.
//
// A connection that joins general displaces the one on which no request has begun or ended for longest, so that
// idle or slow clients cannot shut out health probes. The other lists share the budget of the Gateway.
type connections struct {
	max     func() int // of general
	gateway atomic.Pointer[Gateway]

	mu       sync.Mutex
	general  list.List
	unproven list.List     // before its first request, or with none but unauthenticated requests to the gateway
	expected list.List     // like unproven, but from a trusted address; no new connection displaces it
	busy     list.List     // in an authenticated request to the gateway; never displaced
	idle     list.List     // after such a request; displaced only by another
	drained  chan struct{} // if not nil, closed when busy is empty
	busyOf   map[Owner]int // the length of busy, by client
	victims  []*conn       // to be closed by unlock

	maxUnproven int                 // zero until the gateway's first authenticated request
	trusted     map[netip.Addr]bool // the addresses of such requests
	pauses      int                 // see takePause
	refilled    time.Time           // when pauses was last set to maxPauses
}

// conn is a connection with its place in the lists.
type conn struct {
	net.Conn
	limit     *connections
	from      netip.Addr
	accepted  time.Time
	extraTime atomic.Int64 // a time.Duration that is added to the next read deadline
	// headerBytes counts what has been read of the next request. It is negative while a handler runs.
	headerBytes atomic.Int64

	// Guarded by connections.mu.
	list    *list.List // nil once it is closed or displaced
	element *list.Element
	owner   Owner // while it is busy
	large   bool  // its current request has a header over maxGatewayHeaderBytes
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.headerBytes.Load() >= 0 && c.headerBytes.Add(int64(n)) > maxGatewayHeaderBytes {
		c.limit.makeGeneral(c, true)
	}
	return n, err
}

// SetReadDeadline is first called for the header of the first request.
func (c *conn) SetReadDeadline(t time.Time) error {
	if !t.IsZero() {
		t = t.Add(time.Duration(c.extraTime.Swap(0)))
	}
	return c.Conn.SetReadDeadline(t)
}

// CloseWrite lets net/http deliver its response to a client whose request it does not read to the end.
func (c *conn) CloseWrite() error {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		return tcp.CloseWrite()
	}
	return nil
}

// limitedListener gives each connection its place.
type limitedListener struct {
	net.Listener
	limit *connections
}

func (l limitedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	from := Client(c.RemoteAddr().String()).Address.Addr()
	for l.limit.takePause(from) {
		<-time.After(acceptPause)
	}
	return l.limit.add(c, from), nil
}

type connKey struct{}

// withConn is an http.Server's ConnContext.
func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// connOf returns nil for a request that did not come through Run.
func connOf(r *http.Request) *conn {
	c, _ := r.Context().Value(connKey{}).(*conn)
	return c
}

func (l *connections) add(socket net.Conn, from netip.Addr) *conn {
	c := &conn{Conn: socket, limit: l, from: from, accepted: time.Now()}
	l.mu.Lock()
	defer l.unlock()
	if l.placeUnproven(c); c.list == &l.expected {
		c.extraTime.Store(int64(trustedHeaderTimeout - headerTimeout))
	}
	return c
}

// begin notes that the header of a request has been read.
func (l *connections) begin(c *conn, r *http.Request) {
	c.headerBytes.Store(-1)
	if g := l.gateway.Load(); g != nil && !g.Serves(r) {
		l.makeGeneral(c, false)
	}
}

func (l *connections) makeGeneral(c *conn, large bool) {
	l.mu.Lock()
	defer l.unlock()
	if c.large = large; l.inGateway(c.list) {
		l.move(c, &l.general)
	}
}

// track is an http.Server's ConnState.
func (l *connections) track(socket net.Conn, state http.ConnState) {
	c := socket.(*conn)
	l.mu.Lock()
	defer l.unlock()
	to := c.list
	switch state {
	case http.StateIdle:
		c.headerBytes.Store(0)
		if c.large = false; to == &l.busy {
			to = &l.idle
		} else if to == &l.unproven || to == &l.expected { // it borrows anew, because the lender may have run short
			l.move(c, nil)
			l.placeUnproven(c)
			return
		}
	case http.StateClosed, http.StateHijacked:
		to = nil
	}
	l.move(c, to)
}

// move puts c at the end of a list, or into none. The caller holds mu, and has borrowed a descriptor if c enters
// the gateway's budget.
func (l *connections) move(c *conn, to *list.List) {
	if c.list != nil {
		c.list.Remove(c.element)
	}
	if c.list == &l.busy {
		l.countBusy(c.owner, -1)
	}
	if to == &l.busy {
		l.countBusy(c.owner, 1)
	}
	if l.inGateway(c.list) && !l.inGateway(to) {
		l.gateway.Load().Descriptors.ReturnDescriptor()
	}
	if c.list = to; to != nil {
		c.element = to.PushBack(c)
	}
	if to == &l.general && to.Len() > l.max() {
		l.displace(to)
	}
	if l.drained != nil && l.busy.Len() == 0 {
		close(l.drained)
		l.drained = nil
	}
}

func (l *connections) countBusy(owner Owner, change int) {
	if l.busyOf == nil {
		l.busyOf = map[Owner]int{}
	}
	l.busyOf[owner] += change
	if l.busyOf[owner] == 0 {
		delete(l.busyOf, owner)
	}
}

// displace gives up the first connection of a list, and reports whether there was one. The caller holds mu.
func (l *connections) displace(from *list.List) bool {
	if from.Len() == 0 {
		return false
	}
	c := from.Front().Value.(*conn)
	l.move(c, nil)
	l.victims = append(l.victims, c)
	return true
}

// unlock releases mu, and then closes the displaced connections.
func (l *connections) unlock() {
	victims := l.victims
	l.victims = nil
	l.mu.Unlock()
	for _, c := range victims {
		socket := c.Conn
		if dual, ok := socket.(*dualConn); ok {
			socket = dual.Conn // closing a TLS stream may block
		}
		_ = socket.Close()
	}
}
