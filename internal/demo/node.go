package demo

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/base/retry"
)

// The ports of the first node. Each further node adds 100, as in the manual.
const (
	usualKafkaPort = 9092
	usualHTTPPort  = 9080
)

// settings make a demo start quickly and take little room.
var settings = []string{
	"group.initial.rebalance.delay.ms=0",
	"offsets.topic.num.partitions=3",
	"share.coordinator.state.topic.num.partitions=3",
	"ottla.ballast.bytes=0",
	"ottla.disk.free.min.bytes=67108864",
	"ottla.iceberg.commit.interval.ms=10000",
}

// node is an `ottla serve` process, across its restarts.
type node struct {
	id          int
	kafka, http string // HOST:PORT
	args, env   []string
	logPath     string

	pid       atomic.Int64
	ready     chan struct{} // closed when the node first serves clients
	readyOnce sync.Once
}

// planNodes chooses the nodes' ports and command lines.
func planNodes(dir string, o Options) ([]*node, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	var nodes []*node
	for i := range o.Nodes {
		n := &node{id: i + 1, ready: make(chan struct{})}
		for port, address := range map[int]*string{usualKafkaPort: &n.kafka, usualHTTPPort: &n.http} {
			listener, err := reserve(port+100*i, o.FreePorts)
			if err != nil {
				return nil, fmt.Errorf("cannot find a free port: %w", err)
			}
			defer listener.Close() // only at the end, so that all ports differ
			*address = listener.Addr().String()
		}
		nodes = append(nodes, n)
	}
	env := append(slices.DeleteFunc(os.Environ(), configuresANode), "OTTLA_SECRET="+rand.Text())
	store := url.URL{Scheme: "file", Path: filepath.Join(dir, "store")}
	for _, n := range nodes {
		data := filepath.Join(dir, fmt.Sprint("node", n.id))
		n.env, n.logPath = env, data+".log"
		n.args = []string{"serve", "--node-id", strconv.Itoa(n.id), "--data", data, "--storage", store.String(),
			"--listen", n.kafka, "--http", n.http}
		if len(nodes) > 1 {
			n.args = append(n.args, "--join", strings.Join(kafkaAddresses(nodes), ","),
				"--bootstrap-expect", strconv.Itoa(len(nodes)))
		}
		for _, setting := range settings {
			n.args = append(n.args, "--set", setting)
		}
	}
	return nodes, os.Mkdir(store.Path, 0o700)
}

// reserve listens on loopback: on the usual port if it may and can, or else on a free one.
func reserve(usualPort int, avoidUsual bool) (net.Listener, error) {
	if !avoidUsual && !answers(usualPort) {
		if listener, err := net.Listen("tcp", loopback(usualPort)); err == nil {
			return listener, nil
		}
	}
	return net.Listen("tcp", loopback(0))
}

// answers finds a server on all interfaces too. macOS would let the demo bind beside it, and take its local clients.
func answers(port int) bool {
	conn, err := net.DialTimeout("tcp", loopback(port), time.Second)
	if err != nil {
		return false
	}
	defer conn.Close()
	return true
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// configuresANode reports whether a variable could point a node at the user's real directories, cluster or bucket.
func configuresANode(variable string) bool {
	return slices.ContainsFunc([]string{"KAFKA_", "OTTLA_", "CLUSTER_ID"}, func(prefix string) bool {
		return strings.HasPrefix(variable, prefix)
	})
}

func kafkaAddresses(nodes []*node) (addresses []string) {
	for _, n := range nodes {
		addresses = append(addresses, n.kafka)
	}
	return addresses
}

// supervise runs the node until ctx ends, and starts it again whenever the user has stopped it. It returns an error if
// the node fails by itself.
func (n *node) supervise(ctx context.Context, o Options) error {
	logFile, err := os.Create(n.logPath)
	if err != nil {
		return err
	}
	defer logFile.Close()
	for restarted := false; ; restarted = true {
		cmd := exec.CommandContext(ctx, o.Binary, n.args...)
		cmd.Env, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = n.env, n, logFile, endWithParent()
		if err := cmd.Start(); err != nil {
			return fmt.Errorf("cannot start node %d: %w", n.id, err)
		}
		n.pid.Store(int64(cmd.Process.Pid))
		if restarted {
			o.Out.Printf("Node %d is starting again, as process %d.", n.id, cmd.Process.Pid)
		}
		err := cmd.Wait()
		if ctx.Err() != nil {
			return nil
		}
		if cmd.ProcessState.ExitCode() > 0 { // a signal gives 0 or -1
			return fmt.Errorf("node %d has failed (%w). Its log ends with:\n%s", n.id, err, n.logTail())
		}
		o.Out.Printf("Node %d has stopped. The demo starts it again in %s.", n.id, o.Downtime)
		if !retry.Sleep(ctx, o.Downtime) {
			return nil
		}
	}
}

// Write takes the standard output of `ottla serve`, which prints nothing there until it serves clients.
func (n *node) Write(p []byte) (int, error) {
	n.readyOnce.Do(func() { close(n.ready) })
	return len(p), nil
}

func (n *node) logTail() string {
	text, err := os.ReadFile(n.logPath)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(len(lines)-5, 0):], "\n")
}
