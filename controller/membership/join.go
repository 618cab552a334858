package membership

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/peer"
)

const (
	joinDelay    = 250 * time.Millisecond // between two rounds over the seeds
	joinTimeout  = 5 * time.Second        // for one address
	joinReminder = 10 * time.Second       // between two log lines of a node that waits
	maxSeeds     = 64                     // limit for addresses that other nodes add to the seeds
)

// DiscoveryOptions is what a node knows about its cluster from its settings and log directories.
type DiscoveryOptions struct {
	Dir string // the first log directory
	// ClusterID is that of the log directories; empty if they are not formatted.
	ClusterID string
	// NewClusterID is the id for a cluster that this node bootstraps; empty means a random one.
	NewClusterID string
	// NodeID is the node's id unless a cluster assigns one. If FixedID is set, the node asks the
	// cluster for exactly this id.
	NodeID  protocol.BrokerID
	FixedID bool
	Seeds   Seeds
	// BootstrapExpect is how many empty nodes bootstrap a cluster together; zero: they never do.
	BootstrapExpect int
	// Expected says that the nodes of an existing cluster could be dialing this one, and be admitted.
	Expected bool
	// SessionTimeout is this node's broker.session.timeout.ms.
	SessionTimeout time.Duration
	// LookupHost resolves a seed that may name several nodes. Nil leaves resolving to the dial.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	Logger     *slog.Logger
}

// Discovery finds out which cluster a node belongs to, and under which id. Only the goroutine that
// starts the node may call its methods.
type Discovery struct {
	o         DiscoveryOptions
	self      *Self
	book      *addressBook
	clusterID string
	id        protocol.BrokerID
	seeds     []string
	mustJoin  bool
	joining   joiningNodes
	existing  string   // a cluster that has answered a Join; once set, the node never bootstraps
	disk      vfs.FS   // set by Save
	saved     []string // what saveControllers wrote last

	failures map[string]string // by seed, what logFailure logged last
}

// NewDiscovery does no I/O; Run does.
func NewDiscovery(self *Self, o DiscoveryOptions) *Discovery {
	return &Discovery{
		o: o, self: self, book: newAddressBook(self.routes.Quorum.Route), clusterID: o.ClusterID, id: o.NodeID,
		seeds:    slices.Clone(o.Seeds.Addresses),
		mustJoin: o.Seeds.Stored || !self.has(protocol.RoleController),
	}
}

// MustJoin reports whether the node has an id from a cluster that has not registered it yet. It is
// always true for a broker-only node, which asks for its id at every start.
func (d *Discovery) MustJoin() bool { return d.mustJoin }

// Run returns the cluster id and the node id. An empty node without seeds bootstraps a cluster. With
// seeds it asks them until one assigns it an id, or until BootstrapExpect empty nodes see each other.
// Run calls serve before it contacts a seed; serve must make the node answer Hello.
func (d *Discovery) Run(ctx context.Context, serve func()) (clusterID string, id protocol.BrokerID, err error) {
	switch {
	case d.clusterID != "" && !d.mustJoin:
		d.announce(d.clusterID)
		if len(d.seeds) > 0 {
			serve() // one of the seeds may be this node
		}
		err = d.checkCluster(ctx)
	case len(d.seeds) == 0:
		if d.o.Expected {
			serve()
			if err := d.checkUnexpected(ctx); err != nil {
				return "", d.id, err
			}
		}
		d.clusterID = cmp.Or(d.o.NewClusterID, protocol.NewID().String())
		d.announce(d.clusterID)
	default:
		serve()
		err = d.join(ctx)
	}
	return d.clusterID, d.id, err
}

// announce makes Hello report that the node belongs to the cluster.
func (d *Discovery) announce(cluster string) {
	d.self.announced.Store(&announcement{cluster: cluster, id: d.id})
}

func (d *Discovery) join(ctx context.Context) error {
	d.o.Logger.Info("looking for a cluster to join", "addresses", d.seeds)
	for reminder := time.Now(); ; {
		joined, err := d.joinRound(ctx)
		if joined || err != nil {
			return err
		}
		if time.Since(reminder) > joinReminder {
			reminder = time.Now()
			d.logWaiting()
		}
		if !sleep(ctx, joinDelay) {
			if d.existing != "" {
				return fmt.Errorf("cluster %s has not admitted this node: %w", d.existing, ctx.Err())
			}
			return fmt.Errorf("no cluster was found at %v: %w", d.seeds, ctx.Err())
		}
	}
}

// joinRound asks every seed once. It returns only errors that a retry cannot fix.
func (d *Discovery) joinRound(ctx context.Context) (joined bool, err error) {
	empty := map[protocol.DirectoryID]protocol.Roles{d.self.directory: d.self.Identity().Roles}
	var refusal error
	mayBootstrap := d.self.has(protocol.RoleController) && d.clusterID == ""
	for i := 0; i < len(d.seeds); i++ { // askToJoin appends to the seeds
		node, joined, err := d.askToJoin(ctx, d.seeds[i])
		taken := errors.Is(err, kerr.DuplicateBrokerRegistration)
		mayBootstrap = mayBootstrap && node.ClusterID == ""
		switch {
		case isPermanent(err), taken && node.ID == d.id:
			return false, fmt.Errorf("join %s: %w", d.seeds[i], err)
		case taken: // the previous holder of the id may have stopped only just now
			refusal = fmt.Errorf("join %s: %w", d.seeds[i], err)
		case err != nil:
			d.logFailure(d.seeds[i], err)
		case joined:
			d.self.refusals.note(nil)
			return true, nil
		case node.ClusterID == "" && node.ID == protocol.NoBroker && node.Roles&protocol.RoleController != 0:
			empty[node.Directory] = node.Roles
		}
	}
	if mayBootstrap && d.existing == "" && len(empty) == d.o.BootstrapExpect {
		return d.bootstrap(ctx, empty), nil
	}
	d.self.refusals.note(refusal)
	return false, d.self.refusals.outlasting(d.o.SessionTimeout)
}

