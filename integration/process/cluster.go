package process

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// Options are what is particular to a suite's cluster. Only Patience is required.
type Options struct {
	// Patience limits each start and stop of a node, and each wait for its readiness.
	Patience time.Duration
	// CommandTimeout limits a command of the CLI. The default is twice Patience.
	CommandTimeout time.Duration

	Binary       string   // "": the constant Binary
	Env          []string // nil: nodes get the environment of the test, and commands only an empty home
	HTTP         bool     // each node has an HTTP server
	OwnListeners bool     // see Node

	// Args are further arguments of every node.
	Args []string
	// ArgsOf is called each time that the cluster starts a node, and returns more of them.
	ArgsOf func(*Node) []string

	// StopAtEnd requires the nodes to shut down when the test ends. Otherwise they are killed.
	StopAtEnd bool
	// CheckOutput gets all that a node or a command has printed.
	CheckOutput func(text string)
	// LogNoise marks the lines to leave out of the logs that a failed test shows.
	LogNoise string
}

// Cluster is the nodes of one test. Its methods fail that test, and the nodes end with it.
// The test also fails if a node has ended without a call of Stop or Kill.
type Cluster struct {
	Nodes []*Node

	t       testing.TB
	options Options
	home    string          // of commands
	taken   map[string]bool // the results of FreeAddress
}

// NewCluster returns a cluster of size nodes, which do not run yet.
func NewCluster(t testing.TB, size int, o Options) *Cluster {
	t.Helper()
	o.Binary = cmp.Or(o.Binary, Binary)
	o.CommandTimeout = cmp.Or(o.CommandTimeout, 2*o.Patience)
	if o.ArgsOf == nil {
		o.ArgsOf = func(*Node) []string { return nil }
	}
	if o.CheckOutput == nil {
		o.CheckOutput = func(string) {}
	}
	c := &Cluster{t: t, options: o, home: t.TempDir(), taken: map[string]bool{}}
	for range size {
		c.Add()
	}
	return c
}

// Add returns a new node, which does not run yet. Its directory does not exist.
func (c *Cluster) Add() *Node {
	c.t.Helper()
	n := &Node{
		NodeID:       int32(len(c.Nodes) + 1),
		Binary:       c.options.Binary,
		Env:          c.options.Env,
		Data:         filepath.Join(c.t.TempDir(), "data"),
		Address:      c.FreeAddress(),
		Args:         slices.Clone(c.options.Args),
		OwnListeners: c.options.OwnListeners,
	}
	if c.options.HTTP {
		n.HTTP = c.FreeAddress()
	}
	c.Nodes = append(c.Nodes, n)
	return n
}

// FreeAddress returns an unused address on loopback, and never the same one twice.
func (c *Cluster) FreeAddress() string {
	c.t.Helper()
	for {
		address, err := FreeAddress()
		c.must(err)
		if !c.taken[address] {
			c.taken[address] = true
			return address
		}
	}
}

// Addresses returns the address of each node, whether it runs or not.
func (c *Cluster) Addresses() (addresses []string) {
	for _, n := range c.Nodes {
		addresses = append(addresses, n.Address)
	}
	return addresses
}

// Brokers returns the addresses as a value of bootstrap.servers.
func (c *Cluster) Brokers() string { return strings.Join(c.Addresses(), ",") }

// Form starts the first node, has the others join it in order, and waits until the cluster is healthy.
func (c *Cluster) Form() {
	c.t.Helper()
	var join []string
	for _, n := range c.Nodes {
		c.Start(n, join...)
		c.AwaitReady(n)
		join = c.Nodes[0].JoinArgs()
	}
	c.AwaitHealth()
}

// Bootstrap starts all nodes at once with --bootstrap-expect, and waits until their ports are open.
// The options must give them a secret.
func (c *Cluster) Bootstrap() {
	c.t.Helper()
	errs := make([]error, len(c.Nodes))
	var starting sync.WaitGroup
	for i, n := range c.Nodes {
		if len(c.Nodes) > 1 {
			n.Args = append(n.Args, "--join", c.Brokers(), "--bootstrap-expect", strconv.Itoa(len(c.Nodes)))
		}
		args := c.options.ArgsOf(n)
		starting.Go(func() { errs[i] = c.start(n, args) })
	}
	starting.Wait()
	c.must(errors.Join(errs...))
}

// Start starts or restarts a node, and waits until its port is open. Only this start gets args.
func (c *Cluster) Start(n *Node, args ...string) {
	c.t.Helper()
	c.must(c.start(n, slices.Concat(c.options.ArgsOf(n), args)))
}

func (c *Cluster) start(n *Node, args []string) error {
	ctx, cancel := c.patient()
	defer cancel()
	if err := n.Start(ctx, args...); err != nil {
		return err
	}
	if len(n.started) == 1 {
		c.t.Cleanup(func() { c.finish(n) })
	}
	return nil
}

// AwaitReady waits until a node serves clients.
func (c *Cluster) AwaitReady(n *Node) {
	c.t.Helper()
	ctx, cancel := c.patient()
	defer cancel()
	if _, err := n.AwaitLine(ctx, ReadyPrefix); err != nil {
		c.t.Fatalf("node %d is not ready: %v", n.NodeID, err)
	}
}

// Stop shuts a node down, and waits until it has ended.
func (c *Cluster) Stop(n *Node) {
	c.t.Helper()
	c.must(c.stop(n))
}

func (c *Cluster) stop(n *Node) error {
	ctx, cancel := c.patient()
	defer cancel()
	return n.Stop(ctx)
}

// KillAll kills all nodes at once, so that none reacts to the end of another.
func (c *Cluster) KillAll() {
	for _, n := range c.Nodes {
		n.SendKill()
	}
	for _, n := range c.Nodes {
		<-n.Exited()
	}
}

// finish ends a node with the test, and checks each process that it has had.
func (c *Cluster) finish(n *Node) {
	if c.options.StopAtEnd {
		if err := c.stop(n); err != nil {
			c.t.Error(err)
		}
	}
	for i, p := range n.started {
		p.Kill()
		if p.endedByItself() {
			c.t.Errorf("node %d on %s has ended by itself: %v", n.NodeID, n.Address, p.Err())
		}
		c.options.CheckOutput(p.Said())
		if c.t.Failed() {
			c.t.Logf("the log of node %d on %s, start %d, ends:\n%s",
				n.NodeID, n.Address, i+1, p.Tail(c.options.LogNoise))
		}
	}
}

// patient does not derive from the test's context, which is cancelled before the cleanups run.
func (c *Cluster) patient() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), c.options.Patience)
}

func (c *Cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}
