package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/log/vfs"
	"ottla/protocol/listener/certs"
	"ottla/protocol/memnet"
)

// testAuthority issues the certificates of a test.
type testAuthority struct {
	*certs.Authority
	t *testing.T
}

func newTestAuthority(t *testing.T, name string) testAuthority {
	t.Helper()
	ca, err := certs.NewAuthority(name, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return testAuthority{ca, t}
}

func (a testAuthority) issue(name string, r certs.Request) certs.Pair {
	a.t.Helper()
	r.Subject = pkix.Name{CommonName: name}
	pair, err := a.Issue(r)
	if err != nil {
		a.t.Fatal(err)
	}
	return pair
}

// clientConfig trusts the authority, and shows a certificate whatever the server asks for.
func (a testAuthority) clientConfig(host string, show ...certs.Pair) *tls.Config {
	config := &tls.Config{RootCAs: a.Pool(), ServerName: host}
	for _, pair := range show {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			key, err := pair.TLS()
			return &key, err
		}
	}
	return config
}

// replaceFile writes a file as a deployment tool does: under another name first.
func replaceFile(t *testing.T, path string, data []byte) string {
	t.Helper()
	if err := os.WriteFile(path+".new", data, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
	return path
}

// debugLog collects what a node logs at every level.
type debugLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *debugLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *debugLog) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// take returns what was logged since the last call.
func (l *debugLog) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.text.Reset()
	return l.text.String()
}

// mutualTLSNode is a node in a bubble whose only listener requires client certificates.
type mutualTLSNode struct {
	*node
	ca       testAuthority
	keyStore string
	log      debugLog
}

const mutualTLSAddress = bubbleHost + ":9093"

func startMutualTLSNode(t *testing.T) *mutualTLSNode {
	n := &mutualTLSNode{node: &node{network: memnet.New()}, ca: newTestAuthority(t, "ca")}
	own := n.ca.issue("node", certs.Request{Hosts: []string{bubbleHost}})
	n.keyStore = replaceFile(t, filepath.Join(t.TempDir(), "node.pem"), own.KeyStore())
	started, err := ottla.Start(t.Context(), ottla.Config{
		Data: "/data", FS: vfs.NewMem(), Logger: n.log.logger(),
		ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return n.network.Listen(address) },
		Properties: map[string]string{
			"listeners": "SSL://" + mutualTLSAddress, "inter.broker.listener.name": "SSL", "ssl.client.auth": "required",
			"ssl.keystore.location": n.keyStore, "ssl.truststore.certificates": string(n.ca.Certificate),
			"ssl.principal.mapping.rules": "RULE:^CN=(node|alice)$/$1/",
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	n.Node = started
	t.Cleanup(func() { closeNode(t, started) })
	alice := n.ca.clientConfig(bubbleHost, n.ca.issue("alice", certs.Request{}))
	n.opts = []kgo.Opt{kgo.SeedBrokers(mutualTLSAddress), kgo.Dialer(
		func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := n.network.Dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return tls.Client(c, alice), nil
		})}
	return n
}

func (n *mutualTLSNode) dial(t *testing.T) net.Conn {
	t.Helper()
	c, err := n.network.Dial(t.Context(), "tcp", mutualTLSAddress)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// askVersions returns nil if an ApiVersions request is answered.
func askVersions(c net.Conn) error {
	if _, err := c.Write(new(kmsg.RequestFormatter).AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)); err != nil {
		return err
	}
	_, err := io.ReadFull(c, make([]byte, 8))
	return err
}

func TestBadTLSClientsAreRefusedAndAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMutualTLSNode(t)
		alice := n.ca.issue("alice", certs.Request{})
		showing := func(pair ...certs.Pair) *tls.Config { return n.ca.clientConfig(bubbleHost, pair...) }
		upTo := func(version uint16) *tls.Config {
			config := showing(alice)
			config.MinVersion, config.MaxVersion = tls.VersionTLS10, version
			return config
		}
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			if err := askVersions(tls.Client(n.dial(t), upTo(version))); err != nil {
				t.Errorf("%s: %v", tls.VersionName(version), err)
			}
		}
		other := newTestAuthority(t, "other")
		for _, c := range []struct {
			config *tls.Config // nil: plaintext
			cause  string
		}{
			{upTo(tls.VersionTLS10), "offers no TLS version"},
			{upTo(tls.VersionTLS11), "offers no TLS version"},
			{nil, "does not use TLS"},
			{showing(), "sent no certificate"},
			{showing(n.ca.issue("alice", certs.Request{NotAfter: time.Now().Add(-time.Second)})), "expired on"},
			{showing(other.issue("alice", certs.Request{})), "not signed by a trusted authority"},
			{showing(n.ca.issue("bob", certs.Request{})), "no rule in ssl.principal.mapping.rules"},
			{other.clientConfig(bubbleHost, alice), "the client refused the handshake"},
		} {
			synctest.Wait() // what the start and earlier clients left running logs before this client connects
			n.log.take()
			conn := n.dial(t)
			if c.config != nil {
				conn = tls.Client(conn, c.config)
			}
			if askVersions(conn) == nil {
				t.Errorf("%s: the request was answered", c.cause)
			}
			synctest.Wait()
			logged := n.log.take()
			if strings.Count(logged, "\n") != 1 || !strings.Contains(logged, "audit=login_failed") ||
				!strings.Contains(logged, c.cause) {
				t.Errorf("want one audit line with %q, got:\n%s", c.cause, logged)
			}
		}

		began := time.Now()
		if _, err := io.ReadAll(n.dial(t)); time.Since(began) != 10*time.Second {
			t.Errorf("a client that sent nothing was closed after %v: %v", time.Since(began), err)
		}
	})
}

func TestANodeServesItsNewCertificateAndKeepsItsConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startMutualTLSNode(t)
		n.topic(t, "t", 1)
		config := n.ca.clientConfig(bubbleHost, n.ca.issue("alice", certs.Request{}))
		old := tls.Client(n.dial(t), config)
		if err := old.Handshake(); err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			file []byte
			want string
		}{
			{[]byte("not a key store"), "node"},
			{n.ca.issue("renewed", certs.Request{Hosts: []string{bubbleHost}}).KeyStore(), "renewed"},
		} {
			replaceFile(t, n.keyStore, step.file)
			time.Sleep(5 * time.Second)
			c := tls.Client(n.dial(t), config)
			err := askVersions(c)
			if err != nil || c.ConnectionState().PeerCertificates[0].Subject.CommonName != step.want {
				t.Fatalf("the node does not serve %q: %v", step.want, err)
			}
		}
		if err := askVersions(old); err != nil {
			t.Errorf("the connection from before the change: %v", err)
		}
		large := &kgo.Record{Topic: "t", Value: make([]byte, 500_000)}
		if err := n.client(t).ProduceSync(t.Context(), large).FirstErr(); err != nil {
			t.Fatal(err)
		}
		n.consumeAll(t, "t", 1)
		if logged := n.log.take(); strings.Count(logged, "cannot reload TLS stores") != 1 {
			t.Errorf("the bad file was not logged once:\n%s", logged)
		}
	})
}
