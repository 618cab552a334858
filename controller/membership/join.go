package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/bootstrap"
	"ottla/internal/base/retry"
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
	// GeneratedSecret says that the node was given no secret, and SecretChanged that it was given another
	// than the one in its log directory.
	GeneratedSecret, SecretChanged bool
	// HasPeers reports whether the metadata of a formatted controller has other nodes. It may be slow,
	// and is called only if a seed refuses the node. Nil counts as false.
	HasPeers func() (bool, error)
	// SessionTimeout is this node's broker.session.timeout.ms.
	SessionTimeout time.Duration
	// LookupHost resolves a seed that may name several nodes. Nil leaves resolving to the dial.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	Logger     *slog.Logger
}

// Discovery finds out which cluster a node belongs to, and under which id. Only the goroutine that
// starts the node may call its methods.
type Discovery struct {
	o            DiscoveryOptions
	self         *Self
	book         *addressBook
	clusterID    string
	id           protocol.BrokerID
	seeds        []string
	mustJoin     bool
	joining      joiningNodes
	existing     string    // a cluster that has answered a Join; once set, the node never bootstraps
	obstacle     error     // why the last round has not bootstrapped a cluster
	bootstrapped time.Time // when this process has bootstrapped the cluster; zero if it has not
	began        time.Time // when the node began to answer Hello and look for its cluster
	disk         vfs.FS    // set by Save
	saved        []string  // what saveControllers wrote last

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
		d.bootstrapped = time.Now()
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
	d.began = time.Now()
	d.o.Logger.Info("looking for a cluster to join", "addresses", d.seeds)
	delay := joinDelay
	if bootstrap.IsThrowaway(ctx) { // its seeds are on this machine, and a test waits
		delay /= 10
	}
	for reminder := time.Now(); ; {
		joined, err := d.joinRound(ctx)
		if joined || err != nil {
			return err
		}
		if time.Since(reminder) > joinReminder {
			reminder = time.Now()
			d.logWaiting()
		}
		if !retry.Sleep(ctx, delay) {
			if d.existing != "" {
				return fmt.Errorf("cluster %s has not admitted this node: %w", d.existing, ctx.Err())
			}
			return fmt.Errorf("no cluster was found at %v: %w", d.seeds, ctx.Err())
		}
	}
}

// joinRound asks every seed once. It returns only errors that a retry cannot fix.
func (d *Discovery) joinRound(ctx context.Context) (joined bool, err error) {
	var answers []bootstrap.Answer
	var refused refusal
	for i := 0; i < len(d.seeds); i++ { // askToJoin appends to the seeds
		seed, sent := d.seeds[i], time.Now()
		node, joined, err := d.askToJoin(ctx, seed)
		answers = append(answers, d.answer(seed, node))
		taken := errors.Is(err, kerr.DuplicateBrokerRegistration)
		switch {
		case d.clusterID != "" && !joined && d.isForeign(node, err):
			d.passOver(ctx, seed, err)
		case isPermanent(err), taken && node.ID == d.id:
			return false, fmt.Errorf("join %s: %w", seed, err)
		case taken: // the previous holder of the id may have stopped only just now
			refused = refusal{err: fmt.Errorf("join %s: %w", seed, err), sent: sent, controller: node.ID}
			d.self.refusals.note(refused)
		case err != nil:
			d.logFailure(seed, err)
		case joined:
			d.self.refusals.note(refusal{})
			return true, nil
		}
	}
	if refused.err == nil {
		d.self.refusals.note(refusal{})
	}
	if d.o.BootstrapExpect > 0 && !d.mustJoin && d.clusterID == "" && d.existing == "" { // brokers must join
		return d.bootstrap(ctx, answers)
	}
	return false, d.self.refusals.outlasting(replacementTimeout(d.o.SessionTimeout))
}

// answer describes what was found at a seed. node is zero if nothing was.
func (d *Discovery) answer(seed string, node peer.Identity) bootstrap.Answer {
	return bootstrap.Answer{
		Reached: !node.Directory.IsZero(), Own: d.self.advertises(seed), ClusterID: node.ClusterID, Node: node.Node,
	}
}

// isForeign reports whether err shows a seed to be no node of this formatted node's cluster, without being
// a reason to stop. A cluster that was recovered from the node's is one, and so is a mistyped secret.
func (d *Discovery) isForeign(seed peer.Identity, err error) bool {
	if order, recovered := protocol.CompareClusters(seed.ClusterID, d.clusterID); recovered && order > 0 {
		return false
	}
	return errors.Is(err, peer.ErrOtherCluster) && !d.self.meetings.superseded.Load() ||
		errors.Is(err, peer.ErrWrongSecret) && !d.o.SecretChanged
}

