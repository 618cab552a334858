package sasl

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"ottla/internal/base/marker"
)

// Servers is the SASL listeners of a node. Its checks serve protocols that carry a password or
// token themselves, such as HTTP. They throttle, delay, count and report failures as logins do.
type Servers []*Server

// For returns the server of a listener, or nil.
func (all Servers) For(listener string) *Server {
	for _, s := range all {
		if strings.EqualFold(s.o.Listener, listener) {
			return s
		}
	}
	return nil
}

// Close closes every server.
func (all Servers) Close() {
	for _, s := range all {
		s.Close()
	}
}

// ErrNoMechanism says that no listener enables a mechanism for this kind of credential.
var ErrNoMechanism = errors.New("no listener enables a SASL mechanism for this kind of credential")

// CheckPassword accepts the PLAIN and SCRAM users of every listener that enables the mechanism.
// The error is a *Failure, ErrNoMechanism, or that of ctx.
func (all Servers) CheckPassword(ctx context.Context, user, password string, from netip.AddrPort) (Identity, error) {
	first := slices.IndexFunc(all, func(s *Server) bool { return s.plain != nil || len(s.scram) > 0 })
	if first < 0 {
		return Identity{}, ErrNoMechanism
	}
	s, c := all[first], caller{from, waitOn(ctx)}
	err := s.o.Throttle.attempt(c, user, fingerprintOf(user, password), func() *Failure {
		return all.verifyPassword(user, password)
	})
	if err != nil {
		return Identity{}, s.failCheck(c, "Basic", err)
	}
	return *userIdentity(user), nil
}

func (all Servers) verifyPassword(user, password string) *Failure {
	for _, s := range all {
		for _, scram := range s.scram {
			if scram.knowsPassword(user, password) {
				return nil
			}
		}
	}
	var known bool
	tried := map[ScramMechanism]bool{} // all listeners share the SCRAM users
	for _, s := range all {
		exists, matches := s.plain.verify(user, password)
		for _, scram := range s.scram {
			if !matches && !tried[scram.hash] {
				tried[scram.hash] = true
				known = known || exists
				exists, matches = scram.verifyPassword(user, password)
			}
		}
		if matches {
			return nil
		}
		known = known || exists
	}
	return wrongPassword(user, known)
}

func wrongPassword(user string, exists bool) *Failure {
	if exists {
		return failure(InvalidCredentials, user, "wrong password")
	}
	return failure(InvalidCredentials, user, marker.UnknownUser)
}

// CheckToken accepts a JWT that one of the OAUTHBEARER listeners accepts. Errors as CheckPassword.
func (all Servers) CheckToken(ctx context.Context, token string, from netip.AddrPort) (Identity, error) {
	c := caller{from, waitOn(ctx)}
	var last *Server
	err := ErrNoMechanism
	for _, s := range all {
		if s.bearer == nil {
			continue
		}
		var id *Identity
		if id, err = s.bearer.validate(token, c.wait); err == nil {
			return *id, nil
		}
		last = s
	}
	if last == nil {
		return Identity{}, err
	}
	return Identity{}, last.failCheck(c, "Bearer", err)
}

// failCheck is fail for a check, which is reported under the listener name "http".
func (s *Server) failCheck(c caller, scheme string, err error) error {
	if f, ok := errors.AsType[*Failure](err); ok {
		f.Listener = "http"
	}
	return s.fail(c, scheme, err)
}
