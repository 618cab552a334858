package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"

	"ottla/internal/base/retry"
	"ottla/protocol"
)

// ListenerOptions describe how one listener secures its connections. With only Name set, it serves
// plaintext without a login.
type ListenerOptions struct {
	Name string
	// TLS encrypts the connections. The handshake runs on the connection's own goroutine, within
	// Options.HandshakeTimeout, and the connection counts against the limits meanwhile.
	TLS *tls.Config
	// Principal derives a connection's principal from its completed handshake. An error closes the
	// connection. If nil, the principal stays anonymous until Conn.SetPrincipal.
	Principal func(tls.ConnectionState) (protocol.Principal, error)
	// HandshakeFailed receives the cause of a failed handshake, on the connection's goroutine. If
	// nil, or if the peer has hung up midway, the server logs it. Peers that hang up without sending a
	// byte, such as port probes, are not reported.
	HandshakeFailed func(c *Conn, cause error)
	// LoginRequired limits a connection to frames of wire.MaxUnauthenticatedFrame bytes until
	// Conn.SetLoggedIn, and closes it if that takes longer than Options.LoginTimeout. The Dispatcher
	// decides which requests are allowed before then.
	LoginRequired bool
	// ProxyPeers are the load balancers whose connections may begin with a PROXY header, before TLS.
	// One without a header keeps the peer's address.
	ProxyPeers []netip.Prefix
}

// Serve is ServeListener for a plaintext listener without a login.
func (s *Server) Serve(ctx context.Context, l net.Listener, name string) error {
	return s.ServeListener(ctx, l, ListenerOptions{Name: name})
}

// ServeListener accepts connections from l until ctx ends or Shutdown is called. Then it closes l
// and returns nil. The connections stay open until Shutdown.
func (s *Server) ServeListener(ctx context.Context, l net.Listener, o ListenerOptions) error {
	if !s.addListener(l) {
		_ = l.Close()
		return errShutdown
	}
	defer s.removeListener(l)
	unhook := context.AfterFunc(ctx, func() { _ = l.Close() })
	defer unhook()
	for {
		nc, err := l.Accept()
		switch {
		case err == nil && o.trustsHeaderFrom(nc):
			s.awaitHeader(nc, &o)
		case err == nil:
			s.accept(nc, nil, &o)
		case ctx.Err() != nil || s.isStopped():
			return nil
		case !transient(err):
			return fmt.Errorf("accept on listener %s: %w", o.Name, err)
		default:
			s.refused.warn(s.log, "cannot accept connection: retrying", "listener", o.Name, "err", err)
			retry.SleepOrWake(ctx, acceptRetry, s.stop)
		}
	}
}
