package sasl

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"strings"
)

// plainUsers maps user names to the digests of their passwords. Digests have one length, so
// comparing them takes the same time for every password.
type plainUsers map[string][sha256.Size]byte

// newPlainUsers collects the user_<name> options of the PLAIN login modules. The first one counts.
// The error says that there is no such module.
func newPlainUsers(set *settings, jaas jaasEntries) (plainUsers, error) {
	users := plainUsers{}
	found := false
	for _, m := range jaas.modules {
		if m.Class != PlainModule {
			continue
		}
		found = true
		for option, password := range m.Options {
			name, isUser := strings.CutPrefix(option, "user_")
			if _, seen := users[name]; isUser && !seen && name != "" && password != "" {
				users[name] = sha256.Sum256([]byte(password))
			}
		}
	}
	switch {
	case !found:
		return nil, fmt.Errorf(`PLAIN is enabled but has no users, because %s: set %s=%s required user_NAME="PASSWORD";`,
			jaas.lack("PlainLoginModule"), set.fullName(jaasSetting), PlainModule)
	case len(users) == 0:
		set.Logger.Warn("nobody can log in with PLAIN: the login module has no user_NAME option",
			"listener", set.Listener, "source", jaas.source)
	}
	return users, nil
}

func (u plainUsers) verify(user, password string) (exists, matches bool) {
	want, exists := u[user]
	got := sha256.Sum256([]byte(password))
	return exists, subtle.ConstantTimeCompare(got[:], want[:]) == 1 && exists
}

// plainExchange is RFC 4616: one message, "authorization id NUL user NUL password".
type plainExchange struct{ server *Server }

func (e plainExchange) step(c caller, message []byte) ([]byte, *Identity, error) {
	parts := strings.SplitN(string(message), "\x00", 4)
	if len(parts) != 3 {
		return nil, nil, failure(Malformed, "", "the PLAIN message does not have three parts").
			telling(fmt.Sprintf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(parts)))
	}
	authorizationID, user, password := parts[0], strings.Clone(parts[1]), parts[2]
	switch {
	case user == "":
		return nil, nil, failure(Malformed, "", "empty user name").
			telling("Authentication failed: username not specified")
	case password == "":
		return nil, nil, failure(Malformed, user, "empty password").
			telling("Authentication failed: password not specified")
	}
	err := e.server.o.Throttle.attempt(c, user, fingerprintOf(user, password), func() *Failure {
		switch exists, matches := e.server.plain.verify(user, password); {
		case !matches:
			return wrongPassword(user, exists).telling("Authentication failed: Invalid username or password")
		case authorizationID != "" && authorizationID != user:
			return otherAuthorizationID(user)
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	return nil, userIdentity(user), nil
}