func isPermanent(err error) bool {
	return errors.Is(err, peer.ErrWrongSecret) || errors.Is(err, peer.ErrVersion) ||
		errors.Is(err, peer.ErrOtherCluster) || errors.Is(err, kerr.UnsupportedVersion)
}

// askToJoin asks the node at address for an id, and adds the controllers that it names to the seeds.
func (d *Discovery) askToJoin(ctx context.Context, address string) (node peer.Identity, joined bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	c, local, err := d.self.connect(ctx, address)
	if err != nil {
		return node, false, err
	}
	defer c.Close()
	node = c.Node()
	version, supported := c.Version(peer.KeyJoin)
	if node.ClusterID == "" || !supported || node.Directory == d.self.directory {
		return node, false, nil
	}
	answer, err := d.requestID(ctx, c, version)
	if err != nil {
		return node, false, err
	}
	d.book.learnLeader(node.ID, address)
	d.clusterID, d.id, d.mustJoin = answer.ClusterID, answer.ID, true
	d.announce(d.clusterID)
	d.self.learnHost(local)
	d.o.Logger.Info("joining a cluster", "cluster", d.clusterID, "node", d.id, "through", address)
	return node, true, nil
}

func (d *Discovery) requestID(ctx context.Context, c *client.Conn, version int16) (peer.Joined, error) {
	req := peer.Join{Node: d.self.Identity().Node}
	if d.o.FixedID || d.clusterID != "" {
		req.ID = d.o.NodeID
	}
	reply, err := c.Call(ctx, peer.KeyJoin, version, req.Append(nil))
	if err != nil {
		return peer.Joined{}, err
	}
	answer, err := peer.ParseJoined(reply)
	if err != nil {
		return answer, err
	}
	if answer.ClusterID != "" {
		d.existing = answer.ClusterID
	}
	for _, e := range answer.Nodes {
		address := hostPort(e.Host, e.Port)
		d.book.learn(e.ID, address)
		if !slices.Contains(d.seeds, address) && len(d.seeds) < maxSeeds {
			d.seeds = append(d.seeds, address)
		}
	}
	if answer.Err == nil && d.clusterID != "" && d.clusterID != answer.ClusterID {
		return answer, fmt.Errorf("log directory %s belongs to cluster %s, not to %s: %w",
			d.o.Dir, d.clusterID, answer.ClusterID, peer.ErrOtherCluster)
	}
	return answer, answer.Err
}

// bootstrap creates the cluster if this node has the lowest directory id of the empty nodes seen.
// The node announces the cluster first, then checks that all the others are still empty. Of two
// nodes that try at once, at least one sees the other's announcement and withdraws its own.
func (d *Discovery) bootstrap(ctx context.Context, seen map[protocol.DirectoryID]protocol.Roles) bool {
	for id := range seen {
		if bytes.Compare(id[:], d.self.directory[:]) < 0 {
			return false
		}
	}
	cluster := cmp.Or(d.o.NewClusterID, protocol.NewID().String())
	d.announce(cluster)
	stillEmpty := map[protocol.DirectoryID]bool{d.self.directory: true}
	for _, address := range d.seeds {
		node, err := d.identify(ctx, address)
		if err == nil && node.ClusterID == "" && seen[node.Directory] != 0 {
			stillEmpty[node.Directory] = true
		}
	}
	if len(stillEmpty) != len(seen) {
		d.self.announced.Store(nil)
		return false
	}
	d.clusterID = cluster
	for directory, roles := range seen {
		d.joining.add(directory, protocol.NoBroker, roles)
	}
	d.o.Logger.Info("bootstrapping a new cluster", "cluster", cluster, "nodes", len(seen))
	return true
}

// identify returns the identity of the node at address.
func (d *Discovery) identify(ctx context.Context, address string) (peer.Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	c, _, err := d.self.connect(ctx, address)
	if err != nil {
		return peer.Identity{}, err
	}
	defer c.Close()
	return c.Node(), nil
}

// checkCluster refuses log directories that belong to another cluster than the seeds do. A seed
// that does not answer is no reason to refuse.
func (d *Discovery) checkCluster(ctx context.Context) error {
	for _, address := range d.seeds {
		node, err := d.identify(ctx, address)
		switch {
		case errors.Is(err, peer.ErrOtherCluster):
			return fmt.Errorf("log directory %s belongs to cluster %s, but %s is a node of another cluster: "+
				"check --join and --data; nothing was changed", d.o.Dir, d.clusterID, address)
		case errors.Is(err, peer.ErrWrongSecret):
			return fmt.Errorf("%s: %w", address, err)
		case err == nil && node.Directory != d.self.directory:
			d.book.learn(node.ID, address)
			return nil
		}
	}
	return nil
}
