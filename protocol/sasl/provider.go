package sasl

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"ottla/protocol"
	"ottla/protocol/config"
)

// IdentityProvider is how a login outside SASL, such as the console's, reaches an OpenID Connect provider and names
// its users.
type IdentityProvider struct {
	// Client bounds the time and size of an answer. It uses plain HTTP only on loopback, for an issuer that does.
	Client *http.Client
	// UserOf returns the principal that an OAUTHBEARER client has with these verified claims.
	UserOf func(claims map[string]any) (protocol.Principal, error)
}

// IdentityProvider uses the claims and the trust store of the first listener that accepts the issuer's tokens, or else
// those of node. name is the setting that holds issuer. It does not contact the provider.
func (all Servers) IdentityProvider(name, issuer string, node Options) (IdentityProvider, error) {
	u, err := url.Parse(issuer)
	if err != nil || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "" || !IsConfidential(u) {
		return IdentityProvider{}, fmt.Errorf("%s must be an https URL without a user or a query, or an http URL "+
			"on loopback", name)
	}
	set := &settings{Options: node}
	var module map[string]string
	for _, s := range all {
		if v := s.bearer; v != nil && v.keys != nil && (v.issuer == issuer || v.issuer == "") {
			set = &settings{Options: s.o, mechanism: OAuthBearer}
			set.Logger = slog.New(slog.DiscardHandler) // the listener has logged what there is to say about its settings
			module = set.readJAAS().options(OAuthBearer)
			break
		}
	}
	e := openEndpoint(set, name, u, module)
	if e == nil {
		return IdentityProvider{}, errors.Join(set.errs...)
	}
	userClaim, groupsClaim := set.text(oauthPrefix+"sub.claim.name"), set.text(config.GroupsClaim)
	userOf := func(claims map[string]any) (_ protocol.Principal, err error) {
		user, _ := claims[userClaim].(string)
		p := userIdentity(strings.TrimSpace(user)).Principal
		if p.Name == "" || p == protocol.Anonymous {
			return protocol.Principal{}, fmt.Errorf("the token's %q claim names no user", userClaim)
		}
		if node.UsesGroups == nil || node.UsesGroups() {
			p.Groups, err = ClaimedGroups(claims, groupsClaim)
		}
		return p, err
	}
	client := &http.Client{Transport: providerTransport{e}, CheckRedirect: checkRedirect, Timeout: e.timeout}
	return IdentityProvider{client, userOf}, nil
}

// IsConfidential reports whether a URL is https, or http on loopback.
func IsConfidential(u *url.URL) bool {
	address, err := netip.ParseAddr(u.Hostname())
	onLoopback := u.Hostname() == "localhost" || (err == nil && address.IsLoopback())
	return u.Scheme == "https" || (u.Scheme == "http" && onLoopback)
}

// providerTransport is for the URLs that an issuer's discovery document names.
type providerTransport struct{ issuer *endpoint }

func (t providerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !IsConfidential(r.URL) || (r.URL.Scheme == "http" && t.issuer.url.Scheme == "https") {
		var closeErr error
		if r.Body != nil {
			closeErr = r.Body.Close()
		}
		return nil, cmp.Or(closeErr, errors.New("refusing an endpoint without https"))
	}
	resp, err := t.issuer.RoundTrip(r)
	if err != nil {
		return nil, adviseOnTrust(err)
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxEndpointBytes)
	return resp, nil
}
