package cluster

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla"
	"ottla/protocol/listener/certs"
)

// httpNode is a node with an HTTP address.
type httpNode struct {
	*ottla.Node
	t   *testing.T
	log debugLog
}

// everyAddress is not a loopback address, though the tests reach it through one.
const everyAddress = "0.0.0.0:0"

func startHTTPNode(t *testing.T, address string, properties ...map[string]string) (*httpNode, error) {
	n, all := &httpNode{t: t}, map[string]string{"ottla.pprof": "true", "ottla.ballast.bytes": "0"}
	for _, p := range properties {
		maps.Copy(all, p)
	}
	var err error
	n.Node, err = ottla.Start(t.Context(), ottla.Config{
		Data: t.TempDir(), HTTP: address, Properties: all, Logger: n.log.logger(),
	})
	if err == nil {
		t.Cleanup(func() { closeNode(t, n.Node) })
	}
	return n, err
}

// get returns the status and the body. A nil config means plain HTTP.
func (n *httpNode) get(config *tls.Config, authorization, path string) (int, string) {
	n.t.Helper()
	scheme := "https"
	if config == nil {
		scheme = "http"
	}
	url := fmt.Sprintf("%s://127.0.0.1:%d%s", scheme, n.HTTPAddr().(*net.TCPAddr).Port, path)
	req, err := http.NewRequestWithContext(n.t.Context(), http.MethodGet, url, nil)
	if err != nil {
		n.t.Fatal(err)
	}
	if authorization != "" {
		req.Header.Set("Authorization", authorization)
	}
	resp, err := (&http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}).Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		n.t.Fatal(err)
	}
	return resp.StatusCode, string(body)
}

func basicAuth(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

// plainUsers are the settings of a listener named SASL_PLAINTEXT. Every secret has "canary" in it.
var plainUsers = map[string]string{
	"listeners": "SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name": "SASL_PLAINTEXT",
	"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
	"connection.failed.authentication.delay.ms": "0",
	"listener.name.sasl_plaintext.plain.sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule " +
		`required username="admin" password="admin-canary" user_admin="admin-canary" user_nobody="nobody-canary";`,
}

// tokenIssuer returns the settings for OAUTHBEARER, and a token for a user who is in some groups.
func tokenIssuer(t *testing.T, user string, groups ...string) (properties map[string]string, token string) {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	check(err)
	private := jose.JSONWebKey{Key: key, KeyID: "1", Algorithm: string(jose.ES256), Use: "sig"}
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{private.Public()}})
	check(err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: private}, nil)
	check(err)
	now := time.Now().Unix()
	claims := map[string]any{"sub": user, "iss": "issuer", "aud": "ottla", "iat": now, "exp": now + 3600}
	if len(groups) > 0 {
		claims["groups"] = groups
	}
	payload, err := json.Marshal(claims)
	check(err)
	signed, err := signer.Sign(payload)
	check(err)
	token, err = signed.CompactSerialize()
	check(err)
	return map[string]string{
		"sasl.oauthbearer.jwks.endpoint.url": "file://" + replaceFile(t, filepath.Join(t.TempDir(), "jwks.json"), keys),
		"sasl.oauthbearer.expected.issuer":   "issuer", "sasl.oauthbearer.expected.audience": "ottla",
	}, token
}

