package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"ottla/protocol"
	"ottla/protocol/memnet"
)

func issue(ca *Authority, name string, hosts ...string) Pair {
	return must(ca.Issue(Request{Subject: pkix.Name{CommonName: name, Organization: []string{"Org"}}, Hosts: hosts}))
}

// inline returns the settings for a key and a trusted authority, and more.
func inline(key Pair, trusted *Authority, more ...string) Options {
	return settings(append([]string{
		"keystore.key=" + string(key.Key), "keystore.certificate.chain=" + string(key.Certificate),
		"truststore.certificates=" + string(trusted.Certificate),
	}, more...)...)
}

// connect runs a handshake and returns each side's view.
func connect(server *Store, config *tls.Config) (accepted, dialled tls.ConnectionState, serverErr, clientErr error) {
	network := memnet.New()
	l := must(network.Listen("10.0.0.1:9093"))
	defer l.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		c := tls.Client(must(network.Dial(context.Background(), "tcp", "10.0.0.1:9093")), config)
		defer c.Close()
		_, clientErr = io.ReadAll(c)
		dialled = c.ConnectionState()
	}()
	c := Accept(must(l.Accept()), server.ServerConfig())
	serverErr = c.Handshake()
	accepted = c.ConnectionState()
	c.Close()
	<-done
	return accepted, dialled, serverErr, clientErr
}

func TestClientCertificatesBecomePrincipals(t *testing.T) {
	ca := must(NewAuthority("ca", time.Hour))
	node := issue(ca, "node", "node")
	alice := must(NewClient(inline(issue(ca, "Alice"), ca)))
	nobody := must(NewClient(settings("truststore.certificates=" + string(ca.Certificate))))
	for _, c := range []struct {
		auth, rules string
		client      *Store
		want        string
	}{
		{"required", "DEFAULT", alice, "User:CN=Alice,O=Org"},
		{"requested", "RULE:^CN=(.*?),.*$/$1/L", alice, "User:alice"},
		{"required", "RULE:^CN=Bob$/bob/", alice, "no rule in ssl.principal.mapping.rules matches"},
		{"requested", "DEFAULT", nobody, "User:ANONYMOUS"},
		{"required", "DEFAULT", nobody, "the client sent no certificate"},
		{"none", "DEFAULT", alice, "User:ANONYMOUS"},
	} {
		server := must(NewServer(inline(node, ca, "client.auth="+c.auth, "principal.mapping.rules="+c.rules)))
		state, _, err, _ := connect(server, c.client.ClientConfig("node"))
		var principal protocol.Principal
		if err == nil {
			principal, err = server.Principal(state)
		}
		got := principal.String()
		if err != nil {
			got = ExplainClientFailure(err).Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s, %s: got %q, want %q", c.auth, c.rules, got, c.want)
		}
	}
}

func TestANodeProvesItsCertificateWithoutClientAuth(t *testing.T) {
	ca, impostor := must(NewAuthority("ca", time.Hour)), must(NewAuthority("ca", time.Hour))
	server := must(NewServer(inline(issue(ca, "node", "node"), ca)))
	for client, genuine := range map[*Store]bool{
		server: true, must(NewClient(inline(issue(impostor, "node", "node"), ca))): false,
	} {
		config := client.ClientConfig("node")
		config.NextProtos = []string{NodeProtocol}
		accepted, dialled, err, _ := connect(server, config)
		if err != nil || must(server.Principal(accepted)) != protocol.Anonymous {
			t.Fatalf("as a client the node is not anonymous: %v", err)
		}
		p, err := server.NodePrincipal(accepted)
		if genuine != (err == nil) || genuine != (p == must(server.OwnPrincipal())) {
			t.Errorf("genuine %v: principal %v, %v", genuine, p, err)
		}
		if !bytes.Equal(must(ChannelBinding(accepted)), must(ChannelBinding(dialled))) {
			t.Error("the two ends have different channel bindings")
		}
	}
}

