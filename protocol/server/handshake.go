package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"ottla/protocol/listener/certs"
)

// Encrypted reports whether the connection uses TLS.
func (c *Conn) Encrypted() bool { return c.tls != nil }

// TLSState returns the result of the handshake, and false for a plaintext connection. Dispatch only.
func (c *Conn) TLSState() (tls.ConnectionState, bool) {
	if c.tls == nil {
		return tls.ConnectionState{}, false
	}
	return c.tls.conn.ConnectionState(), true
}

// ChannelBinding returns a value that only the two ends of this TLS connection share, or nil for a
// plaintext connection. The other end gets it from certs.ChannelBinding. Dispatch only.
func (c *Conn) ChannelBinding() ([]byte, error) {
	if c.tls == nil {
		return nil, nil
	}
	return certs.ChannelBinding(c.tls.conn.ConnectionState())
}

// errHandshake ends a connection whose failed handshake has been reported.
var errHandshake = errors.New("TLS handshake failed")

// handshake completes TLS, if the listener has it, and sets the principal of a client certificate.
func (c *Conn) handshake(o *ListenerOptions) error {
	if c.tls == nil {
		return nil
	}
	if err := c.nc.SetDeadline(time.Now().Add(c.server.o.HandshakeTimeout)); err != nil {
		return err
	}
	if c.reached(connStopping) { // after SetDeadline, which may have replaced the deadline of Conn.advance
		return errStopped
	}
	err := c.tls.conn.Handshake()
	if err == nil && o.Principal != nil {
		principal, mapErr := o.Principal(c.tls.conn.ConnectionState())
		if err = mapErr; err == nil {
			c.SetPrincipal(principal)
		}
	}
	switch {
	case err == nil:
		c.tls.transport.handshaking = false
		return nil // the reader and the writer each set a deadline before they wait
	case c.reached(connStopping):
		return c.stopCause()
	case c.tls.transport.heard:
		c.reportHandshake(o, c.explainHandshake(err))
		c.deliverAlert()
	}
	return errHandshake
}

func (c *Conn) reportHandshake(o *ListenerOptions, cause error) {
	c.server.o.Metrics.handshakeFailed()
	if o.HandshakeFailed != nil && !certs.HungUp(cause) { // a peer that hangs up has not failed to log in
		o.HandshakeFailed(c, cause)
		return
	}
	c.server.ended.warn(c.server.log, errHandshake.Error(), "listener", c.listener,
		"peer", c.peerAddr().String(), "err", cause)
}

// explainHandshake rewords a handshake error for the operator.
func (c *Conn) explainHandshake(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("the client did not complete the handshake within %v", c.server.o.HandshakeTimeout)
	}
	if header := (tls.RecordHeaderError{}); errors.As(err, &header) && header.Conn != nil {
		if looksLikeHeader(header.RecordHeader[:]) {
			return errUnexpectedHeader
		}
		return errors.New("the client does not use TLS: set its security.protocol to SSL or SASL_SSL")
	}
	return certs.ExplainClientFailure(err)
}

// alertLinger is how long a refused client has to read the alert and hang up.
const alertLinger = 500 * time.Millisecond

// deliverAlert keeps a reset from overtaking the alert that tells the client why it was refused. In
// TLS 1.3 the client has already sent its first request, and closing over unread bytes resets.
func (c *Conn) deliverAlert() {
	tcp, ok := c.nc.(*net.TCPConn)
	if !ok {
		return
	}
	resetOnClose(tcp, false)
	if tcp.CloseWrite() == nil && tcp.SetReadDeadline(time.Now().Add(alertLinger)) == nil {
		_, _ = io.CopyN(io.Discard, tcp, gatherSize) // any end will do
	}
}

// sendCloseNotify tells the peer that the stream ends here, unless that would have to wait.
// OpenSSL clients log an error when a connection closes without it. A connection that was never
// answered gets none, because it must end with a reset (see resetOnClose).
func (c *Conn) sendCloseNotify() {
	if c.tls == nil || c.raw == nil {
		return
	}
	q := &c.responses
	q.mu.Lock()
	idle := !q.hasWriter && !c.reached(connClosed) && !q.lastSent.IsZero()
	q.hasWriter = q.hasWriter || idle
	q.mu.Unlock()
	if !idle {
		return
	}
	_ = c.tls.conn.CloseWrite() // fails if an alert is queued already, which then leaves instead
	records := c.tls.transport.take()
	_ = c.raw.Control(func(fd uintptr) { _, _ = sendBytes(int(fd), records, false) })
	q.mu.Lock()
	q.hasWriter = false
	q.mu.Unlock()
}
