package httpserver

import (
	"container/list"
	"net"
	"net/http"
	"sync"
)

// DefaultConnections bounds the descriptors and memory that HTTP clients can take.
const DefaultConnections = 256

// connections bounds an http.Server's connections. A new one displaces the connection on which no
// request has begun or ended for longest, so that idle or slow clients cannot shut out health probes.
type connections struct {
	max func() int

	mu    sync.Mutex
	open  map[net.Conn]*list.Element
	order list.List // of net.Conn, the least recently used first
}

// track is an http.Server's ConnState.
func (l *connections) track(c net.Conn, state http.ConnState) {
	if victim := l.update(c, state); victim != nil {
		if dual, ok := victim.(*dualConn); ok {
			victim = dual.Conn // closing a TLS stream may block
		}
		_ = victim.Close()
	}
}

// update records a connection's state, and returns the connection to close, if any.
func (l *connections) update(c net.Conn, state http.ConnState) (victim net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch element := l.open[c]; {
	case state == http.StateNew:
		l.open[c] = l.order.PushBack(c)
	case element == nil: // displaced already
	case state == http.StateActive || state == http.StateIdle:
		l.order.MoveToBack(element)
	default:
		l.order.Remove(element)
		delete(l.open, c)
	}
	if len(l.open) > l.max() {
		victim = l.order.Remove(l.order.Front()).(net.Conn)
		delete(l.open, victim)
	}
	return victim
}
