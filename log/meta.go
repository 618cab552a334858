package log

import (
	"fmt"

	"ottla/log/checkpoint"
	"ottla/protocol"
)

// Format binds new directories to a cluster and a node, and gives them ids. The first directory gets the given id, if
// it has none. If a directory is bound to another cluster or node, Format changes nothing and returns errMismatch. It
// may be called at every start.
func (s *Store) Format(clusterID string, node protocol.BrokerID, first protocol.DirectoryID) error {
	for _, d := range s.dirs {
		if d.meta.ClusterID != "" && (d.meta.ClusterID != clusterID || d.meta.NodeID != node) {
			return fmt.Errorf("log directory %s belongs to cluster %s, node %d, not to cluster %s, node %d: %w", d.path,
				d.meta.ClusterID, d.meta.NodeID, clusterID, node, errMismatch)
		}
	}
	for i, d := range s.dirs {
		if d.meta.ClusterID != "" && !d.meta.DirectoryID.IsZero() || d.err() != nil {
			continue
		}
		meta := checkpoint.Meta{ClusterID: clusterID, NodeID: node, DirectoryID: first}
		if i > 0 {
			meta.DirectoryID = protocol.NewID()
		}
		if err := checkpoint.WriteMeta(d.fs, d.path, meta); err != nil {
			return fmt.Errorf("log directory %s: %w", d.path, err)
		}
		d.meta = meta
	}
	return nil
}

// Directories are the ids of the log directories that are online, in the order of log.dirs; zero before Format.
func (s *Store) Directories() []protocol.DirectoryID {
	var out []protocol.DirectoryID
	for _, d := range s.dirs {
		if d.err() == nil {
			out = append(out, d.meta.DirectoryID)
		}
	}
	return out
}

// OfflineDirectories are the ids of those that have failed since the store was opened.
func (s *Store) OfflineDirectories() []protocol.DirectoryID {
	var out []protocol.DirectoryID
	for _, d := range s.dirs {
		if d.err() != nil && !d.meta.DirectoryID.IsZero() {
			out = append(out, d.meta.DirectoryID)
		}
	}
	return out
}

// FullDirectories are the ids of those whose disk takes nothing more from clients.
func (s *Store) FullDirectories() []protocol.DirectoryID {
	var out []protocol.DirectoryID
	for _, d := range s.dirs {
		if d.space.refusal.Load() != nil && d.err() == nil {
			out = append(out, d.meta.DirectoryID)
		}
	}
	return out
}
