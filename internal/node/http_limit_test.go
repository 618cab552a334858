package node

import (
	"container/list"
	"net"
	"net/http"
	"testing"
)

func TestANewHTTPConnectionDisplacesAnIdleOneButNoBusyOne(t *testing.T) {
	l := &httpConnections{max: 2, open: map[net.Conn]*list.Element{}}
	a, b, c, d := new(net.TCPConn), new(net.TCPConn), new(net.TCPConn), new(net.TCPConn)
	for i, step := range []struct {
		conn   net.Conn
		state  http.ConnState
		victim net.Conn
	}{
		{a, http.StateNew, nil}, {a, http.StateActive, nil}, {b, http.StateNew, nil},
		{c, http.StateNew, b}, {b, http.StateActive, nil}, {b, http.StateClosed, nil}, {c, http.StateActive, nil},
		{d, http.StateNew, d}, {a, http.StateIdle, nil}, {b, http.StateNew, a},
		{c, http.StateClosed, nil}, {d, http.StateNew, nil},
	} {
		if got := l.update(step.conn, step.state); got != step.victim {
			t.Fatalf("step %d closes %p, want %p", i, got, step.victim)
		}
	}
}
