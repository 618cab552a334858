package cluster

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/oauth2-proxy/mockoidc"
	"github.com/twmb/franz-go/pkg/kerr"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"ottla"
	"ottla/protocol/sasl"
)

// identityProvider is an OIDC server on the loopback interface.
type identityProvider struct {
	*mockoidc.MockOIDC
	t *testing.T
}

func startIdentityProvider(t *testing.T) identityProvider {
	m, err := mockoidc.Run()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.Keypair.KeyID(); err != nil { // it is computed lazily, without a lock
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Shutdown(); err != nil {
			t.Error(err)
		}
	})
	return identityProvider{m, t}
}

func (p identityProvider) properties() map[string]string {
	return map[string]string{
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER", "connection.failed.authentication.delay.ms": "0",
		saslPrefix + "oauthbearer.sasl.server.callback.handler.class": "org.apache.kafka.common.security.oauthbearer." +
			"OAuthBearerValidatorCallbackHandler",
		saslPrefix + "sasl.oauthbearer.jwks.endpoint.url": p.JWKSEndpoint(),
		"sasl.oauthbearer.expected.audience":              "kafka", "sasl.oauthbearer.expected.issuer": p.Issuer(),
		"group.initial.rebalance.delay.ms": "0",
	}
}

// sign returns carol's token with some claims changed. A nil value removes the claim.
func (p identityProvider) sign(algorithm jose.SignatureAlgorithm, key any, changes map[string]any) string {
	now := time.Now().Unix()
	claims := map[string]any{
		"sub": "carol", "aud": []string{"web", "kafka"}, "iss": p.Issuer(), "iat": now, "exp": now + 3600,
	}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil })
	payload, err := json.Marshal(claims)
	if err != nil {
		p.t.Fatal(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key},
		new(jose.SignerOptions).WithHeader("kid", p.Keypair.Kid))
	if err != nil {
		p.t.Fatal(err)
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		p.t.Fatal(err)
	}
	token, err := signed.CompactSerialize()
	if err != nil {
		p.t.Fatal(err)
	}
	return token
}

func (p identityProvider) token(changes map[string]any) string {
	return p.sign(jose.RS256, p.Keypair.PrivateKey, changes)
}

func withBearer(token string) kgosasl.Mechanism {
	return oauth.Auth{Token: token, Extensions: map[string]string{"logicalCluster": "x"}}.AsMechanism()
}

func TestOnlyTheProvidersTokensForThisClusterLogIn(t *testing.T) {
	p := startIdentityProvider(t)
	n := startSASLNodeOnLoopback(t, ottla.Config{Properties: p.properties()})
	good, now := p.token(nil), time.Now().Unix()
	useFully(t, n.as(withBearer(good)), "oauth")
	if ms := n.dial().login(withBearer(good)).SessionLifetimeMillis; ms <= 0 || ms > 3_600_000 {
		t.Errorf("the session of a token of one hour lasts %d ms", ms)
	}
	// This comes first, because the audit log has only the first ten failures of a client.
	c := n.dial()
	_, refused := c.begin(1, withBearer("a.b.c"))
	if c.authenticate(refused); c.served() {
		t.Error("a client was served after the error document")
	}
	n.expectLog("audit=login_failed", "mechanism=OAUTHBEARER", "not a JWT signed")
	parts, admin := strings.Split(good, "."), strings.Split(p.token(map[string]any{"sub": "admin"}), ".")
	for name, token := range map[string]string{
		"alg none":                 base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + parts[1] + ".",
		"no signature":             parts[0] + "." + parts[1] + ".",
		"another payload":          parts[0] + "." + admin[1] + "." + parts[2],
		"the public key as secret": p.sign(jose.HS256, x509.MarshalPKCS1PublicKey(p.Keypair.PublicKey), nil),
		"not the key's algorithm":  p.sign(jose.PS256, p.Keypair.PrivateKey, nil),
		"another audience":         p.token(map[string]any{"aud": "web"}),
		"no audience":              p.token(map[string]any{"aud": nil}),
		"another issuer":           p.token(map[string]any{"iss": p.Issuer() + "/"}),
		"no issuer":                p.token(map[string]any{"iss": nil}),
		"expired":                  p.token(map[string]any{"exp": now - 60}),
		"no expiry":                p.token(map[string]any{"exp": nil}),
		"a far-future expiry":      p.token(map[string]any{"exp": int64(1) << 62}),
		"not valid yet":            p.token(map[string]any{"nbf": now + 3000}),
		"no user":                  p.token(map[string]any{"sub": " "}),
	} {
		c := n.dial()
		if resp := c.login(withBearer(token)); resp.ErrorCode != kerr.SaslAuthenticationFailed.Code ||
			*resp.ErrorMessage != `{"status":"invalid_token"}` || c.served() {
			t.Errorf("%s: error code %d", name, resp.ErrorCode)
		}
	}
	if n.accepts(oauth.Auth{Zid: "admin", Token: good}.AsMechanism()) {
		t.Error("carol logged in with another authorization id")
	}
}

func TestANodeLogsInWithEachMechanism(t *testing.T) {
	p, tokenFile := startIdentityProvider(t), filepath.Join(t.TempDir(), "token")
	n := startSASLNodeOnLoopback(t, ottla.Config{Properties: p.properties()})
	for _, valid := range []bool{true, false} {
		password, token := bobPassword, p.token(nil)
		if !valid {
			password, token = "wrong", p.token(map[string]any{"aud": "web"})
		}
		if err := os.WriteFile(tokenFile, []byte(token+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		settings := map[string]string{
			"sasl.jaas.config":                    sasl.PlainModule + " required username=bob password=" + password + ";",
			"sasl.oauthbearer.token.endpoint.url": "file://" + tokenFile,
		}
		for _, mechanism := range []string{sasl.Plain, sasl.ScramSHA256, sasl.OAuthBearer} {
			client, err := sasl.NewNodeClient(sasl.Options{Lookup: func(name string) (string, bool) {
				return settings[name], settings[name] != ""
			}}, mechanism)
			if err != nil {
				t.Fatal(err)
			}
			c := n.dial()
			if err := client.Login(t.Context(), c); (err == nil) != valid || c.served() != valid {
				t.Errorf("%s with valid credentials %v: got %v", mechanism, valid, err)
			}
		}
	}
}
