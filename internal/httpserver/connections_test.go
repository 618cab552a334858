package httpserver

import (
	"container/list"
	"net"
	"net/http"
	"testing"
)

func TestANewHTTPConnectionDisplacesTheLeastRecentlyUsed(t *testing.T) {
	l := &connections{max: func() int { return 2 }, open: map[net.Conn]*list.Element{}}
	a, b, c, d := new(net.TCPConn), new(net.TCPConn), new(net.TCPConn), new(net.TCPConn)
	for i, step := range []struct {
		conn   net.Conn
		state  http.ConnState
		victim net.Conn
	}{
		{a, http.StateNew, nil}, {b, http.StateNew, nil}, {a, http.StateActive, nil},
		{c, http.StateNew, b}, {b, http.StateActive, nil}, {b, http.StateClosed, nil},
		{d, http.StateNew, a}, {c, http.StateClosed, nil}, {b, http.StateNew, nil},
	} {
		if got := l.update(step.conn, step.state); got != step.victim {
			t.Fatalf("step %d closes %p, want %p", i, got, step.victim)
		}
	}
}
