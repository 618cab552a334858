//go:build clients

package clients

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/oauth2-proxy/mockoidc"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"software.sslmate.com/src/go-pkcs12"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

const storePassword = "store-secret"

// passwordOf is a user's password, or an OAuth client's secret.
func passwordOf(user string) string { return user + "-secret" }

// site is what a secured broker and its clients find in place: key stores and an identity provider.
type site struct {
	stores   string // the directory of the stores
	provider *mockoidc.MockOIDC
	tokenURL string
	roots    *x509.CertPool
	identity tls.Certificate // that of client.p12
}

func newSite(t *testing.T) *site {
	s := &site{stores: t.TempDir(), roots: x509.NewCertPool()}
	s.makeStores(t)
	var err error
	s.provider, err = mockoidc.Run()
	need(t, err)
	t.Cleanup(func() { need(t, s.provider.Shutdown()) })
	_, err = s.provider.Keypair.KeyID() // it is computed lazily, without a lock
	need(t, err)
	endpoint := httptest.NewServer(http.HandlerFunc(s.serveToken))
	t.Cleanup(endpoint.Close)
	s.tokenURL = endpoint.URL + "/token"
	return s
}

func (s *site) store(name string) string { return filepath.Join(s.stores, name) }

// makeStores gives the broker a JKS key store and a PKCS12 trust store, and the clients the reverse.
func (s *site) makeStores(t *testing.T) {
	const (
		create  = "-genkeypair -keystore all.p12 -validity 2 -startdate -1H "
		extract = "-importkeystore -srckeystore all.p12 -srcstorepass " + storePassword
		trust   = "-importcert -noprompt -alias ca -file ca.pem "
	)
	for _, args := range []string{
		create + "-alias ca -keyalg EC -dname CN=authority -ext bc:c",
		create + "-alias broker -keyalg RSA -dname CN=broker,O=Example -signer ca -ext san=dns:localhost,ip:127.0.0.1",
		create + "-alias client -keyalg EC -dname CN=Certified,O=Example -signer ca",
		extract + " -srcalias broker -destkeystore broker.jks -deststoretype JKS -destkeypass key-secret",
		extract + " -srcalias client -destkeystore client.p12 -deststoretype PKCS12",
		"-exportcert -keystore all.p12 -alias ca -rfc -file ca.pem",
		trust + "-keystore trust.p12 -storetype PKCS12",
		trust + "-keystore trust.jks -storetype JKS",
	} {
		args += " -storepass " + storePassword + " -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC"
		cmd := exec.CommandContext(t.Context(), "keytool", strings.Fields(args)...)
		cmd.Dir = s.stores
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("keytool %s: %v\n%s", args, err, out)
		}
	}
	data, err := os.ReadFile(s.store("client.p12"))
	need(t, err)
	key, leaf, authorities, err := pkcs12.DecodeChain(data, storePassword)
	need(t, err)
	s.identity = tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}
	s.roots.AddCert(authorities[0])
}

// serveToken is the client credentials grant, which mockoidc lacks.
func (s *site) serveToken(w http.ResponseWriter, r *http.Request) {
	id, secret, _ := r.BasicAuth()
	if r.PostFormValue("grant_type") != "client_credentials" || secret != passwordOf(id) {
		http.Error(w, `{"error":"invalid_client"}`, http.StatusUnauthorized)
		return
	}
	token, err := s.token(id)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	// If the write fails, the client reports it.
	_ = json.NewEncoder(w).Encode(map[string]any{"access_token": token, "token_type": "Bearer", "expires_in": 3600})
}

// stranger is the OAuth client whose tokens are for another audience.
const stranger = "stranger"

func (s *site) token(subject string) (string, error) {
	audience, keys, now := "kafka", s.provider.Keypair, time.Now()
	if subject == stranger {
		audience = "web"
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: keys.PrivateKey},
		new(jose.SignerOptions).WithHeader("kid", keys.Kid))
	if err != nil {
		return "", err
	}
	return jwt.Signed(signer).Claims(jwt.Claims{
		Issuer: s.provider.Issuer(), Subject: subject, Audience: jwt.Audience{audience},
		IssuedAt: jwt.NewNumericDate(now), Expiry: jwt.NewNumericDate(now.Add(time.Hour)),
	}).Serialize()
}