func TestHTTPHasTheUsersAndACLsOfTheKafkaListeners(t *testing.T) {
	t.Parallel()
	ca := newTestAuthority(t, "ca")
	own := ca.issue("node", certs.Request{Hosts: []string{"127.0.0.1"}})
	oauth, token := tokenIssuer(t, "monitor")
	n, err := startHTTPNode(t, everyAddress, plainUsers, oauth, map[string]string{
		"listeners":               "SASL_PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0",
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,OAUTHBEARER",
		"ssl.keystore.key":        string(own.Key), "ssl.keystore.certificate.chain": string(own.Certificate),
		"ssl.key.password": "key-canary", "ssl.truststore.certificates": string(ca.Certificate),
		"ssl.client.auth": "required", "ssl.principal.mapping.rules": "RULE:^CN=(\\w+)$/$1/",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
	})
	if err != nil {
		t.Fatal(err)
	}
	admin := kadm.NewClient((&node{}).client(t,
		kgo.SeedBrokers(n.Addr().String()), kgo.SASL(plain.Auth{User: "admin", Pass: "admin-canary"}.AsMechanism())))
	user := kadm.UpsertSCRAM{User: "monitor", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "scram-canary"}
	altered, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{user})
	if err != nil || altered.Error() != nil {
		t.Fatal(err, altered)
	}
	acls := kadm.NewACLs().Allow("User:monitor").Clusters().Groups("visible").Operations(kadm.OpDescribe).
		ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := admin.CreateACLs(t.Context(), acls); err != nil {
		t.Fatal(err)
	}
	https, monitor := ca.clientConfig("127.0.0.1"), basicAuth("monitor", "scram-canary")
	showing := func(pair certs.Pair) *tls.Config { return ca.clientConfig("127.0.0.1", pair) }
	eventually(t, "the ACLs are in force", func() (any, bool) {
		status, body := n.get(https, monitor, "/groups?group=visible")
		return body, status != http.StatusForbidden && status != http.StatusUnauthorized
	})

	paths := []string{
		"/healthz", "/readyz", "/metrics", "/metadata", "/groups?group=hidden", "/debug/pprof/", "/healthz/../metrics",
	}
	const stranger, describer = "200 200 401 401 401 401 401", "200 200 200 200 403 403 200"
	forged := newTestAuthority(t, "ca").issue("admin", certs.Request{})
	var answers strings.Builder
	for name, c := range map[string]struct {
		config              *tls.Config
		authorization, want string
	}{
		"plain HTTP":                   {nil, basicAuth("admin", "admin-canary"), "200 200 403 403 403 403 403"},
		"no credentials":               {https, "", stranger},
		"a user without ACLs":          {https, basicAuth("nobody", "nobody-canary"), "200 200 403 403 403 403 403"},
		"a SCRAM user":                 {https, monitor, describer},
		"a token":                      {https, "Bearer " + token, describer},
		"a certificate":                {showing(ca.issue("monitor", certs.Request{})), "", describer},
		"a certificate without a rule": {showing(ca.issue("no rule", certs.Request{})), "", stranger},
		"another authority":            {showing(forged), "", "0 0 0 0 0 0 0"},
	} {
		var got []string
		for _, path := range paths {
			status, body := n.get(c.config, c.authorization, path)
			got = append(got, fmt.Sprint(status))
			answers.WriteString(body)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %s for %v", name, got, c.want, paths)
		}
	}
	for authorization, want := range map[string]int{
		basicAuth("admin", "admin-canary"): 200, basicAuth("admin", "wrong-canary"): 401,
		basicAuth("absent", "canary"): 401, "Bearer " + token[:len(token)-4] + "AAAA": 401, "Digest canary": 401,
	} {
		status, body := n.get(https, authorization, "/debug/pprof/")
		if status != want || want == 401 && body != "authentication failed\n" {
			t.Errorf("%s: %d %.80q, want %d", authorization, status, body, want)
		}
	}

	configs, err := admin.DescribeBrokerConfigs(t.Context(), int32(n.NodeID()))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range configs[0].Configs {
		answers.WriteString(c.MaybeValue())
	}
	logged := n.log.take()
	matches(t, "the audit log", logged, `audit=denied principal=User:nobody .*listener=http request="GET /metrics"`)
	for _, secret := range []string{"canary", token[:len(token)-4], strings.Split(string(own.Key), "\n")[2]} {
		if strings.Contains(logged+answers.String(), secret) {
			t.Errorf("the secret %.20q is in the log or in an answer", secret)
		}
	}
}

func TestHTTPWithoutACertificate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		address, setting string
		anonymous, admin int
		logged           string
	}{
		"serves only probes":          {everyAddress, "ottla.http.security=auto", 403, 403, "serves only /healthz"},
		"takes passwords on loopback": {"127.0.0.1:0", "ottla.http.security=auto", 401, 200, ""},
		"is open on loopback if told": {"127.0.0.1:0", "ottla.http.security=off", 200, 200, ""},
		"takes passwords if it may":   {everyAddress, "ottla.http.plaintext.login=true", 401, 200, ""},
		"is open if it is told to be": {everyAddress, "ottla.http.security=off", 200, 200, "without a login"},
	} {
		t.Run(name, func(t *testing.T) {
			key, value, _ := strings.Cut(c.setting, "=")
			n, err := startHTTPNode(t, c.address, plainUsers, map[string]string{key: value})
			if err != nil {
				t.Fatal(err)
			}
			ready, _ := n.get(nil, "", "/readyz")
			anonymous, _ := n.get(nil, "", "/metrics")
			admin, _ := n.get(nil, basicAuth("admin", "admin-canary"), "/metrics")
			if ready != 200 || anonymous != c.anonymous || admin != c.admin {
				t.Errorf("/readyz: %d; /metrics: %d without and %d with a password", ready, anonymous, admin)
			}
			matches(t, "the log", n.log.take(), c.logged)
		})
	}
	_, err := startHTTPNode(t, "127.0.0.1:0", plainUsers, map[string]string{"ottla.http.security": "on"})
	matches(t, "a login that is demanded and impossible", fmt.Sprint(err), "nobody could log in.*ssl.keystore.location")
}
