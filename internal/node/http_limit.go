package node

import (
	"container/list"
	"net"
	"net/http"
	"sync"
)

// maxHTTPConnections bounds the descriptors and memory that HTTP clients can take.
const maxHTTPConnections = 256

// httpConnections bounds an http.Server's connections. A new one displaces the connection that has
// been without a request for longest, so that idle clients cannot shut out health probes.
type httpConnections struct {
	max int

	mu   sync.Mutex
	open map[net.Conn]*list.Element // the element is nil while a request is being served
	idle list.List                  // of net.Conn, oldest first
}

// track is an http.Server's ConnState.
func (l *httpConnections) track(c net.Conn, state http.ConnState) {
	if victim := l.update(c, state); victim != nil {
		if dual, ok := victim.(*dualConn); ok {
			victim = dual.Conn // closing a TLS stream may block
		}
		_ = victim.Close()
	}
}

// update records a connection's state, and returns the connection to close, if any.
func (l *httpConnections) update(c net.Conn, state http.ConnState) (victim net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	element, known := l.open[c]
	if element != nil {
		l.idle.Remove(element)
	}
	switch {
	case state == http.StateNew, state == http.StateIdle && known:
		l.open[c] = l.idle.PushBack(c)
	case state == http.StateActive && known:
		l.open[c] = nil
	default:
		delete(l.open, c)
	}
	if len(l.open) > l.max { // so c is new, and idle is not empty
		victim = l.idle.Remove(l.idle.Front()).(net.Conn)
		delete(l.open, victim)
	}
	return victim
}