// securedBroker runs from testdata/secured.properties. Its address is that of SASL_PLAINTEXT.
type securedBroker struct {
	*broker
	listeners map[string]string // addresses by name
	file      string
	http      string // only ottla's
	admin     *kadm.Client
	markers   int
}

// plan writes the file of one broker. Only the ports and the data directory are its own.
func (s *site) plan(t *testing.T, name string) *securedBroker {
	dir := t.TempDir()
	b := &securedBroker{
		broker: &broker{name: name, data: filepath.Join(dir, "data")},
		file:   filepath.Join(dir, "server.properties"), listeners: map[string]string{},
	}
	values := []string{
		"{data}", b.data, "{stores}", s.stores, "{jwks}", s.provider.JWKSEndpoint(), "{issuer}", s.provider.Issuer(),
	}
	for _, listener := range []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL", "CONTROLLER"} {
		b.listeners[listener] = unusedAddress(t)
		values = append(values, "{"+listener+"}", b.listeners[listener])
	}
	b.address, b.controller = b.listeners["SASL_PLAINTEXT"], b.listeners["CONTROLLER"]
	text, err := os.ReadFile("testdata/secured.properties")
	need(t, err)
	need(t, os.WriteFile(b.file, []byte(strings.NewReplacer(values...).Replace(string(text))), 0o600))
	return b
}

func unusedAddress(t *testing.T) string {
	address, err := process.FreeAddress()
	need(t, err)
	return address
}

func (s *site) startKafka(t *testing.T, libs kafka.Libs) *securedBroker {
	b := s.plan(t, "kafka")
	format := libs.Tool(t.Context(), "256m", "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAQ", "-c", b.file)
	if out, err := format.CombinedOutput(); err != nil {
		t.Fatalf("format: %v\n%s", err, out)
	}
	cmd := libs.Tool(context.Background(), "384m", "kafka.Kafka", b.file)
	cmd.Env = append(os.Environ(),
		"JDK_JAVA_OPTIONS=-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls="+s.provider.JWKSEndpoint())
	b.launch(t, cmd)
	return b
}

func (s *site) startOttla(t *testing.T) *securedBroker {
	b := s.plan(t, "ottla")
	b.http = unusedAddress(t)
	b.launch(t, exec.Command(process.Binary, "serve", "--config", b.file, "--http", b.http,
		"--set", "ottla.http.security=off"))
	return b
}

func (b *securedBroker) launch(t *testing.T, cmd *exec.Cmd) {
	b.start = func(ctx context.Context) (*process.Process, error) { return process.Start(ctx, cmd, b.address) }
	b.restart(t)
	t.Cleanup(func() {
		if b.Kill(); t.Failed() {
			t.Logf("%s said:\n%s", b.name, b.Said())
		}
	})
	b.admin = kadm.NewClient(client(t, b.address, kgo.RetryTimeout(patience), kgo.RequestRetries(1000),
		kgo.SASL(plain.Auth{User: "admin", Pass: passwordOf("admin")}.AsMechanism())))
	b.catchUp(t)
}

// catchUp returns once the broker has applied all changes so far. Apache Kafka answers a change
// before that, and applies ACLs after credentials, tokens and quotas, so a new ACL marks the end.
func (b *securedBroker) catchUp(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	b.markers++
	marker := kadm.NewACLs().Groups(fmt.Sprint("marker-", b.markers)).Allow("User:marker")
	b.allow(t, marker, kadm.OpRead)
	for tick := time.Tick(10 * time.Millisecond); ; <-tick {
		found, err := b.admin.DescribeACLs(ctx, marker)
		need(t, err)
		need(t, found[0].Err)
		if len(found[0].Described) > 0 {
			return
		}
	}
}

func (b *securedBroker) allow(t *testing.T, acls *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
	t.Helper()
	created, err := b.admin.CreateACLs(t.Context(),
		acls.AllowHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operations...))
	need(t, err)
	for _, c := range created {
		need(t, c.Err)
	}
}
