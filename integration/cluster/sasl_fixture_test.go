package cluster

import (
	"bytes"
	"cmp"
	"context"
	encoding "encoding/binary"
	"io"
	"log/slog"
	"maps"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ottla"
	"ottla/protocol/sasl"
)

const (
	saslPrefix    = "listener.name.sasl_plaintext."
	alicePassword = "alice's ＰＡＳＳ" // SASLprep would change it
	bobPassword   = "bob-secret"
)

// saslProperties configure a node whose only listener has PLAIN and SCRAM, with alice and bob.
func saslProperties(address string, more map[string]string) map[string]string {
	properties := map[string]string{
		"listeners": "SASL_PLAINTEXT://" + address, "inter.broker.listener.name": "SASL_PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		saslPrefix + "plain.sasl.jaas.config": sasl.PlainModule + ` required username="bob" password="` + bobPassword +
			`" user_alice="` + alicePassword + `" user_bob="` + bobPassword + `";`,
		sasl.InitialUsersSetting: "SCRAM-SHA-256=[name=bob,password=" + bobPassword + "];" +
			"SCRAM-SHA-512=[name=bob,iterations=5000,password=" + bobPassword + "]",
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
	}
	maps.Copy(properties, more)
	return properties
}

func asAlice() kgosasl.Mechanism { return plain.Auth{User: "alice", Pass: alicePassword}.AsMechanism() }
func asBob() kgosasl.Mechanism   { return plain.Auth{User: "bob", Pass: bobPassword}.AsMechanism() }

func withScram(user, password string) kgosasl.Mechanism {
	return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
}

// saslLog collects all that a node logs.
type saslLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *saslLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *saslLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *saslLog) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// saslNode is a node with a SASL listener.
type saslNode struct {
	*node
	t   *testing.T
	log *saslLog
}

// startSASLNode starts a node with saslProperties inside the test's bubble.
func startSASLNode(t *testing.T, more map[string]string) *saslNode {
	t.Helper()
	c, log := newCluster(t, 1), new(saslLog)
	config := c.config(0)
	config.Listen, config.Logger, config.Properties = "", log.logger(), saslProperties(c.address(0), more)
	c.start(0, config)
	return &saslNode{node: c.nodes[0], t: t, log: log}
}

// startSASLNodeOnLoopback starts a node with saslProperties on a real port and disk.
func startSASLNodeOnLoopback(t *testing.T, config ottla.Config) *saslNode {
	t.Helper()
	log := new(saslLog)
	config.Logger, config.Properties = log.logger(), saslProperties("127.0.0.1:0", config.Properties)
	config.Data = cmp.Or(config.Data, t.TempDir())
	n, err := ottla.Start(context.Background(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeNode(t, n) })
	return &saslNode{node: &node{Node: n, opts: []kgo.Opt{kgo.SeedBrokers(n.Addr().String())}}, t: t, log: log}
}

// as returns the node as seen by clients that log in with m.
func (n *saslNode) as(m kgosasl.Mechanism) *node {
	return &node{Node: n.Node, network: n.network, opts: append([]kgo.Opt{kgo.SASL(m)}, n.opts...)}
}

func (n *saslNode) expectLog(parts ...string) {
	n.t.Helper()
	for line := range strings.Lines(n.log.String()) {
		found := true
		for _, part := range parts {
			found = found && strings.Contains(line, part)
		}
		if found {
			return
		}
	}
	n.t.Errorf("no line of the log has %q", parts)
}

// saslConn is a connection on which a test sends frames itself.
type saslConn struct {
	net.Conn
	t *testing.T
}

func (n *saslNode) dial() *saslConn {
	n.t.Helper()
	dial := new(net.Dialer).DialContext
	if n.network != nil {
		dial = n.network.Dial
	}
	nc, err := dial(n.t.Context(), "tcp", n.Addr().String())
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = nc.Close() })
	return &saslConn{Conn: nc, t: n.t}
}

