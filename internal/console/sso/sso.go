// Package sso is the console's client of an OpenID Connect provider: the authorization code flow with PKCE, and the
// refresh of a login. It knows no pages and no cookies.
package sso

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"ottla/protocol/sasl"
)

const (
	// discoveryInterval is how long the outcome of a discovery is used, also if it is a failure.
	discoveryInterval = 10 * time.Second
	// maxExchanges bounds the codes that are being exchanged for tokens. Anyone can send a code.
	maxExchanges = 16
)

// Options configures a Provider.
type Options struct {
	Issuer, ClientID string
	ClientSecret     string // empty for a public client
	sasl.IdentityProvider
}

// Provider logs people in. It contacts the issuer only when it is used, and keeps nothing about an Attempt.
type Provider struct {
	o         Options
	throttle  sasl.Throttle
	exchanges chan struct{} // one element for each exchange of a code

	mu         sync.Mutex // held during a discovery, so that only one runs
	discovered time.Time
	endpoints  endpoints
	failure    error // of the latest discovery
}

// endpoints is the result of a discovery.
type endpoints struct {
	config   oauth2.Config
	verifier *oidc.IDTokenVerifier
}

// New returns a provider.
func New(o Options) *Provider { return &Provider{o: o, exchanges: make(chan struct{}, maxExchanges)} }

// ErrUnavailable marks the error of a discovery. Its text holds no secret and nothing about a user.
var ErrUnavailable = errors.New("cannot use the identity provider")

// Attempt is one login between Begin and Finish. The browser keeps it, so any node can finish it.
type Attempt struct {
	Secret      string // random; the state, the nonce and the PKCE verifier follow from it
	RedirectURL string
}

func (a Attempt) derive(purpose string) string {
	sum := sha256.Sum256([]byte(purpose + " " + a.Secret))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// HasState reports whether a response with this state parameter belongs to the attempt.
func (a Attempt) HasState(state string) bool {
	return a.Secret != "" && subtle.ConstantTimeCompare([]byte(state), []byte(a.derive("state"))) == 1
}

// Begin returns the URL of the provider's login page. The error wraps ErrUnavailable.
func (p *Provider) Begin(a Attempt) (string, error) {
	e, err := p.discover()
	if err != nil {
		return "", err
	}
	e.config.RedirectURL = a.RedirectURL
	challenge := oauth2.S256ChallengeOption(a.derive("verifier"))
	return e.config.AuthCodeURL(a.derive("state"), oidc.Nonce(a.derive("nonce")), challenge), nil
}

// Finish exchanges the code of a response that has the attempt's state. Failures are throttled by address.
func (p *Provider) Finish(ctx context.Context, a Attempt, code string, from netip.AddrPort) (*Session, error) {
	e, err := p.discover()
	if err != nil {
		return nil, err
	}
	e.config.RedirectURL = a.RedirectURL
	var g grant
	err = p.throttle.Attempt(ctx, from, func() error {
		select {
		case p.exchanges <- struct{}{}:
			defer func() { <-p.exchanges }()
		case <-ctx.Done():
			return fmt.Errorf("wait for other logins: %w", ctx.Err())
		}
		ctx := oidc.ClientContext(ctx, p.o.Client)
		token, err := e.config.Exchange(ctx, code, oauth2.VerifierOption(a.derive("verifier")))
		if err != nil {
			return fmt.Errorf("exchange the code: %w", err)
		}
		g, err = p.verify(ctx, e, token)
		if err == nil && g.nonce != a.derive("nonce") {
			return errors.New("the ID token has the nonce of another login")
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return &Session{provider: p, grant: g}, nil
}

// discover asks again after discoveryInterval, so that Begin sends no browser to a provider that is down.
func (p *Provider) discover() (endpoints, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.discovered) >= discoveryInterval {
		p.endpoints, p.failure = p.readEndpoints()
		p.discovered = time.Now()
	}
	if p.failure != nil {
		return endpoints{}, fmt.Errorf("%w: %.400s", ErrUnavailable, p.failure) // it may quote a whole page
	}
	return p.endpoints, nil
}

// readEndpoints takes no caller's context, because all callers share its outcome. The client has a timeout.
func (p *Provider) readEndpoints() (endpoints, error) {
	provider, err := oidc.NewProvider(oidc.ClientContext(context.Background(), p.o.Client), p.o.Issuer)
	if err != nil {
		return endpoints{}, err
	}
	var supported struct {
		Scopes  []string `json:"scopes_supported"`
		Methods []string `json:"token_endpoint_auth_methods_supported"`
	}
	if err := provider.Claims(&supported); err != nil {
		return endpoints{}, err
	}
	config := oauth2.Config{
		ClientID: p.o.ClientID, ClientSecret: p.o.ClientSecret, Endpoint: provider.Endpoint(),
		Scopes: []string{oidc.ScopeOpenID},
	}
	if page, err := url.Parse(config.Endpoint.AuthURL); err != nil || !sasl.IsConfidential(page) {
		return endpoints{}, fmt.Errorf("its authorization endpoint %q is no https URL", config.Endpoint.AuthURL)
	}
	// Without offline_access, a refresh token ends with the person's session at the provider.
	for _, scope := range []string{oidc.ScopeProfile, oidc.ScopeEmail, "groups"} {
		if slices.Contains(supported.Scopes, scope) {
			config.Scopes = append(config.Scopes, scope)
		}
	}
	// Left to itself, the library would send a refused request a second time in the other style.
	config.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	takesBasic := len(supported.Methods) == 0 || slices.Contains(supported.Methods, "client_secret_basic")
	if p.o.ClientSecret != "" && takesBasic {
		config.Endpoint.AuthStyle = oauth2.AuthStyleInHeader
	}
	return endpoints{config, provider.Verifier(&oidc.Config{ClientID: p.o.ClientID})}, nil
}
