package access

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"ottla"
	"ottla/log/vfs"
	"ottla/protocol/memnet"
)

// clientHost is where clients connect from, unless a test says otherwise.
const clientHost = "10.9.0.1"

// testCluster is nodes with a SASL_PLAINTEXT listener and ACLs, in a synctest bubble.
type testCluster struct {
	t       *testing.T
	network *memnet.Network
	configs []ottla.Config
	nodes   []*ottla.Node
	log     lockedBuffer // of all nodes, as JSON lines
}

func address(node int) string { return fmt.Sprintf("10.0.0.%d:9092", node+1) }

// startCluster starts nodes on which the users of the matrix, alice and bob can log in.
func startCluster(t *testing.T, size int) *testCluster {
	c := &testCluster{t: t, network: memnet.New(), nodes: make([]*ottla.Node, size)}
	var all []string
	for i := range size {
		all = append(all, address(i))
	}
	for i := range size {
		host, _, _ := strings.Cut(address(i), ":")
		config := ottla.Config{
			Data: "/data", FS: vfs.NewMem(), Secret: "the secret of this test", NodeID: new(int32(i + 1)),
			Properties: Properties("alice", "bob"), Logger: slog.New(slog.NewJSONHandler(&c.log, nil)),
			DialFunc:   c.network.Host(host),
			ListenFunc: func(_ context.Context, _, address string) (net.Listener, error) { return c.network.Listen(address) },
		}
		config.Properties["listeners"] = "SASL_PLAINTEXT://" + address(i)
		if size > 1 {
			config.Join, config.BootstrapExpect = all, size
		}
		c.configs = append(c.configs, config)
	}
	t.Cleanup(func() {
		for i := range c.nodes {
			c.stop(i)
		}
	})
	var starting sync.WaitGroup
	for i := range size {
		starting.Go(func() { c.start(i) })
	}
	if starting.Wait(); t.Failed() {
		t.FailNow()
	}
	return c
}

func (c *testCluster) start(node int) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var err error
	if c.nodes[node], err = ottla.Start(ctx, c.configs[node]); err != nil {
		c.t.Error(err)
	}
}

func (c *testCluster) stop(node int) {
	if n := c.nodes[node]; n != nil {
		c.nodes[node] = nil
		if err := n.Close(context.Background()); err != nil {
			c.t.Error(err)
		}
	}
}

func (c *testCluster) dial(from string, node int) net.Conn {
	c.t.Helper()
	conn, err := c.network.Host(from)(c.t.Context(), "tcp", address(node))
	if err != nil {
		c.t.Fatal(err)
	}
	return conn
}

func (c *testCluster) login(node int, name string) *Conn {
	c.t.Helper()
	return Login(c.t, c.dial(clientHost, node), name)
}

// audited returns the audit events since the last call.
func (c *testCluster) audited() (events []map[string]any) {
	for line := range strings.Lines(c.log.take()) {
		var event map[string]any
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			c.t.Fatalf("%q: %v", line, err)
		}
		if event["audit"] != nil {
			events = append(events, event)
		}
	}
	return events
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) take() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.b.Reset()
	return l.b.String()
}
