package handlers

// The login gate of SASL listeners. Every request passes it in Dispatch, on whichever goroutine it
// was read, and a login step finishes before the connection's next request is looked at.

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/peer"
	"ottla/protocol/sasl"
	"ottla/protocol/server"
)

const (
	keySASLHandshake    = 17
	keySASLAuthenticate = 36
)

// errLoginFailed closes a connection quietly: the audit log has the cause already.
var errLoginFailed = fmt.Errorf("login failed: %w", net.ErrClosed)

// isLoginStep tells whether c is a SASL request on a SASL listener.
func isLoginStep(c *server.Call) bool {
	return c.Conn.LoginRequired() && (c.Key == keySASLHandshake || c.Key == keySASLAuthenticate)
}

// LoginOf returns the result of a connection's SASL login, or nil if it has none. Dispatch only.
func LoginOf(c *server.Conn) *sasl.Identity {
	if session := sessionOf(c); session != nil {
		return session.Identity()
	}
	return nil
}

// sessionOf is nil on a listener without SASL.
func sessionOf(c *server.Conn) *sasl.Session {
	session, _ := c.Session().(*sasl.Session)
	return session
}

// passLoginGate tells whether a request on a SASL listener may be served. If not, it closes c.
func (h *Handlers) passLoginGate(c *server.Call) bool {
	if c.Conn.ActsAsUser() { // a node has logged in, and has authenticated the user
		if isLoginStep(c) {
			c.Close(errActsAsUser)
		}
		return !isLoginStep(c)
	}
	session := sessionOf(c.Conn)
	if session == nil {
		logins := h.Logins.For(c.Conn.Listener())
		if logins == nil {
			c.Close(errors.New("the listener requires a login but has no SASL mechanisms"))
			return false
		}
		session = logins.NewSession(remoteAddrPort(c.Conn))
		c.Conn.SetSession(session)
	}
	switch active := session.Active(c.Received); {
	case isLoginStep(c):
	case isNode(c): // it logged in before its handshake, and does not re-authenticate
	case active && h.loginIsDeleted(session.Identity()):
		c.Close(errLoginDeleted)
		return false
	case active:
	case c.Key == peer.KeyHello && session.Valid(c.Received):
	case c.Key == keyAPIVersions && session.AllowVersions():
	default:
		closeLogin(c, session.Refuse(requestName(c.Key)))
		return false
	}
	return true
}

func requestName(key int16) string {
	if key == peer.KeyHello {
		return "node handshake"
	}
	return kmsg.NameForKey(key)
}

func remoteAddrPort(c *server.Conn) netip.AddrPort {
	var port uint16
	if address, ok := c.RemoteAddr().(*net.TCPAddr); ok {
		port = uint16(address.Port)
	}
	return netip.AddrPortFrom(c.IP(), port)
}

// closeLogin closes the connection without an answer.
func closeLogin(c *server.Call, err error) {
	if _, audited := errors.AsType[*sasl.Failure](err); audited {
		err = errLoginFailed
	}
	c.Close(err)
}

// refuseLogin ends a connection whose login failed. If the client is to get an answer, answer
// makes it.
func refuseLogin(c *server.Call, err error, answer func(*sasl.Failure) kmsg.Response) {
	f, ok := errors.AsType[*sasl.Failure](err)
	if !ok || f.Code == nil || c.Raw {
		closeLogin(c, err)
		return
	}
	c.Reply.SetError(f.Code.Code)
	fill(c, answer(f))
	c.DoneThenClose(errLoginFailed)
}
