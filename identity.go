package ottla

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"ottla/controller"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
)

// identify learns from the folders who this node is, before anything in them is touched. In empty ones it is a new node of a cluster that is still to be found.
func (n *Node) identify(context.Context) error {
	var bound []string // folders with a meta.properties
	n.id, n.clusterID = firstNodeID, ""
	if n.nodeID != nil {
		n.id = *n.nodeID
	}
	n.directory = protocol.NewID()
	for i, dir := range n.dirs {
		if err := vfs.CheckWritable(n.FS, dir); err != nil && (i == 0 || !vfs.DiskFailed(err)) {
			return fmt.Errorf("log directory %s: %w", dir, err)
		}
		meta, err := checkpoint.ReadMeta(n.FS, dir)
		if errors.Is(err, fs.ErrNotExist) || i > 0 && vfs.DiskFailed(err) { // the store says so of a disk that cannot be read
			continue
		}
		if err != nil {
			return fmt.Errorf("log directory %s: %w", dir, err)
		}
		if n.nodeID != nil && *n.nodeID != meta.NodeID {
			return fmt.Errorf("log directory %s is node %d's, and this is to be node %d: nothing was touched", dir, meta.NodeID, *n.nodeID)
		}
		n.id, n.clusterID = meta.NodeID, meta.ClusterID
		if i == 0 && !meta.DirectoryID.IsZero() {
			n.directory = meta.DirectoryID
		}
		bound = append(bound, dir)
	}
	told, err := checkpoint.ReadJoining(n.FS, n.dirs[0])
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	n.known = n.clusterID != ""
	n.mustJoin = err == nil || !n.has(protocol.RoleController)
	for _, a := range slices.Concat(n.Join, told) {
		if !slices.Contains(n.joining, a) {
			n.joining = append(n.joining, a)
		}
	}
	return errors.Join(n.checkQuorumFolder(bound), n.checkRoles(), n.loadSecret())
}

// checkQuorumFolder refuses folders among which the quorum's is not where it was founded. Going on would found a second quorum beside it, which knows of no topic
// and would have all of them removed.
func (n *Node) checkQuorumFolder(bound []string) error {
	for i, dir := range n.dirs {
		founded, err := controller.Founded(n.FS, path.Join(dir, quorumFolder))
		switch {
		case i > 0 && vfs.DiskFailed(err):
		case err != nil:
			return fmt.Errorf("log directory %s: %w", dir, err)
		case founded && i > 0:
			return fmt.Errorf("log directory %s holds the metadata quorum: name it first in log.dirs; nothing was touched", dir)
		case founded && !slices.Contains(bound, dir):
			return fmt.Errorf("log directory %s holds a metadata quorum, but no %s: put the file back; nothing was touched", dir, checkpoint.MetaName)
		case i == 0:
			n.founding = !founded
		}
	}
	return nil
}

// checkRoles refuses a broker alone that has been a member of the quorum, which would miss it, or that knows of no controller.
func (n *Node) checkRoles() error {
	switch {
	case n.has(protocol.RoleController):
		return nil
	case !n.founding:
		return fmt.Errorf("log directory %s is of a member of the metadata quorum, and process.roles is broker alone: the quorum would wait for its vote. Start it with both roles, "+
			"or unregister node %d and start it with an empty folder; nothing was touched", n.dirs[0], n.id)
	case len(n.joining) == 0:
		return errors.New("process.roles is broker alone: say where its controllers are, by --join or controller.quorum.bootstrap.servers")
	}
	return nil
}

// checkFounding refuses to found a cluster among partitions that it would not know, and to leave those of a broker to a controller alone, which serves none. A broker alone has partitions and
// no quorum: it may become a controller as well, as it joins the quorum that it has followed.
func (n *Node) checkFounding() error {
	if !n.has(protocol.RoleBroker) {
		return n.checkPartitions("and process.roles is controller alone, which serves none: start it with both roles, or move them away first")
	}
	if !n.founding || n.mustJoin && n.known {
		return nil
	}
	return n.checkPartitions(fmt.Sprintf("but %s holds no metadata quorum of ours: it was lost, or another broker wrote them", n.dirs[0]))
}

// checkPartitions refuses folders with partitions.
func (n *Node) checkPartitions(why string) error {
	for _, f := range n.store.Folders() {
		if f.Topic != protocol.MetadataTopic {
			return fmt.Errorf("log directory %s holds partitions (%s-%d), %s", f.Directory, f.Topic, f.Partition, why)
		}
	}
	return nil
}
