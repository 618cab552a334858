package httpserver

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync/atomic"

	"ottla/protocol/listener/certs"
)

// dualListener serves HTTPS and plain HTTP on one port, so that health probes need no change when a
// cluster is secured. Guard decides what plain HTTP may ask for.
type dualListener struct {
	net.Listener
	config *tls.Config
	failed func(client net.Addr, cause error) // receives failed handshakes
}

func (l *dualListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &dualConn{Conn: c, listener: l}, nil
}

// dualConn chooses the protocol in its first Read. net/http makes that call on the connection's own
// goroutine, before any Write, and under ReadHeaderTimeout, which thus bounds the handshake.
type dualConn struct {
	net.Conn
	listener  *dualListener
	reader    io.Reader // nil until the first byte has arrived
	encrypted atomic.Pointer[tls.Conn]
}

// tlsHandshakeRecord is the first byte that a TLS client sends. No HTTP request begins with it.
const tlsHandshakeRecord = 22

func (c *dualConn) Read(b []byte) (int, error) {
	if c.reader == nil {
		if err := c.choose(); err != nil {
			return 0, err
		}
	}
	return c.reader.Read(b)
}

func (c *dualConn) choose() error {
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.Conn, first); err != nil {
		return err
	}
	c.reader = io.MultiReader(bytes.NewReader(first), c.Conn)
	if first[0] != tlsHandshakeRecord {
		return nil
	}
	encrypted := certs.Accept(replayConn{c.Conn, c.reader}, c.listener.config)
	c.reader = encrypted
	c.encrypted.Store(encrypted)
	err := encrypted.Handshake()
	if err != nil {
		c.listener.failed(c.RemoteAddr(), err)
	}
	return err
}

// stream is the connection that carries HTTP.
func (c *dualConn) stream() net.Conn {
	if encrypted := c.encrypted.Load(); encrypted != nil {
		return encrypted
	}
	return c.Conn
}

func (c *dualConn) Write(b []byte) (int, error) { return c.stream().Write(b) }
func (c *dualConn) Close() error                { return c.stream().Close() }

// replayConn is a connection whose first bytes are read a second time.
type replayConn struct {
	net.Conn
	reader io.Reader
}

func (c replayConn) Read(b []byte) (int, error) { return c.reader.Read(b) }

// WithTLSState returns r, or a copy with Request.TLS set if the connection is encrypted.
func WithTLSState(r *http.Request) *http.Request {
	if state, encrypted := tlsStateOf(r); encrypted {
		r = r.WithContext(r.Context())
		r.TLS = &state
	}
	return r
}

// tlsStateOf replaces Request.TLS, which net/http sets only if Accept has returned a TLS connection.
func tlsStateOf(r *http.Request) (tls.ConnectionState, bool) {
	if c := connOf(r); c != nil {
		if dual, ok := c.Conn.(*dualConn); ok && dual.encrypted.Load() != nil {
			return dual.encrypted.Load().ConnectionState(), true
		}
	}
	return tls.ConnectionState{}, false
}
