package main

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"ottla"
	"ottla/log/vfs"
)

// failingNode is a node whose network can freeze, as under SIGSTOP, or vanish, as after SIGKILL.
type failingNode struct {
	*ottla.Node
	fs            *vfs.Mem
	faults        *vfs.Faulty // over fs
	frozen, ended chan struct{}

	mu      sync.Mutex
	sockets []interface{ Close() error }
}

func startFailingNode(t *testing.T, join ...string) *failingNode {
	t.Helper()
	n := &failingNode{fs: vfs.NewMem(), frozen: make(chan struct{}), ended: make(chan struct{})}
	n.faults = vfs.NewFaulty(n.fs)
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n.keep(free)
	n.Node, err = ottla.Start(t.Context(), ottla.Config{
		Data: "/data", FS: n.faults, Listen: free.Addr().String(), Advertise: free.Addr().String(),
		HTTP: "127.0.0.1:0", Join: join, Secret: strings.Repeat("secret", 8), Logger: slog.New(slog.DiscardHandler),
		Properties: map[string]string{
			"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "3",
			"transaction.state.log.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "3",
		},
		ListenFunc: func(context.Context, string, string) (net.Listener, error) { return failingListener{free, n}, nil },
		DialFunc: func(ctx context.Context, network, address string) (net.Conn, error) {
			n.wait()
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return n.wrap(conn, err)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// stop ends the node without a controlled shutdown, which would wait for the quorum.
func (n *failingNode) stop(t *testing.T) {
	close(n.ended)
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	if err := n.Close(ended); err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, net.ErrClosed) {
		t.Error(err)
	}
}

func (n *failingNode) keep(socket interface{ Close() error }) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sockets = append(n.sockets, socket)
}

func (n *failingNode) wrap(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	n.keep(conn)
	return failingConn{conn, n}, nil
}

// wait blocks a frozen node until the test ends.
func (n *failingNode) wait() {
	select {
	case <-n.frozen:
		<-n.ended
	default:
	}
}

func (n *failingNode) freeze() { close(n.frozen) }

// vanish closes the sockets of a frozen node.
func (n *failingNode) vanish() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, socket := range n.sockets {
		_ = socket.Close() // many are closed already
	}
}

type failingListener struct {
	net.Listener
	node *failingNode
}

func (l failingListener) Accept() (net.Conn, error) {
	defer l.node.wait()
	return l.node.wrap(l.Listener.Accept())
}

type failingConn struct {
	net.Conn
	node *failingNode
}

func (c failingConn) Read(p []byte) (int, error) {
	defer c.node.wait()
	return c.Conn.Read(p)
}

func (c failingConn) Write(p []byte) (int, error) {
	c.node.wait()
	return c.Conn.Write(p)
}
