package sasl

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// maxVersionRequests bounds ApiVersions before the handshake. A client needs two at most.
	maxVersionRequests = 4
	// minReauthInterval is the shortest time between two re-authentications, as in Kafka.
	minReauthInterval = time.Second
)

// ErrLoggedIn answers a SASL request that does not begin or continue a login. The connection
// stays open and keeps its identity.
var ErrLoggedIn = errors.New("the connection is already authenticated")

// Session is the login state of one connection. It is not safe for concurrent use.
// After an error other than ErrLoggedIn the caller must close the connection.
type Session struct {
	server *Server
	from   netip.AddrPort

	mechanism string
	exchange  exchange  // non-nil from a handshake until the login succeeds
	identity  *Identity // nil until the first login succeeds
	expires   time.Time // zero: never

	versionRequests int
	lastReauth      time.Time
}

// NewSession returns the state of a new connection from this address.
func (s *Server) NewSession(from netip.AddrPort) *Session { return &Session{server: s, from: from} }

// Server returns the listener's server.
func (s *Session) Server() *Server { return s.server }

// Active tells whether a request that arrived at this time may be served.
func (s *Session) Active(at time.Time) bool { return s.Valid(at) && !s.identity.NodeOnly }

// Valid tells whether the session has a login, NodeOnly or not, that has not expired at this time.
func (s *Session) Valid(at time.Time) bool {
	return s.Identity() != nil && (s.expires.IsZero() || at.Before(s.expires))
}

// Identity returns who has logged in, or nil before the first login and during a later one.
func (s *Session) Identity() *Identity {
	if s.exchange != nil {
		return nil
	}
	return s.identity
}

// AllowVersions counts an ApiVersions request before the handshake, and tells whether to answer it.
func (s *Session) AllowVersions() bool {
	s.versionRequests++
	return s.mechanism == "" && s.versionRequests <= maxVersionRequests
}

// Refuse reports a request that the session does not permit, and returns the reason to close.
func (s *Session) Refuse(request string) error {
	switch id := s.Identity(); {
	case id != nil && id.NodeOnly:
		return fmt.Errorf("%s request after a login that permits only the handshake between nodes", request)
	case id != nil:
		s.server.o.Metrics.sessionExpired(s.server.o.Listener)
		return fmt.Errorf("the session of %q expired and the client did not re-authenticate",
			shorten(id.Principal.String()))
	}
	f := failure(UnexpectedRequest, "", "%s request before login: check the client's security.protocol", request)
	f.Code = nil
	s.server.report(s.from, s.mechanism, f)
	return f
}

// Handshake begins a login, or a re-authentication (KIP-368) if the session expires.
func (s *Session) Handshake(name string, wait Wait) error {
	if s.exchange != nil {
		return s.fail(wait, outOfOrder("SaslHandshake"))
	}
	if s.identity != nil {
		now := time.Now()
		if s.expires.IsZero() || now.Sub(s.lastReauth) < minReauthInterval {
			return ErrLoggedIn
		}
		s.lastReauth = now
	}
	m, enabled := s.server.mechanisms[name]
	switch {
	case !enabled:
		f := failure(UnsupportedMechanism, "", "mechanism %q is not in sasl.enabled.mechanisms", shorten(name))
		if cause := s.server.switchedOff[name]; cause != nil {
			f = failure(UnsupportedMechanism, "", "mechanism %s is switched off: %v", name, cause)
		}
		f.Code = kerr.UnsupportedSaslMechanism
		return s.fail(wait, f)
	case s.identity != nil && name != s.mechanism:
		s.exchange = changedMechanism{from: s.mechanism, to: name}
	default:
		s.mechanism, s.exchange = name, m.begin()
	}
	return nil
}

// SkipHandshake begins the login of a client that has sent a Kerberos token in place of SaslHandshake.
func (s *Session) SkipHandshake(wait Wait) error { return s.Handshake(gssapi, wait) }

