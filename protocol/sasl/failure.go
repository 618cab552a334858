package sasl

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Reason classifies a failed login. It is a metric label.
type Reason string

// The reasons for which a login fails.
const (
	InvalidCredentials   Reason = "invalid_credentials"
	Expired              Reason = "expired"
	Malformed            Reason = "malformed"
	UnsupportedMechanism Reason = "unsupported_mechanism"
	UnexpectedRequest    Reason = "unexpected_request"
	Throttled            Reason = "throttled"
)

// Failure is a failed login. Only Code and Message may reach the client. The rest is for the
// operator, and holds no password, proof or token.
type Failure struct {
	Listener  string
	From      netip.AddrPort
	Mechanism string // "" if none was agreed on
	User      string // as the client gave it, shortened; "" if it gave none
	Reason    Reason
	Cause     string

	// Code is the error for the client. Nil closes the connection without an answer, which
	// clients take as a reason to try again.
	Code    *kerr.Error
	Message string

	reported  bool
	holdUntil time.Time // the throttle wants no answer before this
}

func (f *Failure) Error() string { return "login failed: " + f.Cause }

// maxQuoted is how many bytes of a client's text are kept for the log.
const maxQuoted = 128

func shorten(s string) string { return s[:min(len(s), maxQuoted)] }

// failure returns a SASL_AUTHENTICATION_FAILED for which the session chooses the message.
func failure(reason Reason, user, format string, args ...any) *Failure {
	return &Failure{
		User: shorten(user), Reason: reason, Cause: fmt.Sprintf(format, args...), Code: kerr.SaslAuthenticationFailed,
	}
}

// telling sets the message for the client.
func (f *Failure) telling(message string) *Failure {
	f.Message = message
	return f
}

// otherAuthorizationID refuses a client that wants to act as someone else.
func otherAuthorizationID(user string) *Failure {
	return failure(InvalidCredentials, user, "the authorization id differs from the user name").
		telling("Authentication failed: Client requested an authorization id that is different from username")
}
