package sasl

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// provider is an identity provider that publishes its current key in a file.
type provider struct {
	t    testing.TB
	path string
	key  jose.JSONWebKey
}

func newProvider(t testing.TB) *provider {
	p := &provider{t: t, path: filepath.Join(t.TempDir(), "jwks.json")}
	p.rotate()
	return p
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (p *provider) rotate() {
	p.key = jose.JSONWebKey{Key: must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), KeyID: rand.Text()}
	p.publish(fmt.Sprintf(`{"keys":[{"kty":"future"},{"kty":"oct","k":"c2VjcmV0"},%s]}`,
		must(p.key.Public().MarshalJSON())))
}

// publish keeps the file's time, so that a node cannot tell that it has changed, as with HTTP.
func (p *provider) publish(document string) {
	if err := os.Chtimes(writeFile(p.t, p.path, document), time.Unix(1, 0), time.Unix(1, 0)); err != nil {
		p.t.Fatal(err)
	}
}

func (p *provider) settings() []string {
	return []string{
		"sasl.enabled.mechanisms=OAUTHBEARER", jwksSetting + "=file://" + p.path,
		"sasl.oauthbearer.expected.audience=other,kafka", "sasl.oauthbearer.expected.issuer=me",
	}
}

func (p *provider) signer() *ecdsa.PrivateKey { return p.key.Key.(*ecdsa.PrivateKey) }

func (p *provider) token() string { return signedToken(jose.ES256, p.key, nil) }

// signedToken returns a token that provider.settings accept, but for the changes.
func signedToken(algorithm jose.SignatureAlgorithm, key jose.JSONWebKey, changes jwk) string {
	now := time.Now().Unix()
	usual := jwk{"sub": "alice", "aud": "kafka", "iss": "me", "iat": now, "exp": now + 86400}
	payload := must(json.Marshal(usual.changed(changes)))
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, nil))
	return must(must(signer.Sign(payload)).CompactSerialize())
}

func TestSigningKeysFollowTheProvider(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newProvider(t)
		all := Servers{serverOf(t, optionsOf(p.settings()...))}
		expect := func(what, token string, accepted bool) {
			t.Helper()
			if _, err := all.CheckToken(t.Context(), token, somewhere); (err == nil) != accepted {
				t.Errorf("%s: got %v", what, err)
			}
		}
		first := p.token()
		expect("the first key", first, true)
		p.rotate()
		expect("a new key, at once", p.token(), true)
		expect("the key that was withdrawn", first, false)
		p.rotate()
		expect("another new key, before the provider may be asked again", p.token(), false)
		time.Sleep(minRefetchInterval)
		third := p.token()
		expect("that key later", third, true)

		p.publish("<html>")
		time.Sleep(time.Hour + time.Second)
		expect("a known key while the provider is broken", third, true)
		p.rotate()
		time.Sleep(11 * time.Second)
		expect("a withdrawn key after the next retry", third, false)
	})
}

func TestKeysAndNodeTokensComeOverHTTPSFromATrustedProvider(t *testing.T) {
	p := newProvider(t)
	var issued atomic.Int32
	site := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch id, secret, _ := r.BasicAuth(); {
		case r.URL.Path == "/keys":
			http.ServeFile(w, r, p.path)
		case id == "node" && secret == "hunter2" && r.PostFormValue("grant_type") == "client_credentials":
			issued.Add(1)
			fmt.Fprintf(w, `{"access_token":%q,"expires_in":3600}`, p.token())
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	site.Config.ErrorLog = log.New(io.Discard, "", 0)
	site.StartTLS()
	defer site.Close()
	lines := append(p.settings(), jwksSetting+"="+site.URL+"/keys?key=hunter2", tokenEndpointSetting+"="+site.URL,
		"sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms=1")
	_, err := NewServer(t.Context(), optionsOf(lines...))
	if err == nil || !strings.Contains(err.Error(), "certificate") || strings.Contains(err.Error(), "hunter2") {
		t.Fatalf("with an unknown certificate authority: %v", err)
	}

	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: site.Certificate().Raw})
	o := optionsOf(append(lines, fmt.Sprintf(`oauthbearer.sasl.jaas.config=%s required clientId=node `+
		`clientSecret=hunter2 ssl.truststore.type=PEM ssl.truststore.location=%q;`,
		OAuthBearerModule, writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), string(ca))))...)
	all, client := Servers{serverOf(t, o)}, must(NewNodeClient(o, OAuthBearer))
	for range 2 {
		id, err := all.CheckToken(t.Context(), must(client.tokens.token(t.Context())), somewhere)
		if err != nil || id.Principal.Name != "alice" || issued.Load() != 1 {
			t.Fatalf("got %v, %v after %d requests for a token", id, err, issued.Load())
		}
	}
}

func TestUnsignedTokensNeedKafkasUnsecuredHandlerByName(t *testing.T) {
	module := "oauthbearer.sasl.jaas.config=" + OAuthBearerModule + ` required unsecuredLoginStringClaim_sub=alice ` +
		`unsecuredLoginListClaim_scope="|a|b" unsecuredValidatorRequiredScope=`
	token := must(must(NewNodeClient(optionsOf(module+"b;"), OAuthBearer)).tokens.token(t.Context()))
	const unsecured = "oauthbearer." + handlerSetting + "=" + unsecuredHandler
	for _, c := range []struct {
		lines    []string
		accepted bool
	}{
		{append(newProvider(t).settings(), module+"b;"), false},
		{[]string{"sasl.enabled.mechanisms=OAUTHBEARER", unsecured, module + "b;"}, true},
		{[]string{"sasl.enabled.mechanisms=OAUTHBEARER", unsecured, module + "c;"}, false},
	} {
		all := Servers{serverOf(t, optionsOf(c.lines...))}
		if _, err := all.CheckToken(t.Context(), token, somewhere); (err == nil) != c.accepted {
			t.Errorf("%q: got %v", c.lines, err)
		}
	}
}
