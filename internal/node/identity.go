package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"ottla/controller"
	"ottla/controller/membership"
	"ottla/internal/base/bootstrap"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// identity is who the node is according to its log directories and, after discovery, its cluster.
type identity struct {
	id                             protocol.BrokerID
	clusterID                      string
	directory                      protocol.DirectoryID // of the first log directory
	formatted                      bool                 // a log directory had a meta.properties at the start
	formattedDirs                  []string             // those that had one
	hasQuorum                      bool                 // the first log directory had the quorum's state at the start
	preformatted                   bool                 // the first log directory had a meta.properties, and no node had opened it
	precaution                     bootstrap.Precaution // of a node that is empty and has no seeds
	generatedSecret, secretChanged bool                 // see membership.DiscoveryOptions
	seeds                          membership.Seeds
}

// identify reads the node's identity from its log directories, and changes nothing in them.
func (n *Node) identify(ctx context.Context) error {
	formatted, err := n.readMeta()
	if err != nil {
		return err
	}
	if n.seeds, err = membership.ReadSeeds(n.FS, n.dirs[0], n.Join); err != nil {
		return err
	}
	if err := errors.Join(n.checkQuorumDir(formatted), n.checkRoles()); err != nil {
		return err
	}
	if err := errors.Join(n.checkFirstDirectory(formatted), n.checkPreformatted()); err != nil {
		return err
	}
	if len(n.seeds.Addresses) == 0 {
		if err := n.checkUnknownPeers(!n.formatted); err != nil {
			return err
		}
	}
	if (!n.formatted || n.preformatted) && len(n.seeds.Addresses) == 0 && !bootstrap.IsThrowaway(ctx) {
		n.precaution = bootstrap.Precautions(!strings.HasSuffix(n.Listen, ":0"), !n.formatted && n.admitsOtherNodes())
	}
	return n.loadSecret()
}

// checkPreformatted refuses a controller that lists other nodes, and whose directory has a meta.properties
// but has never been opened. It would bootstrap a quorum of its own under their cluster id. A node that has
// crashed while it bootstrapped a cluster has a lock file, and lacks the file that kafka-storage adds.
func (n *Node) checkPreformatted() error {
	if !n.formatted || n.hasQuorum || n.seeds.Stored || !n.has(protocol.RoleController) {
		return nil
	}
	_, lockErr := n.FS.Stat(path.Join(n.dirs[0], ".lock"))
	if lockErr != nil && !errors.Is(lockErr, fs.ErrNotExist) {
		return lockErr
	}
	if _, err := n.FS.Stat(path.Join(n.dirs[0], "bootstrap.checkpoint")); lockErr == nil && err != nil {
		return nil
	}
	n.preformatted = true
	if len(n.seeds.Addresses) == 0 || n.BootstrapExpect == 1 {
		return nil
	}
	return fmt.Errorf("log directory %s has a %s but no metadata quorum, so this node would bootstrap a second "+
		"cluster: kafka-storage has formatted it, or its other files were lost. ottla formats its directories "+
		"itself: start with an empty one (use ottla import for Apache Kafka's data); nothing was changed",
		n.dirs[0], checkpoint.MetaName)
}

// newClusterID is the id of a cluster that this node bootstraps, or empty for a random one.
func (n *Node) newClusterID() string {
	if n.preformatted {
		return n.clusterID
	}
	return n.static().String(clusterIDKey)
}

// admitsOtherNodes reports whether an empty node would admit the nodes of an existing cluster:
// it was given their secret, or is the dedicated controller of Kafka's settings, which have none.
func (n *Node) admitsOtherNodes() bool {
	hasSecret := n.Secret != "" || n.static().String("ottla.cluster.secret") != ""
	return hasSecret || n.kafkaQuorum && !n.has(protocol.RoleBroker)
}

// checkFirstDirectory makes a node rejoin its cluster if only the first of its log directories is
// empty. That one held its raft state, without which it would bootstrap a second quorum.
func (n *Node) checkFirstDirectory(formatted []string) error {
	if len(formatted) == 0 || formatted[0] == n.dirs[0] {
		return nil
	}
	if len(n.seeds.Addresses) == 0 {
		return fmt.Errorf("log directory %s is empty and holds no metadata quorum, but %s belongs to node %d of "+
			"cluster %s: mount the right disk or, if it is lost, start with --join and the address of a running "+
			"node; nothing was changed", n.dirs[0], formatted[0], n.id, n.clusterID)
	}
	n.seeds.Stored = true
	return nil
}

