package sasl

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnIdentityProviderNamesUsersAsItsListenerDoes(t *testing.T) {
	const issuer = "https://idp.example.com"
	claims := map[string]any{"sub": "1", "email": "a@b", "login": "alice", "groups": "payments"}
	node, _ := logged(optionsOf(oauthPrefix + "sub.claim.name=login"))
	for expected, want := range map[string]string{issuer: "a@b", "another": "alice"} {
		listener := serverOf(t, optionsOf(append(newProvider(t).settings(), oauthPrefix+"expected.issuer="+expected,
			"listener.name.out.oauthbearer."+oauthPrefix+"sub.claim.name=email")...))
		usesGroups := false
		node.UsesGroups = func() bool { return usesGroups }
		p := must(Servers{listener}.IdentityProvider("issuer", issuer, node))
		for _, usesGroups = range []bool{false, true} {
			if got := must(p.UserOf(claims)); got.Name != want || (got.Groups != "") != usesGroups {
				t.Errorf("a listener for %s, groups in use %t: got %s in %q", expected, usesGroups, got, got.Groups)
			}
		}
	}
}

func TestAnIdentityProviderIsReachedOnlyOverTrustedHTTPS(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/large" {
			fmt.Fprint(w, strings.Repeat("x", maxEndpointBytes+1))
		}
	})
	site, plain := httptest.NewUnstartedServer(handler), httptest.NewServer(handler)
	site.Config.ErrorLog = log.New(io.Discard, "", 0)
	site.StartTLS()
	defer site.Close()
	defer plain.Close()
	authority := writeFile(t, filepath.Join(t.TempDir(), "ca.pem"),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: site.Certificate().Raw})))
	trust := "-Djavax.net.ssl.trustStore=" + authority
	listener := serverOf(t, optionsOf(append(newProvider(t).settings(), oauthPrefix+"expected.issuer="+site.URL,
		fmt.Sprintf("sasl.jaas.config=%s required ssl.truststore.location=%q;", OAuthBearerModule, authority))...))
	for _, c := range []struct {
		listeners                  Servers
		options, issuer, url, want string
	}{
		{nil, "", site.URL, site.URL, "name its authority"},
		{nil, trust, site.URL, site.URL, ""},
		{Servers{listener}, "", site.URL, site.URL, ""},
		{nil, trust, site.URL, site.URL + "/large", "too large"},
		{nil, trust, site.URL, plain.URL, "without https"},
		{nil, "", plain.URL, plain.URL, ""},
	} {
		node, _ := logged(optionsOf())
		node.JavaOptions = c.options
		resp, err := must(c.listeners.IdentityProvider("issuer", c.issuer, node)).Client.Get(c.url)
		if err == nil {
			_, err = io.ReadAll(resp.Body)
			resp.Body.Close()
		}
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
