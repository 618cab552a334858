package cluster

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla/protocol/listener/certs"
)

// consoleVisitor keeps cookies and follows redirects, as a browser does.
type consoleVisitor struct {
	t      *testing.T
	origin string
	client *http.Client
}

// visitConsole uses plain HTTP if config is nil.
func (n *httpNode) visitConsole(config *tls.Config) *consoleVisitor {
	jar, _ := cookiejar.New(nil) // it never fails
	scheme := map[bool]string{true: "http", false: "https"}[config == nil]
	return &consoleVisitor{
		t: n.t, origin: fmt.Sprintf("%s://127.0.0.1:%d", scheme, n.HTTPAddr().(*net.TCPAddr).Port),
		client: &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}},
	}
}

// expect gets a page or, with a form, posts to it. It checks the status and a text of the last response.
func (v *consoleVisitor) expect(path, form string, status int, text string) string {
	v.t.Helper()
	method := map[bool]string{true: http.MethodGet, false: http.MethodPost}[form == ""]
	req, err := http.NewRequestWithContext(v.t.Context(), method, v.origin+path, strings.NewReader(form))
	if err != nil {
		v.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := v.client.Do(req)
	if err != nil {
		v.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != status || !strings.Contains(string(body), text) {
		_, content, _ := strings.Cut(string(body), "<main")
		v.t.Fatalf("%s %s: status %d, %v; want %d with %q:\n%s", method, path, resp.StatusCode, err, status, text, content)
	}
	return string(body)
}

func (v *consoleVisitor) logIn(form string) *consoleVisitor {
	v.t.Helper()
	v.expect("/console/login?next=/console/topics", form, http.StatusOK, `id="logout"`)
	return v
}

const loginPage = "<h1>Log in</h1>"

// startConsoleWithACLs returns a node that has PLAIN, SCRAM, token and certificate users, and its administrator.
func startConsoleWithACLs(t *testing.T, properties ...map[string]string) (*httpNode, *kadm.Client) {
	n, err := startHTTPNode(t, "127.0.0.1:0", append([]map[string]string{plainUsers, {
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256", "super.users": "User:admin", "ottla.http.security": "off",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	}}, properties...)...)
	if err != nil {
		t.Fatal(err)
	}
	return n, kadm.NewClient((&node{}).client(t,
		kgo.SeedBrokers(n.Addr().String()), kgo.SASL(plain.Auth{User: "admin", Pass: "admin-canary"}.AsMechanism())))
}

func TestConsoleActsWithTheACLsOfItsUser(t *testing.T) {
	t.Parallel()
	n, adm := startConsoleWithACLs(t)
	allow := func(host string, op kadm.ACLOperation) {
		acl := kadm.NewACLs().Allow("User:nobody").AllowHosts(host).Topics("secrets").Operations(op)
		if _, err := adm.CreateACLs(t.Context(), acl.ResourcePatternType(kadm.ACLPatternLiteral)); err != nil {
			t.Fatal(err)
		}
	}
	n.visitConsole(nil).expect("/console/topics", "", http.StatusOK, loginPage)
	admin := n.visitConsole(nil).logIn("user=admin&password=admin-canary")
	admin.expect("/console/topics/new", "name=secrets", http.StatusOK, "Created topic secrets.")
	admin.expect("/console/topic/produce?name=secrets", "key=canary&value=canary&headers=canary%3D", http.StatusOK, "offset 0")

	user := n.visitConsole(nil).logIn("user=nobody&password=nobody-canary")
	user.expect("/console/topics", "", http.StatusOK, "No topics to show")
	user.expect("/", "", http.StatusOK, "Brokers up")
	reads := []string{
		"records?", "records?from=oldest&", "records?from=live&cursor=0_0&", "records?q=cana&uncommitted=1&",
		"records?from=time&time=2001-01-01T00:00&", "record?", "record/download?", "record/download?part=key&",
		"records/download?", "records/download?format=csv&",
	}
	for _, grant := range []func(){
		func() {},
		func() { allow("*", kadm.OpDescribe) },
		func() { allow("10.1.2.3", kadm.OpRead) }, // another host's
	} {
		grant()
		for _, read := range append(reads, "records?from=live&") {
			path := "/console/topic/" + read + "name=secrets&partition=0&offset=0"
			if strings.Contains(user.expect(path, "", http.StatusForbidden, "Permission denied"), "canary") {
				t.Errorf("%s shows the record", path)
			}
		}
	}
	for path, form := range map[string]string{
		"/console/topics/new":                              "name=mine",
		"/console/topic/produce?name=secrets":              "value=x",
		"/console/topic/delete?name=secrets":               "confirmed=yes&confirmation=secrets",
		"/console/topic/partitions?name=secrets":           "confirmed=yes&total=2",
		"/console/topic/config?name=secrets&edit=flush.ms": "value=5",
	} {
		user.expect(path, form, http.StatusForbidden, "Permission denied")
	}
	allow("127.0.0.1", kadm.OpRead)
	for _, read := range reads {
		user.expect("/console/topic/"+read+"name=secrets&partition=0&offset=0", "", http.StatusOK, "canary")
	}
	audited, logged := false, n.log.take()
	for line := range strings.Lines(logged) {
		audited = audited || strings.Contains(line, "User:nobody") && strings.Contains(line, "ottla-console")
		if strings.Contains(line, "canary") {
			t.Errorf("the log has a secret: %s", line)
		}
	}
	if !audited {
		t.Errorf("the audit log does not name the user:\n%s", logged)
	}
}

func TestConsoleSessionEndsWithThePassword(t *testing.T) {
	t.Parallel()
	n, adm := startConsoleWithACLs(t)
	alter := func(deleted []kadm.DeleteSCRAM, set ...kadm.UpsertSCRAM) {
		if altered, err := adm.AlterUserSCRAMs(t.Context(), deleted, set); err != nil || altered.Error() != nil {
			t.Fatal(err, altered)
		}
	}
	alter(nil, kadm.UpsertSCRAM{User: "bob", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "one"})
	bob := n.visitConsole(nil).logIn("user=bob&password=one")
	alter(nil, kadm.UpsertSCRAM{User: "bob", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "two"})
	bob.expect("/console/topics", "", http.StatusOK, loginPage)
	bob.expect("/console/login", "user=bob&password=one", http.StatusUnauthorized, "Login failed")
	bob.logIn("user=bob&password=two")
	alter([]kadm.DeleteSCRAM{{User: "bob", Mechanism: kadm.ScramSha256}})
	bob.expect("/console/topics", "", http.StatusOK, loginPage)
}

func TestConsoleAcceptsTokensAndCertificates(t *testing.T) {
	t.Parallel()
	ca := newTestAuthority(t, "ca")
	own := ca.issue("node", certs.Request{Hosts: []string{"127.0.0.1"}})
	oauth, token := tokenIssuer(t, "carol")
	n, _ := startConsoleWithACLs(t, oauth, map[string]string{
		"listeners": "SASL_PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER",
		"ssl.keystore.key": string(own.Key), "ssl.keystore.certificate.chain": string(own.Certificate),
		"ssl.truststore.certificates": string(ca.Certificate), "ssl.client.auth": "required",
	})
	anonymous := n.visitConsole(ca.clientConfig("127.0.0.1"))
	anonymous.expect("/console/topics", "", http.StatusOK, loginPage)
	anonymous.logIn("token="+url.QueryEscape(token)).expect("/console/topics", "", http.StatusOK, `id="user">carol<`)
	n.visitConsole(ca.clientConfig("127.0.0.1", ca.issue("dave", certs.Request{}))).
		expect("/console/topics", "", http.StatusOK, `id="user">CN=dave<`)
	if status, _ := n.get(nil, "", "/metrics"); status != http.StatusOK {
		t.Errorf("the console's login has closed /metrics: status %d", status)
	}
}

func TestConsoleWithoutSecurityIsOnOnlyWhereThatIsSafeOrAskedFor(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		address, mode string
		on            bool
	}{{"127.0.0.1:0", "auto", true}, {"127.0.0.1:0", "off", false}, {everyAddress, "auto", false}, {everyAddress, "on", true}} {
		n, err := startHTTPNode(t, c.address, map[string]string{"ottla.console": c.mode, "listeners": "PLAINTEXT://127.0.0.1:0"})
		if err != nil {
			t.Fatal(err)
		}
		if v := n.visitConsole(nil); c.on {
			v.expect("/console/health", "", http.StatusOK, "The cluster is healthy.")
		} else {
			v.expect("/", "", http.StatusNotFound, "ottla.console=on")
			v.expect("/console/topics/new", "name=a", http.StatusNotFound, "ottla.console=on")
		}
		if (n.ConsoleURL() != "") != c.on {
			t.Errorf("%+v: URL %q", c, n.ConsoleURL())
		}
	}
}
