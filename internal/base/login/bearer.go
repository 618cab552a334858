package login

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	mechanisms "github.com/twmb/franz-go/pkg/sasl"
)

// TokenError says that the broker was reached, but the identity provider gave no token.
type TokenError struct{ cause error }

func (e *TokenError) Error() string { return e.cause.Error() }
func (e *TokenError) Unwrap() error { return e.cause }

// bearer is franz-go's OAUTHBEARER with the usual error for a rejected token. A broker rejects a
// token with a challenge (RFC 7628), which franz-go reports as unexpected data.
type bearer struct{ mechanisms.Mechanism }

func (b bearer) Authenticate(ctx context.Context, host string) (mechanisms.Session, []byte, error) {
	_, first, err := b.Mechanism.Authenticate(ctx, host)
	return b, first, err
}

func (bearer) Challenge(challenge []byte) (done bool, response []byte, err error) {
	if len(challenge) > 0 {
		return false, nil, kerr.SaslAuthenticationFailed
	}
	return true, nil, nil
}
