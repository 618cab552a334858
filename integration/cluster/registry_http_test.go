package cluster

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla"
	"ottla/protocol/listener/certs"
)

// postSchema registers a schema over plain HTTP, and returns the status and the body. headers are pairs.
func postSchema(t *testing.T, address net.Addr, root, subject string, headers ...string) string {
	t.Helper()
	url := fmt.Sprintf("http://127.0.0.1:%d%s/subjects/%s/versions", address.(*net.TCPAddr).Port, root, subject)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(`{"schema":"\"int\""}`))
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	req.Host, req.Close = req.Header.Get("Host"), true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

func TestTheRegistryOpensNoPortForWritingUnasked(t *testing.T) {
	t.Parallel()
	const loopback, off = "127.0.0.1:0", `404 {"error_code":404,"message":"The schema registry is off`
	for _, c := range []struct {
		address, setting string
		headers          []string
		want             string
	}{
		{loopback, "ottla.registry=auto", nil, `200 {"subject":"a/b"`},
		{loopback, "ottla.registry=auto", []string{"Host", "rebound.example"}, "421"},
		{loopback, "ottla.registry=auto", []string{"Sec-Fetch-Site", "cross-site"}, "403"},
		{loopback, "ottla.registry=off", nil, off},
		{loopback, "ottla.console.read.only=true", nil, off},
		{everyAddress, "ottla.registry=auto", nil, off},
		{everyAddress, "ottla.registry=on", []string{"Host", "schema-registry"}, "200"},
		{everyAddress, "ottla.registry=on", []string{"Host", "rebound.example", "Origin", "http://rebound.example"}, "421"},
		{everyAddress, "ottla.registry.address=" + loopback, nil, "200"},
	} {
		name, value, _ := strings.Cut(c.setting, "=")
		properties := map[string]string{name: value, "ottla.ballast.bytes": "0"}
		n := startNode(t, ottla.Config{HTTP: c.address, Properties: properties})
		if got := postSchema(t, n.HTTPAddr(), "/registry", "a%2Fb", c.headers...); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
		closeNode(t, n.Node)
	}
}

func TestTheRegistryHasTheUsersAndACLsOfTheKafkaListeners(t *testing.T) {
	t.Parallel()
	ca := newTestAuthority(t, "ca")
	own := ca.issue("node", certs.Request{Hosts: []string{"127.0.0.1"}})
	oauth, token := tokenIssuer(t, "nobody")
	n, err := startHTTPNode(t, everyAddress, plainUsers, oauth, map[string]string{
		"listeners":               "SASL_PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0",
		"sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER", "ottla.http.security": "off", "ottla.console": "off",
		"ssl.keystore.key": string(own.Key), "ssl.keystore.certificate.chain": string(own.Certificate),
		"ssl.truststore.certificates": string(ca.Certificate),
		"ssl.client.auth":             "required", "ssl.principal.mapping.rules": "RULE:^CN=(\\w+)$/$1/",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
	})
	if err != nil {
		t.Fatal(err)
	}
	as := func(user string) *node {
		login := kgo.SASL(plain.Auth{User: user, Pass: user + "-canary"}.AsMechanism())
		return &node{Node: n.Node, opts: []kgo.Opt{kgo.SeedBrokers(n.Addr().String()), login}}
	}
	acls := kadm.NewACLs().Allow("User:nobody").AllowHosts("*").Topics("t").Operations(kadm.OpWrite).
		ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := as("admin").admin(t).CreateACLs(t.Context(), acls); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][3]string{
		{"", "t-value", "401"}, {basicAuth("nobody", "wrong"), "t-value", "401"},
		{basicAuth("nobody", "nobody-canary"), "t-value", "200"}, {"Bearer " + token, "t-key", "200"},
		{basicAuth("nobody", "nobody-canary"), "u-value", "403"}, {basicAuth("admin", "admin-canary"), "u-value", "200"},
	} {
		if got := postSchema(t, n.HTTPAddr(), "/registry", c[1], "Authorization", c[0]); !strings.HasPrefix(got, c[2]) {
			t.Errorf("%v: %s", c, got)
		}
	}
	certified := ca.clientConfig("127.0.0.1", ca.issue("nobody", certs.Request{}))
	if status, body := n.get(certified, "", "/registry/subjects"); body != `["t-key","t-value"]` {
		t.Errorf("with a certificate: %d %s", status, body)
	}
	as("nobody").expectRegistry(t, "GET /schemas/ids/1", "200")
	if _, err := as("admin").admin(t).DeleteACLs(t.Context(), acls); err != nil {
		t.Fatal(err)
	}
	as("nobody").expectRegistry(t, "GET /schemas/ids/1", "40301")
}

func TestTheRegistrysOwnPortNeedsALoginWithoutAnHTTPAddress(t *testing.T) {
	t.Parallel()
	properties := maps.Clone(plainUsers)
	properties["ottla.registry.address"] = "127.0.0.1:0"
	n, err := startHTTPNode(t, "", properties)
	if err != nil {
		t.Fatal(err)
	}
	for login, want := range map[string]string{"": "401", basicAuth("nobody", "nobody-canary"): "200"} {
		if got := postSchema(t, n.RegistryAddr(), "", "s", "Authorization", login); !strings.HasPrefix(got, want) {
			t.Errorf("login %q: %s", login, got)
		}
	}
}