// passOver reports a foreign seed. If the node knows it as the address of a controller, it makes a claim.
func (d *Discovery) passOver(ctx context.Context, seed string, cause error) {
	if !d.self.has(protocol.RoleController) && slices.Contains(d.o.Seeds.controllers, seed) {
		_, _ = d.self.claim(ctx, d.clusterID, protocol.NoBroker, seed, true) // the next round repeats it
	}
	if d.isNewFailure(seed, cause) {
		d.o.Logger.Error("passing over a seed that has another cluster id or secret. If it has started on an empty "+
			"data directory, it runs a second cluster: stop it, empty the directory, and start it with --join and "+
			"this cluster's secret. Otherwise check this node's --join and secret", "address", seed, "error", cause)
	}
}

func isPermanent(err error) bool {
	return errors.Is(err, peer.ErrWrongSecret) || errors.Is(err, peer.ErrVersion) ||
		errors.Is(err, peer.ErrOtherCluster) || errors.Is(err, peer.ErrOldRelease) ||
		errors.Is(err, kerr.UnsupportedVersion)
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
	if err := c.CheckRelease(); err != nil {
		return node, false, err
	}
	version, supported := c.Version(peer.KeyJoin)
	if node.ClusterID == "" || !supported || node.Directory == d.self.directory {
		return node, false, nil
	}
	if d.clusterID != "" && d.clusterID != node.ClusterID {
		return node, false, fmt.Errorf("log directory %s belongs to cluster %s, not to %s: %w",
			d.o.Dir, d.clusterID, node.ClusterID, peer.ErrOtherCluster)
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
	return answer, answer.Err
}

// bootstrap creates the cluster if the answers of the seeds make this node the one to do so.
func (d *Discovery) bootstrap(ctx context.Context, answers []bootstrap.Answer) (bool, error) {
	self := d.self.Identity().Node
	var founders []protocol.Node
	if founders, d.obstacle = bootstrap.Founders(self, d.o.BootstrapExpect, answers); d.obstacle != nil {
		return false, nil
	}
	if len(founders) == 1 { // a list of itself protects the node no better than none
		if err := d.checkUnexpected(ctx); err != nil {
			return false, err
		}
	} else if !d.mayBootstrap(ctx) {
		return false, nil
	}
	cluster := cmp.Or(d.o.NewClusterID, protocol.NewID().String())
	d.announce(cluster)
	for i, seed := range d.seeds {
		node, _ := d.identify(ctx, seed) // a seed that fails is not confirmed
		answers[i] = d.answer(seed, node)
	}
	if !bootstrap.Confirmed(self, founders, answers) {
		d.self.announced.Store(nil)
		return false, nil
	}
	d.clusterID, d.bootstrapped = cluster, time.Now()
	for _, n := range founders {
		d.joining.add(n.Directory, protocol.NoBroker, n.Roles)
	}
	d.o.Logger.Info("bootstrapping a new cluster", "cluster", cluster, "nodes", len(founders))
	return true, nil
}

// mayBootstrap reports whether no existing cluster claims this founder's address. It first gives running
// nodes that the list does not name the time to call.
func (d *Discovery) mayBootstrap(ctx context.Context) bool {
	if bootstrap.IsThrowaway(ctx) {
		return true
	}
	return retry.Sleep(ctx, bootstrap.FounderListenTime-time.Since(d.began)) && d.self.currentClaim() == nil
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

// checkCluster refuses a changed secret that the seeds do not share, and a single node whose seeds belong
// to another cluster. A node whose cluster has other nodes starts whatever answers at a seed.
func (d *Discovery) checkCluster(ctx context.Context) error {
	for _, address := range d.seeds {
		node, err := d.identify(ctx, address)
		foreign := d.isForeign(node, err)
		if foreign && d.o.HasPeers != nil {
			hasPeers, readErr := d.o.HasPeers()
			if readErr != nil {
				return readErr
			}
			if bootstrap.StartsBesideOtherCluster(hasPeers) {
				d.passOver(ctx, address, err)
				continue
			}
		}
		switch {
		case errors.Is(err, peer.ErrOtherCluster):
			return fmt.Errorf("log directory %s belongs to cluster %s, but %s is a node of another cluster: "+
				"check --join and --data; nothing was changed", d.o.Dir, d.clusterID, address)
		case errors.Is(err, peer.ErrWrongSecret), errors.Is(err, peer.ErrOldRelease):
			return fmt.Errorf("%s: %w", address, err)
		case err == nil && node.Directory != d.self.directory:
			d.book.learn(node.ID, address)
			return nil
		}
	}
	return nil
}
