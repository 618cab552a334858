package raftlog

import (
	"errors"
	"fmt"
	"iter"
	"path"

	pb "go.etcd.io/raft/v3/raftpb"

	"ottla/log/vfs"
)

// The functions of this file work on the directory (Options.Dir) of a stopped node, for `ottla cluster
// recover`. They do not touch the log.

// StoredClusterID returns the cluster id in the state file, or fs.ErrNotExist. It writes nothing.
func StoredClusterID(fsys vfs.FS, dir string) (string, error) {
	b, err := vfs.ReadFile(fsys, path.Join(dir, stateName), stateSize)
	if err != nil {
		return "", err
	}
	if len(b) != stateSize {
		return "", fmt.Errorf("%w: %s has %d bytes, expected %d", ErrDamaged, stateName, len(b), stateSize)
	}
	id, err := parseIdentity(b[:statePage])
	if err != nil {
		return "", fmt.Errorf("read %s: %w", stateName, err)
	}
	return id.clusterID, nil
}

// Rebrand atomically moves the state file to another cluster and to a term that must be above the
// stored one. The raft id and the commit index stay.
func Rebrand(fsys vfs.FS, dir, clusterID string, term uint64) error {
	state, id, hard, err := openState(fsys, dir)
	if err != nil {
		return err
	}
	if err := errors.Join(state.close(), (&Storage{fs: fsys, dir: dir}).removeTemporary()); err != nil {
		return err
	}
	return createState(fsys, dir, identity{id.raftID, clusterID}, hardState{term: term, commit: hard.commit})
}

// Plant atomically adds a snapshot beyond the end of the log, in a term no higher than the stored one.
// The next Open empties the log and continues from the snapshot, as after an interrupted installation.
func Plant(fsys vfs.FS, dir string, m *pb.SnapshotMetadata, chunks iter.Seq[[]byte]) error {
	s := &Storage{fs: fsys, dir: dir}
	if err := s.removeTemporary(); err != nil {
		return err
	}
	_, err := s.WriteSnapshot(m, chunks)
	return err
}

// Erase removes the snapshots and then the state file. The caller must have deleted the log.
func Erase(fsys vfs.FS, dir string) error {
	names, err := (&Storage{fs: fsys, dir: dir}).snapshotNames()
	if err != nil {
		return err
	}
	for _, name := range append(names, stateName) {
		if err := fsys.Remove(path.Join(dir, name)); err != nil {
			return err
		}
		if err := fsys.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
