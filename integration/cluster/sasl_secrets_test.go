package cluster

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"software.sslmate.com/src/go-pkcs12"

	"ottla"
	"ottla/protocol/listener/certs"
	"ottla/protocol/sasl"
)

// canaries are secrets by name that no output may contain.
type canaries map[string][]byte

func (c canaries) plant(name string) string {
	c[name] = []byte("canary-" + strings.ReplaceAll(name, " ", "-") + "-secret")
	return string(c[name])
}

// search looks for the secrets in the ways in which Go and JSON print bytes.
func (c canaries) search(t *testing.T, where, text string) {
	t.Helper()
	if text == "" {
		t.Errorf("%s is empty", where)
	}
	for name, secret := range c {
		forms := []string{
			string(secret), hex.EncodeToString(secret), strings.Trim(fmt.Sprint(secret), "[]"),
			strings.Trim(fmt.Sprintf("%q", secret), `"`),
		}
		for shift := range 3 { // in base64 the secret may begin at any of three alignments
			rest := secret[shift:]
			forms = append(forms, base64.StdEncoding.EncodeToString(rest[:len(rest)/3*3]))
		}
		for _, form := range forms {
			if at := strings.Index(text, form); at >= 0 {
				t.Errorf("%s shows the %s: %q", where, name, text[max(at-200, 0):at+len(form)])
				break
			}
		}
	}
}

func keyStoreWithPassword(t *testing.T, password string) string {
	ca, err := certs.NewAuthority("test", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	issued, err := ca.Issue(certs.Request{Hosts: []string{"127.0.0.1"}})
	if err != nil {
		t.Fatal(err)
	}
	pair, err := issued.TLS()
	if err != nil {
		t.Fatal(err)
	}
	store, err := pkcs12.Modern.Encode(pair.PrivateKey, pair.Leaf, nil, password)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "node.p12")
	if err := os.WriteFile(path, store, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// useSecrets has the node handle every kind of credential, valid and invalid, and plants them all.
func useSecrets(t *testing.T, n *saslNode, p identityProvider, secrets canaries) {
	admin, salt := n.loggedIn(asBob()), []byte(secrets.plant("salt"))
	salted, err := sasl.SHA256.SaltPassword(secrets.plant("SCRAM password"), salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	keys := sasl.SHA256.Credential(salted, salt, 4096)
	secrets["salted password"], secrets["stored key"], secrets["server key"] = salted, keys.StoredKey, keys.ServerKey
	admin.ask(0, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: "dave", Mechanism: 1, Iterations: 4096, Salt: salt, SaltedPassword: salted},
		{Name: "refused", Mechanism: 1, Iterations: 1, Salt: salt, SaltedPassword: salted},
	}})
	n.loggedIn(withScram("dave", string(secrets["SCRAM password"])))

	token := createToken(admin, "")
	secrets["token HMAC"] = token.HMAC
	n.loggedIn(withToken(token))
	renewToken(admin, token.HMAC)
	expireToken(n.loggedIn(asAlice()), token.HMAC, -1)

	good, expired := p.token(nil), p.token(map[string]any{"exp": 1})
	secrets["JWT"], secrets["expired JWT"] = []byte(strings.Split(good, ".")[2]), []byte(strings.Split(expired, ".")[2])
	n.loggedIn(withBearer(good))
	wrong := secrets.plant("wrong password")
	if n.accepts(withBearer(expired)) || n.accepts(withBearer(wrong)) || n.accepts(withScram("dave", wrong)) ||
		n.accepts(plain.Auth{User: "bob", Pass: wrong}.AsMechanism()) {
		t.Error("an invalid credential was accepted")
	}
	for _, mechanism := range []string{sasl.Plain, sasl.ScramSHA256, sasl.OAuthBearer} { // the wrong mechanism's message
		c := n.dial()
		c.handshake(1, mechanism)
		c.authenticate([]byte("\x00bob\x00" + bobPassword + "\x00"))
	}
	for _, name := range []string{saslPrefix + "plain.sasl.jaas.config", "ssl.key.password", "ssl.keystore.pasword"} {
		admin.ask(1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(n.NodeID()),
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: new(secrets.plant(name))}},
		}}})
	}
}

func TestNoOutputShowsASecret(t *testing.T) {
	secrets := canaries{"PLAIN password": []byte(bobPassword)}
	p, data, storePassword := startIdentityProvider(t), t.TempDir(), secrets.plant("key store password")
	properties := p.properties()
	maps.Copy(properties, map[string]string{
		"listeners":                   "SASL_PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0",
		"delegation.token.secret.key": secrets.plant("token key"),
		"ssl.keystore.location":       keyStoreWithPassword(t, storePassword), "ssl.keystore.type": "PKCS12",
		"listener.name.ssl.ssl.keystore.password":           storePassword,
		"sasl.oauthbearer.client.credentials.client.secret": secrets.plant("client secret"),
	})
	n := startSASLNodeOnLoopback(t, ottla.Config{
		Data: data, HTTP: "127.0.0.1:0", Secret: secrets.plant("cluster secret"), Properties: properties,
	})
	useSecrets(t, n, p, secrets)

	admin := n.loggedIn(asBob())
	configs := admin.exchange(saslFrame(4, &kmsg.DescribeConfigsRequest{
		IncludeSynonyms: true, IncludeDocumentation: true, Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: fmt.Sprint(n.NodeID())},
		},
	}))
	if !strings.Contains(string(configs), "delegation.token.secret.key") {
		t.Error("DescribeConfigs does not list the broker's settings")
	}
	secrets.search(t, "DescribeConfigs", string(configs))
	secrets.search(t, "DescribeUserScramCredentials",
		string(admin.exchange(saslFrame(0, kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()))))
	for _, path := range []string{"/metrics", "/metadata", "/groups", "/readyz"} {
		resp, err := http.Get("http://bob:" + bobPassword + "@" + n.HTTPAddr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		if _ = resp.Body.Close(); err != nil || resp.StatusCode == http.StatusUnauthorized {
			t.Fatal(path, resp.Status, err)
		}
		secrets.search(t, path, string(body))
		const counted = `ottla_sasl_logins_total{listener="SASL_PLAINTEXT",mechanism="OAUTHBEARER",result="expired"} 1`
		if path == "/metrics" && !strings.Contains(string(body), counted) {
			t.Errorf("the metrics lack %s", counted)
		}
	}
	closeNode(t, n.Node)
	n.expectLog("audit=change", "dave")
	secrets.search(t, "the debug log", n.log.String())
	for _, format := range []string{"table", "json"} {
		dump, err := command(t, "dump", "--records", "--output", format, data).CombinedOutput()
		if err != nil || !strings.Contains(string(dump), "__cluster_metadata") {
			t.Fatalf("ottla dump: %v\n%s", err, dump)
		}
		secrets.search(t, "ottla dump as "+format, string(dump))
	}
}
