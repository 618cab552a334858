package node

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"ottla/protocol/config"
)

func ssoConfig(t *testing.T, issuer, client, secret, authorizer string) Config {
	return quietly(Config{Data: t.TempDir(), HTTP: "127.0.0.1:0", Properties: map[string]string{
		oidcIssuerKey: issuer, oidcClientKey: client, oidcSecretKey: secret, config.AuthorizerClass: authorizer,
		config.SuperUsers: "User:ANONYMOUS",
	}})
}

func TestSingleSignOnThatCannotBeEnforcedStopsTheStart(t *testing.T) {
	const issuer, secured = "https://idp.example.com/realm", config.StandardAuthorizer
	for _, c := range []struct{ issuer, client, secret, authorizer, want string }{
		{issuer, "console", "", secured, ""},
		{"http://localhost:8080", "console", "canary", secured, ""},
		{issuer, "", "", secured, "needs both"},
		{"", "console", "", secured, "needs both"},
		{"", "", "canary", secured, "needs both"},
		{issuer, "console", "", "", "asks for no login"},
		{"http://idp.example.com", "console", "", secured, "must be an https URL"},
		{"idp.example.com", "console", "", secured, "must be an https URL"},
		{"https://a:canary@idp.example.com", "console", "", secured, "must be an https URL"},
	} {
		err := Check(t.Context(), ssoConfig(t, c.issuer, c.client, c.secret, c.authorizer), false)
		text := fmt.Sprint(err)
		if (err == nil) != (c.want == "") || !strings.Contains(text, c.want) || strings.Contains(text, "canary") {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestANodeStartsWhileItsIdentityProviderIsDown(t *testing.T) {
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer provider.Close()
	n := mustStart(t, ssoConfig(t, provider.URL, "console", "", config.StandardAuthorizer))
	defer mustClose(t, n)
	r, w := httptest.NewRequest(http.MethodGet, "http://localhost/console/login/sso", nil), httptest.NewRecorder()
	r.RemoteAddr = "127.0.0.1:1"
	n.http.ServeHTTP(w, r)
	if w.Code != http.StatusBadGateway || !strings.Contains(w.Body.String(), "Cannot use the identity provider: 503") {
		t.Errorf("status %d\n%s", w.Code, w.Body)
	}
}