// readMeta reads each meta.properties, and returns the directories that have one.
func (n *Node) readMeta() (formatted []string, err error) {
	n.id, n.directory = firstNodeID, protocol.NewID()
	if n.nodeID != nil {
		n.id = *n.nodeID
	}
	for i, dir := range n.dirs {
		if err := vfs.CheckWritable(n.FS, dir); err != nil && (i == 0 || !vfs.DiskFailed(err)) {
			return nil, fmt.Errorf("log directory %s: %w", dir, err)
		}
		meta, err := checkpoint.ReadMeta(n.FS, dir)
		if errors.Is(err, fs.ErrNotExist) || i > 0 && vfs.DiskFailed(err) { // the store reports a failed disk
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("log directory %s: %w", dir, err)
		}
		if n.nodeID != nil && *n.nodeID != meta.NodeID {
			return nil, fmt.Errorf("log directory %s belongs to node %d, but the configured node id is %d: "+
				"check node.id and the directory; nothing was changed", dir, meta.NodeID, *n.nodeID)
		}
		n.id, n.clusterID = meta.NodeID, meta.ClusterID
		if i == 0 && !meta.DirectoryID.IsZero() {
			n.directory = meta.DirectoryID
		}
		formatted = append(formatted, dir)
	}
	n.formatted, n.formattedDirs = n.clusterID != "", formatted
	return formatted, nil
}

func (n *Node) loadSecret() (err error) {
	n.generatedSecret = n.Secret == ""
	if err := n.chooseSecret(); err != nil {
		return err
	}
	stored, err := checkpoint.ReadSecret(n.FS, n.dirs[0]) // one that cannot be read is replaced
	n.secretChanged = !n.generatedSecret && (err != nil || strings.TrimSpace(stored) != strings.TrimSpace(n.Secret))
	if n.secretChanged && stored != "" {
		n.Logger.Warn("the secret from OTTLA_SECRET, --secret-file or ottla.cluster.secret overrides a different one "+
			"in the data directory: nodes that have only that one cannot connect",
			"file", path.Join(n.dirs[0], checkpoint.SecretName))
	}
	secret, err := peer.ParseSecret(n.Secret)
	if err != nil && n.Secret != "" { // chooseSecret may have chosen none
		return err
	}
	n.self = membership.NewSelf(n.roles, n.directory, secret, n.DialFunc)
	return nil
}

// checkQuorumDir refuses to start unless the quorum's state is in the first directory, with its
// meta.properties. The node would otherwise bootstrap a second quorum, which knows no topics and
// would have all partitions deleted.
func (n *Node) checkQuorumDir(formatted []string) error {
	for i, dir := range n.dirs {
		found, err := controller.Founded(n.FS, path.Join(dir, QuorumDir))
		switch {
		case i > 0 && vfs.DiskFailed(err):
		case err != nil:
			return fmt.Errorf("log directory %s: %w", dir, err)
		case found && i > 0:
			return fmt.Errorf("log directory %s holds the metadata quorum: name it first in log.dirs; "+
				"nothing was changed", dir)
		case found && !slices.Contains(formatted, dir):
			return fmt.Errorf("log directory %s holds a metadata quorum, but no %s: restore that file; "+
				"nothing was changed", dir, checkpoint.MetaName)
		case i == 0:
			n.hasQuorum = found
		}
	}
	return nil
}

// checkRoles refuses a broker-only node that was a quorum member or knows of no controller.
func (n *Node) checkRoles() error {
	switch {
	case n.has(protocol.RoleController):
		return nil
	case n.hasQuorum:
		return fmt.Errorf("log directory %s belongs to a member of the metadata quorum, but process.roles is broker: "+
			"the quorum would wait for its vote. Start it with both roles, or unregister node %d and start it with "+
			"an empty directory; nothing was changed", n.dirs[0], n.id)
	case len(n.seeds.Addresses) == 0:
		return errors.New("process.roles is broker, but no controller address is set: " +
			"set --join or controller.quorum.bootstrap.servers")
	}
	return nil
}

// checkPartitions refuses partitions that a controller-only node would not serve, or that a newly
// bootstrapped cluster would not know. A former broker-only node has partitions and no quorum state,
// and may gain the controller role: it joins the quorum that it has been following.
func (n *Node) checkPartitions() error {
	hasCluster := n.hasQuorum || n.formatted && n.discovery.MustJoin()
	for _, f := range n.store.PartitionDirs() {
		var problem string
		switch {
		case f.Topic == protocol.MetadataTopic || (f.Unproven && hasCluster):
			continue
		case !n.has(protocol.RoleBroker):
			problem = "process.roles is controller, which serves none: start it with both roles, " +
				"or reassign the partitions first"
		case !hasCluster:
			problem = n.dirs[0] + " holds no metadata quorum: the quorum's files were lost, " +
				"or another broker wrote the partitions (use ottla import for Apache Kafka's)"
		case !slices.Contains(n.formattedDirs, f.Directory):
			problem = "no " + checkpoint.MetaName + ", so they may be another cluster's: restore that file, " +
				"or use an empty directory"
		default:
			continue
		}
		return fmt.Errorf("log directory %s holds partitions (%s-%d), but %s",
			f.Directory, f.Topic, f.Partition, problem)
	}
	return nil
}