func outOfOrder(request string) *Failure {
	f := failure(UnexpectedRequest, "", "%s request out of order", request).
		telling("Request is not valid given the current SASL state.")
	f.Code = kerr.IllegalSaslState
	return f
}

// changedMechanism fails a re-authentication with another mechanism at its first step, where the
// answer has room for a message.
type changedMechanism struct{ from, to string }

func (m changedMechanism) step(caller, []byte) ([]byte, *Identity, error) {
	return nil, nil, failure(UnsupportedMechanism, "", "re-authentication changes the mechanism to %s", m.to).
		telling(fmt.Sprintf("SASL mechanism '%s' requested by client is not supported for re-authentication "+
			"of mechanism '%s'", m.to, m.from))
}

// Step is the answer to one message of the client.
type Step struct {
	Answer []byte
	// Identity is set when the login is complete.
	Identity *Identity
	// Lifetime is the time within which the client must re-authenticate; 0 is no limit.
	Lifetime time.Duration
	// Silent says that the mechanism has no answer, not even an empty one. In bare frames, the client reads none.
	Silent bool
}

// Authenticate takes the client's next message. It keeps no reference to message.
func (s *Session) Authenticate(message []byte, wait Wait) (Step, error) {
	switch {
	case s.exchange == nil && s.identity != nil:
		return Step{}, ErrLoggedIn
	case s.exchange == nil:
		return Step{}, s.fail(wait, outOfOrder("SaslAuthenticate"))
	case int64(len(message)) > s.server.maxMessage:
		return Step{}, s.fail(wait, failure(Malformed, "", "the message exceeds sasl.server.max.receive.size"))
	}
	answer, id, err := s.exchange.step(caller{s.from, wait}, message)
	switch {
	case err != nil:
		return Step{}, s.fail(wait, err)
	case id == nil:
		return Step{Answer: answer}, nil
	case s.identity != nil && id.Principal.WithoutGroups() != s.identity.Principal.WithoutGroups():
		was, is := s.identity.Principal, id.Principal
		return Step{}, s.fail(wait,
			failure(InvalidCredentials, is.Name, "re-authentication on a connection of %q", shorten(was.String())).
				telling(fmt.Sprintf("Cannot change principals during re-authentication from %s.%s: %s.%s",
					was.Type, was.Name, is.Type, is.Name)))
	}
	return Step{Answer: answer, Identity: id, Lifetime: s.establish(id), Silent: s.mechanism == gssapi}, nil
}

// establish completes a login and returns the session's lifetime.
func (s *Session) establish(id *Identity) time.Duration {
	result := "success"
	if s.identity != nil {
		result = "reauthenticated"
	}
	s.server.o.Metrics.login(s.server.o.Listener, s.mechanism, result)
	s.exchange, s.identity, s.expires = nil, id, time.Time{}

	now := time.Now()
	lifetime := s.server.mechanisms[s.mechanism].maxSession
	if left := id.Expires.Sub(now); !id.Expires.IsZero() && (lifetime == 0 || left < lifetime) {
		lifetime = max(left, time.Millisecond)
	}
	if lifetime > 0 {
		s.expires = now.Add(lifetime)
	}
	return lifetime
}

// fail ends the session for good.
func (s *Session) fail(wait Wait, err error) error {
	if f, ok := errors.AsType[*Failure](err); ok && f.Message == "" {
		during := "authentication"
		if s.identity != nil {
			during = "re-authentication"
		}
		f.Message = fmt.Sprintf("Authentication failed during %s due to invalid credentials with SASL mechanism %s",
			during, s.mechanism)
	}
	s.exchange = failedExchange{}
	return s.server.fail(caller{s.from, wait}, s.mechanism, err)
}

// failedExchange keeps a session from being used again after a failure.
type failedExchange struct{}

func (failedExchange) step(caller, []byte) ([]byte, *Identity, error) {
	return nil, nil, outOfOrder("SaslAuthenticate")
}
