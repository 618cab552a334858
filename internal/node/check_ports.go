package node

import (
	"context"
	"fmt"
	"net"
	"sync"
)

// unboundPorts stands in for the network in Check. It refuses a malformed address, and a port that is used twice.
type unboundPorts struct{ taken []*net.TCPAddr }

func (u *unboundPorts) listen(_ context.Context, network, address string) (net.Listener, error) {
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	port, err := net.LookupPort(network, service)
	if err != nil {
		return nil, err
	}
	at := &net.TCPAddr{IP: net.ParseIP(host), Port: port} // without an IP if that would take DNS
	switch host {
	case "":
		at.IP = net.IPv6unspecified
	case "localhost":
		at.IP = net.IPv4(127, 0, 0, 1)
	}
	for _, other := range u.taken {
		overlaps := at.IP.IsUnspecified() || other.IP.IsUnspecified() || (at.IP != nil && at.IP.Equal(other.IP))
		if overlaps && port != 0 && port == other.Port {
			return nil, fmt.Errorf("the settings use port %d twice", port)
		}
	}
	u.taken = append(u.taken, at)
	return &unboundListener{at: at, closed: make(chan struct{})}, nil
}

// unboundListener never has a connection.
type unboundListener struct {
	at     net.Addr
	closed chan struct{}
	once   sync.Once
}

func (l *unboundListener) Addr() net.Addr { return l.at }

func (l *unboundListener) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l *unboundListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}
