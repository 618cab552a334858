package throwaway

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/throwaway/fault"
	"ottla/internal/throwaway/verbs"
)

// MemberFlag is the hidden flag of `ottla serve` that makes it a node of a Cluster. Its value is the process id of
// the parent, and --data is a directory in the cluster's. Such a node keeps its data unless the parent has died.
const MemberFlag = "throwaway-member"

// propertiesSuffix makes the name of a node's data directory that of a private file with its properties, as JSON.
// They may hold secrets, which every user of the machine could read among a process's arguments.
const propertiesSuffix = ".json"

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

	Properties map[string]string // of all nodes
	Port       int               // the first node's port for clients; the others follow it. 0 means free ports.
	Advertise  []string          // empty, or for each node the HOST:PORT that clients are told
	Secure     bool              // TLS, SCRAM and ACLs
}

// Cluster has a directory and ports until Close. Different nodes can be used concurrently.
type Cluster struct {
	Nodes []*Node

	dir       *Directory
	ports     []*os.File
	security  *Security // nil unless Options.Secure
	faults    *fault.Table
	baseline  any  // what a reset returns to
	disturbed bool // a node was killed, paused or cut off since the last reset
}

// NewCluster starts no node yet.
func NewCluster(o Options) (*Cluster, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	dir, err := MakeDirectory(o.Parent)
	if err != nil {
		return nil, err
	}
	c := &Cluster{dir: dir, faults: fault.NewTable(dir.Path)}
	if err := c.plan(o); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) plan(o Options) error {
	for i, addresses := range o.Nodes {
		n := &Node{NodeAddresses: addresses, binary: o.Binary, log: o.Log}
		n.ID = i + 1
		c.Nodes = append(c.Nodes, n)
	}
	if err := c.reservePorts(o); err != nil {
		return err
	}
	if err := c.setProperties(o); err != nil {
		return err
	}
	var seeds []string
	for _, n := range c.Nodes {
		seeds = append(seeds, n.interBroker)
	}
	store := url.URL{Scheme: "file", Path: filepath.Join(c.dir.Path, "store")}
	env := append(os.Environ(), "OTTLA_SECRET="+rand.Text())
	for _, n := range c.Nodes {
		data := filepath.Join(c.dir.Path, fmt.Sprint("node", n.ID))
		n.env = env
		n.args = append([]string{
			"serve", "--" + MemberFlag, strconv.Itoa(os.Getpid()), "--node-id", strconv.Itoa(n.ID),
			"--data", data, "--http", n.HTTP, "--storage", store.String(),
		}, o.Args...)
		if n.Properties[listenersKey] == "" {
			n.args = append(n.args, "--listen", n.Kafka)
		}
		if len(c.Nodes) > 1 {
			n.args = append(n.args, "--join", strings.Join(seeds, ","),
				"--bootstrap-expect", strconv.Itoa(len(c.Nodes)))
		}
		properties, err := json.Marshal(n.Properties)
		if err := errors.Join(err, os.WriteFile(data+propertiesSuffix, properties, 0o600)); err != nil {
			return err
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
	addresses := AddressesOf(c.dir.Path, nodes...)
	if c.security != nil {
		addresses.Security = c.security
		c.security.addTo(addresses.ClientSettings)
	}
	return addresses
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
	if len(c.Nodes) >= 3 {
		if _, err := c.Nodes[0].ask(ctx, request{AwaitVoters: true}); err != nil {
			return err
		}
	}
	answer, err := c.Nodes[0].ask(ctx, request{Command: fmt.Appendf(nil, `{"do":%q}`, verbs.Baseline)})
	c.baseline = answer[verbs.Baseline]
	return err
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
