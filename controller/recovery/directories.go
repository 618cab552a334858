package recovery

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"ottla/controller/raftlog"
	"ottla/internal/base/phrase"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Names within a log directory.
const (
	quorumDir   = "quorum"
	lockName    = ".lock"
	ballastName = "ottla.ballast"
)

// directory is one locked log directory.
type directory struct {
	path string
	meta checkpoint.Meta
	lock io.Closer
}

// node is the log directories of a stopped node. The first holds the quorum's state, if any does.
type node struct {
	fs   vfs.FS
	dirs []*directory
	// quorumOf is the cluster id in the quorum's state file; empty if the node has none.
	quorumOf string
}

func (n *node) id() protocol.BrokerID { return n.dirs[0].meta.NodeID }
func (n *node) clusterID() string     { return n.dirs[0].meta.ClusterID }
func (n *node) quorumPath() string    { return path.Join(n.dirs[0].path, quorumDir) }

// openNode locks the directories and reads whose they are. The caller must close the node.
func openNode(fsys vfs.FS, paths []string) (_ *node, err error) {
	if len(paths) == 0 {
		return nil, errors.New("no data directory given")
	}
	n := &node{fs: fsys}
	defer func() {
		if err != nil {
			err = errors.Join(err, n.close())
		}
	}()
	for i, name := range paths {
		d := &directory{path: name}
		if d.meta, err = checkpoint.ReadMeta(fsys, name); errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("%s is not the data directory of a node: it has no %s", name, checkpoint.MetaName)
		} else if err != nil {
			return nil, err
		}
		if d.lock, err = fsys.Lock(path.Join(name, lockName)); errors.Is(err, vfs.ErrLocked) {
			return nil, fmt.Errorf("%s is %w: a node is running on it; stop the node first", name, vfs.ErrLocked)
		} else if err != nil {
			return nil, err
		}
		n.dirs = append(n.dirs, d)
		if d.meta.NodeID != n.id() {
			return nil, fmt.Errorf("%s belongs to node %d, but %s to node %d", name, d.meta.NodeID, paths[0], n.id())
		}
		switch cluster, err := raftlog.StoredClusterID(fsys, path.Join(name, quorumDir)); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, fmt.Errorf("%s: %w", name, err)
		case i > 0:
			return nil, fmt.Errorf("%s holds the metadata quorum: name it first", name)
		default:
			n.quorumOf = cluster
		}
	}
	return n, nil
}

// close unlocks the directories. It may be called more than once.
func (n *node) close() error {
	var errs []error
	for _, d := range n.dirs {
		if d.lock != nil {
			errs, d.lock = append(errs, d.lock.Close()), nil
		}
	}
	return errors.Join(errs...)
}

// checkCluster refuses directories that belong neither to the recovered cluster nor to its parent.
func (n *node) checkCluster(recovered protocol.Lineage) error {
	for _, d := range n.dirs {
		if id := d.meta.ClusterID; id != recovered.String() && !recovered.Continues(id) {
			return fmt.Errorf("%s belongs to cluster %s, and cluster %s was not recovered from that one",
				d.path, id, recovered)
		}
	}
	return nil
}

// relabel moves the directories to the recovered cluster, the first one last.
func (n *node) relabel(recovered protocol.Lineage) error {
	for i := len(n.dirs) - 1; i >= 0; i-- {
		if d := n.dirs[i]; d.meta.ClusterID != recovered.String() {
			d.meta.ClusterID = recovered.String()
			if err := checkpoint.WriteMeta(n.fs, d.path, d.meta); err != nil {
				return err
			}
		}
	}
	return nil
}

// labelled reports whether all directories belong to the cluster.
func (n *node) labelled(cluster string) bool {
	return !slices.ContainsFunc(n.dirs, func(d *directory) bool { return d.meta.ClusterID != cluster })
}

// replicas says what the node's disks hold.
type replicas struct {
	online map[protocol.DirectoryID]bool
	// found gives the log directory of each partition that has files. A replica that was never written
	// has none.
	found map[replicaKey]protocol.DirectoryID
	// missing are the partitions whose files were durable once and are gone.
	missing map[replicaKey]bool
}

// replicaKey is a partition's number and its topic id. Its directory may not have followed a rename yet.
type replicaKey struct {
	partition string
	topic     protocol.TopicID
}

func keyOf(directory string, topic protocol.TopicID) replicaKey {
	return replicaKey{directory[strings.LastIndexByte(directory, '-')+1:], topic}
}

func (n *node) readReplicas() (*replicas, error) {
	r := &replicas{
		online: map[protocol.DirectoryID]bool{}, found: map[replicaKey]protocol.DirectoryID{},
		missing: map[replicaKey]bool{},
	}
	for _, d := range n.dirs {
		r.online[d.meta.DirectoryID] = true
		durable, _, err := checkpoint.ReadManifest(n.fs, d.path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		topics := map[string]protocol.TopicID{}
		for _, f := range durable {
			topics[f.Partition.String()] = f.ID
			r.missing[keyOf(f.Partition.String(), f.ID)] = true
		}
		entries, err := n.fs.ReadDir(d.path)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			topic, listed := topics[e.Name()]
			if topic.IsZero() && e.IsDir() && strings.Contains(e.Name(), "-") {
				delete(r.missing, keyOf(e.Name(), topic))
				topic, err = checkpoint.ReadPartition(n.fs, path.Join(d.path, e.Name()))
				if err != nil && (listed && !errors.Is(err, fs.ErrNotExist) || vfs.DiskFailed(err)) {
					return nil, err
				}
			}
			if !topic.IsZero() {
				r.found[keyOf(e.Name(), topic)] = d.meta.DirectoryID
			}
		}
	}
	for key := range r.found {
		delete(r.missing, key)
	}
	return r, nil
}

// CheckStart returns an error if a node must not start on its log directories: because a recovered
// cluster has replaced its own, or because a recovery was interrupted. clusterID is that of the directories.
func CheckStart(fsys vfs.FS, dirs []string, clusterID string) error {
	if err := checkNotSuperseded(fsys, dirs); err != nil {
		return err
	}
	// Opening the quorum reports a state file that cannot be read.
	stored, err := raftlog.StoredClusterID(fsys, path.Join(dirs[0], quorumDir))
	if _, related := protocol.CompareClusters(stored, clusterID); err == nil && related {
		return fmt.Errorf("`ottla cluster recover` was interrupted on %s: run the same command again", dirs[0])
	}
	return nil
}

func checkNotSuperseded(fsys vfs.FS, dirs []string) error {
	successor, err := checkpoint.ReadSuperseded(fsys, dirs[0])
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return SupersededError(dirs, successor)
}

// SupersededError tells the operator of a node that a recovered cluster has replaced the node's own.
func SupersededError(dirs []string, by checkpoint.Successor) error {
	return fmt.Errorf("this node belongs to the cluster from before a recovery and must not run: `ottla cluster "+
		"recover` has replaced it with cluster %s, which runs at %s. To join that cluster with this node's "+
		"partitions, run `ottla cluster recover --data %s --join %[2]s --cluster-id %[1]s`; or empty the data "+
		"directory and start the node with --join %[2]s. If that cluster is a rehearsal or a mistake, stop it and "+
		"delete %[4]s", by.ClusterID, by.Address, phrase.ShellQuote(strings.Join(dirs, ",")),
		path.Join(dirs[0], checkpoint.SupersededName))
}
