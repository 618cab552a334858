package ottla

import (
	"context"
	"net"
	"net/http"
	"strings"

	"ottla/internal/base/local"
	"ottla/internal/node"
	"ottla/protocol"
)

// Node is a running node. Its methods are safe for concurrent use.
//
// A Node also has the fields of [Config], with the values that Start resolved: for example, Secret is
// the secret in use even if none was given. They are for reading only.
type Node struct {
	settings
	running runningNode
}

// runningNode is a *node.Node. As a field, that type would make each package that imports this one compile the generic
// types of the whole broker again, which takes seconds.
type runningNode interface {
	Addr() net.Addr
	Listeners() []node.ListenerInfo
	HTTPAddr() net.Addr
	RegistryAddr() net.Addr
	ConsoleURL() string
	ClusterID() string
	ID() protocol.BrokerID
	Done() <-chan struct{}
	Close(context.Context) error
	AwaitSafeStop(context.Context)
	LocalAdmin() (local.Admin, error)
	Metrics() http.Handler
}

func init() {
	local.AdminOf = func(n any) (local.Admin, error) { return n.(*Node).running.LocalAdmin() }
	local.MetricsOf = func(n any) http.Handler { return n.(*Node).running.Metrics() }
	local.AwaitSafeStop = func(ctx context.Context, n any) { n.(*Node).running.AwaitSafeStop(ctx) }
	local.Check = func(ctx context.Context, c any, needsAdmin bool) error {
		return node.Check(ctx, node.Config(c.(Config)), needsAdmin)
	}
}

// settings promotes Config and its fields to Node.
type settings struct{ Config }

// Start starts a node and returns when it serves clients. ctx bounds only the start: cancelling it
// later does not stop the node.
//
// An error names what is wrong with the configuration or the data directory. A directory that is
// locked, or that belongs to another cluster or node, is not changed.
func Start(ctx context.Context, c Config) (*Node, error) {
	n, err := node.Start(ctx, node.Config(c))
	if err != nil {
		return nil, err
	}
	return &Node{settings: settings{Config(n.Config)}, running: n}, nil
}

// Addr is the address at which the node listens for Kafka clients. If there are several, it is that of
// the first one in listeners.
func (n *Node) Addr() net.Addr { return n.running.Addr() }

// Listener describes one of a node's open listeners.
type Listener struct {
	// Name is the listener's name in upper case, such as PLAINTEXT or EXTERNAL.
	Name string
	// SecurityProtocol is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
	SecurityProtocol string
	// Controller says that the listener answers as a controller, not as a broker.
	Controller bool
	// Addr is the address that is bound, with the actual port if port 0 was asked for.
	Addr net.Addr
	// Advertised is the HOST:PORT that clients are told. It is empty if they are told the bound address.
	Advertised string
}

// Listeners returns the open listeners: the broker's in the order of the setting, then the controller's.
func (n *Node) Listeners() []Listener {
	var all []Listener
	for _, l := range n.running.Listeners() {
		all = append(all, Listener(l))
	}
	return all
}

// ListenerAddr is the bound address of the listener with a name, in any case, or nil if none is open.
func (n *Node) ListenerAddr(name string) net.Addr {
	for _, l := range n.running.Listeners() {
		if strings.EqualFold(l.Name, name) {
			return l.Addr
		}
	}
	return nil
}

// HTTPAddr is the address of the HTTP server, or nil if there is none.
func (n *Node) HTTPAddr() net.Addr { return n.running.HTTPAddr() }

// RegistryAddr is the address of the schema registry's own port, or nil if it has none.
func (n *Node) RegistryAddr() net.Addr { return n.running.RegistryAddr() }

// ConsoleURL is where a browser on this machine finds the web console, or "" if it is off.
func (n *Node) ConsoleURL() string { return n.running.ConsoleURL() }

// ClusterID is the id of the node's cluster.
func (n *Node) ClusterID() string { return n.running.ClusterID() }

// NodeID is the node's id in its cluster.
func (n *Node) NodeID() protocol.BrokerID { return n.running.ID() }

// Done is closed when the node has failed permanently, for example because its disk has. Call Close
// then: it releases the node's resources and returns the cause. Close itself does not close Done.
func (n *Node) Done() <-chan struct{} { return n.running.Done() }

// Close stops the node. It hands leaderships over to other nodes, refuses new connections, sends
// pending responses until ctx ends, and flushes all logs. If the node has failed, Close returns the
// cause. A second call waits for the first and returns the same error.
func (n *Node) Close(ctx context.Context) error { return n.running.Close(ctx) }
