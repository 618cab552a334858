package demo

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/throwaway"
)

// The ports of the first node. Each further node adds 100, as in the manual.
const (
	usualKafkaPort = 9092
	usualHTTPPort  = 9080
)

// flags keep the trash, which the console shows, and fill the table soon.
var flags = []string{"--set", "ottla.trash.ms=86400000", "--set", "ottla.iceberg.commit.interval.ms=10000"}

// planAddresses leaves an address empty where any free port will do.
func planAddresses(o Options) ([]throwaway.NodeAddresses, error) {
	nodes := make([]throwaway.NodeAddresses, o.Nodes)
	for i := range nodes {
		if !o.FreePorts {
			nodes[i].Kafka, nodes[i].HTTP = ifFree(usualKafkaPort+100*i), ifFree(usualHTTPPort+100*i)
		}
	}
	for _, address := range []string{o.Listen, o.HTTP} {
		if _, port, err := net.SplitHostPort(address); address != "" && (err != nil || port == "0" || port == "") {
			return nil, fmt.Errorf("invalid address %q: use HOST:PORT or :PORT, or --free-ports for any port", address)
		}
	}
	nodes[0].Kafka, nodes[0].HTTP = cmp.Or(o.Listen, nodes[0].Kafka), cmp.Or(o.HTTP, nodes[0].HTTP)
	return nodes, nil
}

// ifFree returns a port's address on loopback, or "" if the port is taken. It also finds a server on all interfaces,
// beside which macOS would let the demo bind, and take its local clients.
func ifFree(port int) string {
	address := fmt.Sprint("127.0.0.1:", port)
	if conn, err := net.DialTimeout("tcp", address, time.Second); err == nil {
		defer conn.Close()
		return ""
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return ""
	}
	defer listener.Close()
	return address
}

// reachable turns an address on all interfaces into one that clients on this machine can use.
func reachable(address string) string {
	host, port, _ := net.SplitHostPort(address) // planAddresses has checked it
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return "127.0.0.1:" + port
	}
	return address
}

func kafkaAddresses(nodes []*throwaway.Node) (addresses []string) {
	for _, n := range nodes {
		addresses = append(addresses, reachable(n.Kafka))
	}
	return addresses
}

// supervise starts a running node again whenever the user has stopped it, until ctx ends. It returns an error if the
// node fails by itself.
func supervise(ctx context.Context, n *throwaway.Node, o Options) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.Process().Exited:
		}
		if state := n.Process().State; state.ExitCode() > 0 { // a signal gives 0 or -1
			return nodeFailure{fmt.Errorf("node %d has failed (%s)", n.ID, state)}
		}
		if !retry.Sleep(ctx, 100*time.Millisecond) { // Ctrl-C reaches the nodes too
			return nil
		}
		o.Out.Printf("Node %d has stopped. The demo starts it again in %s.", n.ID, o.Downtime)
		if !retry.Sleep(ctx, o.Downtime) {
			return nil
		}
		if err := n.Launch(); err != nil {
			return err
		}
		o.Out.Printf("Node %d is starting again, as process %d.", n.ID, n.Process().Pid)
	}
}

// nodeFailure is an error that the nodes' log explains.
type nodeFailure struct{ error }

// logTail keeps the last lines that the nodes have logged.
type logTail struct {
	mu   sync.Mutex
	text string
}

func (l *logTail) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines := strings.SplitAfter(l.text+string(p), "\n")
	l.text = strings.Join(lines[max(len(lines)-9, 0):], "")
	return len(p), nil
}

func (l *logTail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.TrimSpace(l.text)
}
