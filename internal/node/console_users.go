package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"net/netip"

	"ottla/internal/console"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/protocol"
	"ottla/protocol/sasl"
)

// consoleUsers is console.Users: the users of this node's Kafka listeners.
type consoleUsers struct {
	*httpserver.Users
	images feature.Images
}

func (u consoleUsers) Methods() console.LoginMethods {
	return console.LoginMethods{
		Password: u.Logins.AcceptPasswords(), Token: u.Logins.AcceptTokens(), Certificate: u.CertificateUsers,
		HTTPS: u.Store != nil,
	}
}

func (u consoleUsers) OfRequest(r *http.Request) (protocol.Principal, bool) {
	principal := u.Authenticate(r, httpserver.Client(r.RemoteAddr))
	return principal, principal != protocol.Principal{}
}

func (u consoleUsers) LogIn(ctx context.Context, c console.Credentials, from netip.AddrPort) (console.Login, error) {
	if c.Token != "" {
		id, err := u.Logins.CheckToken(ctx, c.Token, from)
		return console.Login{Principal: id.Principal, Expires: id.Expires}, u.audited(err, c, from)
	}
	// Read before the check, so that a change during the check ends the session too.
	revoked := u.Revoked(protocol.Principal{Name: c.User})
	id, err := u.Logins.CheckPassword(ctx, c.User, c.Password, from)
	return console.Login{Principal: id.Principal, Revoked: revoked}, u.audited(err, c, from)
}

// audited records the one failure that the checks do not record themselves.
func (u consoleUsers) audited(err error, c console.Credentials, from netip.AddrPort) error {
	if errors.Is(err, sasl.ErrNoMechanism) {
		u.Audit.LoginFailed(httpserver.Client(from.String()), "HTTP", c.User, err.Error())
	}
	return err
}

func (u consoleUsers) Revoked(user protocol.Principal) func() bool {
	before := u.passwordVersion(user.Name)
	return func() bool { return u.passwordVersion(user.Name) != before }
}

// passwordVersion changes when a user's SCRAM credentials are changed or deleted. PLAIN users change
// only with a restart, which ends all sessions.
func (u consoleUsers) passwordVersion(user string) [sha256.Size]byte {
	var keys []byte
	img := u.images.Image()
	for _, mechanism := range []sasl.ScramMechanism{sasl.SHA256, sasl.SHA512} {
		if stored := img.ScramCredential(user, int8(mechanism)); stored != nil {
			keys = append(keys, stored.StoredKey...)
		}
	}
	return sha256.Sum256(keys)
}
