package throwaway

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"ottla/internal/base/async"
)

// MemberFlag is the hidden flag of `ottla serve` that makes it a node of a Cluster. Its value is the process id of
// the parent, and --data is a directory in the cluster's. Such a node keeps its data unless the parent has died.
const MemberFlag = "throwaway-member"

// startTimeout is generous, because many test workers may share a small machine.
const startTimeout = 2 * time.Minute

// Options describe a Cluster.
type Options struct {
	Binary string // the path of ottla
	Parent string // see MakeDirectory
	// Nodes has an entry for each node. Its id is set, and so is an empty address, to a free port on loopback.
	Nodes []NodeAddresses
	Args  []string  // more flags of `ottla serve`
	Log   io.Writer // gets the nodes' logs; it must be safe for concurrent use
}

// Cluster has a directory and ports until Close. Different nodes can be used concurrently.
type Cluster struct {
	Nodes []*Node

	dir   *Directory
	ports []*os.File
}

// Node is an `ottla serve` process, across its restarts. It is not safe for concurrent use.
type Node struct {
	NodeAddresses

	binary    string
	args, env []string
	log       io.Writer
	process   *Process // nil before the first start
}

// Process is one run of a node.
type Process struct {
	*os.Process
	Exited <-chan struct{}
	State  *os.ProcessState // set when Exited is closed
}

// NewCluster starts no node yet.
func NewCluster(o Options) (*Cluster, error) {
	dir, err := MakeDirectory(o.Parent)
	if err != nil {
		return nil, err
	}
	c := &Cluster{dir: dir}
	if err := c.plan(o); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) plan(o Options) error {
	for i, addresses := range o.Nodes {
		n := &Node{NodeAddresses: addresses, binary: o.Binary, log: o.Log}
		n.ID = i + 1
		for _, address := range []*string{&n.Kafka, &n.HTTP} {
			if *address != "" {
				continue
			}
			reserved, socket, err := reservePort()
			if err != nil {
				return err
			}
			*address, c.ports = reserved, append(c.ports, socket)
		}
		c.Nodes = append(c.Nodes, n)
	}
	store := url.URL{Scheme: "file", Path: filepath.Join(c.dir.Path, "store")}
	env := os.Environ()
	if len(c.Nodes) > 1 { // a single node with a secret first waits for a cluster that it may have belonged to
		env = append(env, "OTTLA_SECRET="+rand.Text())
	}
	for _, n := range c.Nodes {
		n.env = env
		n.args = append([]string{
			"serve", "--" + MemberFlag, strconv.Itoa(os.Getpid()), "--node-id", strconv.Itoa(n.ID),
			"--data", filepath.Join(c.dir.Path, fmt.Sprint("node", n.ID)), "--listen", n.Kafka, "--http", n.HTTP,
			"--storage", store.String(),
		}, o.Args...)
		if len(c.Nodes) > 1 {
			n.args = append(n.args, "--join", c.Addresses().BootstrapServers, "--bootstrap-expect", strconv.Itoa(len(c.Nodes)))
		}
	}
	err := os.Mkdir(store.Path, 0o700)
	if !keepsReservations {
		err = errors.Join(err, c.releasePorts())
	}
	return err
}

// Addresses returns those of all nodes, running or not.
func (c *Cluster) Addresses() Addresses {
	var nodes []NodeAddresses
	for _, n := range c.Nodes {
		nodes = append(nodes, n.NodeAddresses)
	}
	return AddressesOf(c.dir.Path, nodes...)
}

// Start returns when all nodes serve clients, or with the first failure.
func (c *Cluster) Start(ctx context.Context) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	async.Each(c.Nodes, func(_ int, n *Node) {
		if err := n.Start(ctx); err != nil {
			fail(err)
		}
	})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return c.awaitVoters(ctx)
}

// Close kills the nodes, and removes their data.
func (c *Cluster) Close() (err error) {
	for _, n := range c.Nodes {
		err = errors.Join(err, n.Kill())
	}
	return errors.Join(err, c.releasePorts(), c.dir.Remove())
}

func (c *Cluster) releasePorts() (err error) {
	for _, socket := range c.ports {
		err = errors.Join(err, socket.Close())
	}
	c.ports = nil
	return err
}

// Process returns the node's latest run.
func (n *Node) Process() *Process { return n.process }

// Kill sends SIGKILL if the node runs, and waits for its end.
func (n *Node) Kill() error {
	if n.process == nil {
		return nil
	}
	if err := n.process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("cannot kill node %d: %w", n.ID, err)
	}
	<-n.process.Exited
	return nil
}

// Start runs a node that is not running, and returns when it serves clients.
func (n *Node) Start(ctx context.Context) error {
	ready, err := n.Launch()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout,
		fmt.Errorf("node %d has not started within %s", n.ID, startTimeout))
	defer cancel()
	select {
	case <-ready:
		return nil
	case <-n.process.Exited:
		return fmt.Errorf("node %d has not started (%s)", n.ID, n.process.State)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Launch is Start without the wait. The channel is closed when the node serves clients.
func (n *Node) Launch() (<-chan struct{}, error) {
	cmd := exec.Command(n.binary, n.args...)
	cmd.Env, cmd.Stderr = n.env, n.log
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot start node %d: %w", n.ID, err)
	}
	ready, exited := make(chan struct{}), make(chan struct{})
	p := &Process{Process: cmd.Process, Exited: exited}
	n.process = p
	go func() {
		defer close(exited)
		if _, err := bufio.NewReader(output).ReadString('\n'); err == nil {
			close(ready)
		}
		_ = cmd.Wait() // the state says how it has ended
		p.State = cmd.ProcessState
	}()
	return ready, nil
}