func saslFrame(version int16, req kmsg.Request) []byte {
	req.SetVersion(version)
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 7)
}

// exchange writes bytes and returns the next frame, or nil if the node has closed the connection.
func (c *saslConn) exchange(b []byte) []byte {
	c.t.Helper()
	var size [4]byte
	if len(b) > 0 {
		_, _ = c.Write(b) // the read shows whether the connection is closed
	}
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil
	}
	frame := make([]byte, encoding.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(c, frame); err != nil {
		c.t.Fatal(err)
	}
	return frame
}

// ask returns the response to a request, or nil if the node has closed the connection.
func (c *saslConn) ask(version int16, req kmsg.Request) kmsg.Response {
	c.t.Helper()
	frame := c.exchange(saslFrame(version, req))
	if frame == nil {
		return nil
	}
	resp, header := req.ResponseKind(), 4
	if req.IsFlexible() {
		header++
	}
	if err := resp.ReadFrom(frame[header:]); err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// served tells whether an ordinary request gets an answer.
func (c *saslConn) served() bool { return c.ask(1, kmsg.NewPtrMetadataRequest()) != nil }

func (c *saslConn) handshake(version int16, mechanism string) *kmsg.SASLHandshakeResponse {
	c.t.Helper()
	resp, ok := c.ask(version, &kmsg.SASLHandshakeRequest{Mechanism: mechanism}).(*kmsg.SASLHandshakeResponse)
	if !ok {
		c.t.Fatal("SaslHandshake got no answer")
	}
	return resp
}

// authenticate sends one message. A closed connection shows as error code -1.
func (c *saslConn) authenticate(message []byte) *kmsg.SASLAuthenticateResponse {
	c.t.Helper()
	if resp := c.ask(2, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}); resp != nil {
		return resp.(*kmsg.SASLAuthenticateResponse)
	}
	return &kmsg.SASLAuthenticateResponse{ErrorCode: -1}
}

// begin does the handshake and returns franz-go's side of the mechanism with its first message.
func (c *saslConn) begin(version int16, m kgosasl.Mechanism) (kgosasl.Session, []byte) {
	c.t.Helper()
	session, message, err := m.Authenticate(context.Background(), "")
	if code := c.handshake(version, m.Name()).ErrorCode; code != 0 || err != nil {
		c.t.Fatalf("%s handshake: error code %d, %v", m.Name(), code, err)
	}
	return session, message
}

// login runs a mechanism to its end and returns the last response.
func (c *saslConn) login(m kgosasl.Mechanism) *kmsg.SASLAuthenticateResponse {
	c.t.Helper()
	session, message := c.begin(1, m)
	for {
		resp := c.authenticate(message)
		if resp.ErrorCode != 0 {
			return resp
		}
		done, next, err := session.Challenge(resp.SASLAuthBytes)
		switch {
		case err != nil && m.Name() == sasl.OAuthBearer:
			return c.authenticate([]byte{1}) // acknowledges the error document
		case err != nil:
			c.t.Fatal(err)
		case done:
			return resp
		}
		message = next
	}
}

// loggedIn returns a connection on which m has logged in.
func (n *saslNode) loggedIn(m kgosasl.Mechanism) *saslConn {
	n.t.Helper()
	c := n.dial()
	if resp := c.login(m); resp.ErrorCode != 0 {
		n.t.Fatalf("%s login: error code %d\n%s", m.Name(), resp.ErrorCode, n.log)
	}
	return c
}

// accepts tells whether m can log in and be served.
func (n *saslNode) accepts(m kgosasl.Mechanism) bool {
	n.t.Helper()
	c := n.dial()
	defer c.Close()
	ok := c.login(m).ErrorCode == 0
	if c.served() != ok {
		n.t.Errorf("%s: logged in: %v, but served: %v", m.Name(), ok, !ok)
	}
	return ok
}
