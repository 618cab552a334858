package server

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"ottla/protocol/wire"
)

// login is a connection's state on a listener that requires a login.
type login struct {
	required bool
	pending  atomic.Bool // required, and the first login has not completed

	// Owned by the reader.
	deadline  *time.Timer // closes the connection while pending
	session   any
	recheck   func() error
	rawFrames bool
}

// rawFrameKey is the API key under which raw frames are dispatched and counted: SaslAuthenticate.
const rawFrameKey = 36

// gssTokenTag is the first byte of a Kerberos login (RFC 2743), and of no API key. Before the login, such a frame is
// raw even without SetRawFrames.
const gssTokenTag = 0x60

var errLoginTimeout = errors.New("timed out waiting for a SASL login: check the client's security.protocol")

// LoginRequired reports whether the connection's listener requires a login.
func (i *identity) LoginRequired() bool { return i.login.required }

// LoggedIn reports whether the listener requires a login and SetLoggedIn was called.
func (i *identity) LoggedIn() bool { return i.login.required && !i.login.pending.Load() }

// SetLoggedIn lifts the login deadline and the frame limit, also for frames that have arrived
// already. Dispatch only.
func (i *identity) SetLoggedIn() {
	i.login.pending.Store(false)
	i.login.stopDeadline()
}

// Session returns what SetSession stored, or nil. Dispatch only.
func (i *identity) Session() any { return i.login.session }

// SetSession stores the dispatcher's state of the login. Dispatch only.
func (i *identity) SetSession(session any) { i.login.session = session }

// SetRecheck stores a test of whether the caller still has the right by which it was admitted. Dispatch only.
func (i *identity) SetRecheck(recheck func() error) { i.login.recheck = recheck }

// Recheck runs the test that SetRecheck stored, if there is one. Dispatch only.
func (i *identity) Recheck() error {
	if i.login.recheck == nil {
		return nil
	}
	return i.login.recheck()
}

// SetRawFrames switches to and from the framing that follows SaslHandshake v0, in which requests and
// responses are a length and a token, without a header. See Call.Raw. Dispatch only.
func (i *identity) SetRawFrames(on bool) { i.login.rawFrames = on }

// RawFrames returns what SetRawFrames stored. Dispatch only.
func (i *identity) RawFrames() bool { return i.login.rawFrames }

func (l *login) startDeadline(c *Conn) {
	if !l.required {
		return
	}
	l.deadline = time.AfterFunc(c.server.o.LoginTimeout, func() {
		if l.pending.Load() {
			c.Abort(errLoginTimeout)
		}
	})
}

func (l *login) stopDeadline() {
	if l.deadline != nil {
		l.deadline.Stop()
		l.deadline = nil
	}
}

// rawFrameSize is frameSize for a raw frame, which may be empty.
func rawFrameSize(length int32) (int, error) {
	if length < 0 || length > wire.MaxUnauthenticatedFrame {
		return 0, fmt.Errorf("SASL token size %d is not between 0 and %d bytes", length, wire.MaxUnauthenticatedFrame)
	}
	return lengthSize + int(length), nil
}

// isRaw reports whether a frame is a SASL token without a request header.
func (l *login) isRaw(frame []byte) bool {
	return l.rawFrames || frame[0] == gssTokenTag && l.pending.Load()
}