func TestClientsVerifyTheServer(t *testing.T) {
	ca, other := must(NewAuthority("ca", time.Hour)), must(NewAuthority("other", time.Hour))
	const anyHost = "endpoint.identification.algorithm="
	for _, c := range []struct {
		key  Pair
		more []string
		want string // "": accepted
	}{
		{issue(ca, "x", "node"), nil, ""},
		{issue(ca, "x", "elsewhere"), nil, "no subject alternative name for node"},
		{issue(ca, "node", "elsewhere"), nil, "no subject alternative name for node"},
		{issue(ca, "x", "elsewhere"), []string{anyHost}, ""},
		{issue(other, "x", "node"), nil, "not signed by a trusted authority"},
		{issue(other, "x", "node"), []string{anyHost}, "not signed by a trusted authority"},
		{issue(ca, "a client"), []string{anyHost}, "lacks the extended key usage serverAuth"},
	} {
		client := must(NewClient(inline(issue(ca, "client"), ca, c.more...)))
		_, _, _, err := connect(must(NewServer(inline(c.key, ca))), client.ClientConfig("node"))
		err = ExplainServerFailure(err)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}

func TestOnlyListedVersionsAndSuitesAreNegotiated(t *testing.T) {
	ca := must(NewAuthority("ca", time.Hour))
	node := issue(ca, "node", "node")
	const suite12 = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	for setting, want := range map[string]string{
		"enabled.protocols=TLSv1.2,TLSv1.1,TLSv1":                      "TLS 1.2",
		"cipher.suites=TLS_AES_256_GCM_SHA384":                         "TLS 1.3 TLS_AES_256_GCM_SHA384",
		"cipher.suites=TLS_CHACHA20_POLY1305_SHA256," + suite12:        "TLS 1.3 TLS_CHACHA20_POLY1305_SHA256",
		"cipher.suites=TLS_DHE_RSA_WITH_AES_256_GCM_SHA384," + suite12: "TLS 1.2 " + suite12,
	} {
		server := must(NewServer(inline(node, ca, setting)))
		state, _, err, _ := connect(server, &tls.Config{RootCAs: ca.Pool(), ServerName: "node"})
		got := tls.VersionName(state.Version) + " " + tls.CipherSuiteName(state.CipherSuite)
		if err != nil || !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, %v; want %s", setting, got, err, want)
		}
	}
	server := must(NewServer(inline(node, ca, "cipher.suites=TLS_AES_256_GCM_SHA384")))
	client := must(NewClient(inline(node, ca, "cipher.suites=TLS_AES_128_GCM_SHA256")))
	if _, _, _, err := connect(server, client.ClientConfig("node")); err == nil {
		t.Error("a client accepted a suite that it does not list")
	}
}

func TestListedSuiteIsNegotiatedAfterAHelloRetryRequest(t *testing.T) {
	ca := must(NewAuthority("ca", time.Hour))
	store := must(NewServer(inline(issue(ca, "node", "node"), ca, "cipher.suites=TLS_AES_256_GCM_SHA384")))
	store.current.Load().server.CurvePreferences = []tls.CurveID{tls.CurveP521} // the client sends no share for it
	state, _, err, _ := connect(store, &tls.Config{RootCAs: ca.Pool(), ServerName: "node"})
	if err != nil || !state.HelloRetryRequest || state.CipherSuite != tls.TLS_AES_256_GCM_SHA384 {
		t.Errorf("got %s, %v; retried: %t", tls.CipherSuiteName(state.CipherSuite), err, state.HelloRetryRequest)
	}
}

// watched is a listener whose key and certificate are in files of a directory.
type watched struct {
	*Store
	t   *testing.T
	ca  *Authority
	dir string
	log lockedLog
}

type lockedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lockedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// watch lays out the files as Kubernetes does: links that lead through the link ..data.
func watch(t *testing.T) *watched {
	w := &watched{t: t, ca: must(NewAuthority("ca", 24*time.Hour)), dir: t.TempDir()}
	w.swap(issue(w.ca, "first", "node"))
	for _, name := range []string{"tls.key", "tls.crt"} {
		w.check(os.Symlink(filepath.Join("..data", name), filepath.Join(w.dir, name)))
	}
	o := settings("keystore.location="+w.dir+"/tls.crt", "ottla.ssl.key.location="+w.dir+"/tls.key")
	o.Logger, o.Metrics = slog.New(slog.NewTextHandler(&w.log, nil)), NewMetrics(prometheus.NewRegistry())
	w.Store = must(NewServer(o))
	go w.Watch(t.Context())
	return w
}

func (w *watched) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *watched) write(name string, data []byte) {
	w.check(os.WriteFile(filepath.Join(w.dir, name), data, 0o600))
}

func (w *watched) swap(pair Pair) {
	version := filepath.Base(must(os.MkdirTemp(w.dir, "")))
	w.write(version+"/tls.key", pair.Key)
	w.write(version+"/tls.crt", pair.Certificate)
	w.check(os.Symlink(version, w.dir+"/..new"))
	w.check(os.Rename(w.dir+"/..new", w.dir+"/..data"))
}

// expect lets polls pass, and checks the certificate in use and the number of errors so far.
func (w *watched) expect(polls int, name string, failures int) {
	w.t.Helper()
	time.Sleep(time.Duration(polls) * pollInterval)
	synctest.Wait()
	_, state, _, err := connect(w.Store, &tls.Config{RootCAs: w.ca.Pool(), ServerName: "node"})
	w.check(err)
	leaf := state.PeerCertificates[0]
	counted := int(testutil.ToFloat64(w.o.Metrics.failures))
	logged := strings.Count(w.log.String(), "level=ERROR")
	if leaf.Subject.CommonName != name || logged != failures || counted != failures {
		w.t.Fatalf("serving %s after %d failures, want %s after %d:\n%s", leaf.Subject, counted, name, failures, &w.log)
	}
	if got := int64(testutil.ToFloat64(w.o.Metrics.expiry)); got != leaf.NotAfter.Unix() {
		w.t.Errorf("the expiry metric is %d, want %d", got, leaf.NotAfter.Unix())
	}
}

func TestChangedFilesAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watch(t)
		w.expect(3, "first", 0)
		w.swap(must(w.ca.Issue(Request{
			Subject: pkix.Name{CommonName: "swapped"}, Hosts: []string{"node"}, NotAfter: time.Now().Add(time.Hour),
		})))
		w.expect(2, "swapped", 0)

		next := issue(w.ca, "key first", "node")
		w.write("tls.key", next.Key)
		w.expect(1, "swapped", 0)
		w.write("tls.crt", next.Certificate)
		w.expect(2, "key first", 0)
	})
}

func TestBadFilesKeepTheOldCertificateAndAreLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := watch(t)
		next := issue(w.ca, "second", "node")
		w.write("tls.crt", next.Certificate)
		w.expect(10, "first", 1)
		w.check(os.Remove(w.dir + "/tls.key"))
		w.expect(10, "first", 2)
		w.write("tls.key", next.Key)
		w.expect(2, "second", 2)

		early := must(w.ca.Issue(Request{
			Subject: pkix.Name{CommonName: "early"}, Hosts: []string{"node"},
			NotBefore: time.Now().Add(10 * pollInterval), NotAfter: time.Now().Add(30 * pollInterval),
		}))
		w.write("tls.key", early.Key)
		w.write("tls.crt", early.Certificate)
		w.expect(5, "second", 3)
		w.expect(6, "early", 3)

		time.Sleep(time.Minute)
		synctest.Wait()
		if n := strings.Count(w.log.String(), "TLS certificate has expired"); n != 1 {
			t.Errorf("the expiry was logged %d times", n)
		}
	})
}
