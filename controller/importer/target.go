package importer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ottla/log"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// Only the owner may read what clients wrote. A linked segment keeps the mode of Kafka's file, because
// both are one inode, so it is the directory that protects it.
const (
	fileMode   = 0o600
	dirMode    = 0o700
	parentMode = 0o755
)

// stagingDir holds the quorum's state until the import is complete. Creating it claims the data
// directory, and renaming it is the last step: a node refuses partitions without a quorum.
const stagingDir = "import.incomplete"

// checkTarget refuses a data directory that holds anything, or that lies within one of Kafka's.
func (j *job) checkTarget(context.Context) error {
	if j.Data == "" {
		return errors.New("no data directory is given: set --data")
	}
	existing, _, err := splitExisting(j.Data)
	if err != nil {
		return err
	}
	if existing, err = filepath.EvalSymlinks(existing); err != nil {
		return err
	}
	for dir, below := existing, ""; dir != below; dir, below = filepath.Dir(dir), dir {
		info, err := os.Stat(dir)
		if err != nil {
			return err
		}
		for _, d := range j.dirs {
			if os.SameFile(info, d.info) {
				return fmt.Errorf("%s is within Kafka's directory %s: choose another --data", j.Data, d.path)
			}
		}
	}
	return j.checkEmpty("")
}

// checkEmpty refuses a data directory that holds anything but lost+found and the given name.
func (j *job) checkEmpty(except string) error {
	entries, err := os.ReadDir(j.Data)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		if e.Name() == lostAndFound || e.Name() == except {
			continue
		}
		if _, err := os.Stat(filepath.Join(j.Data, stagingDir)); err == nil && except == "" {
			return fmt.Errorf("%s is not empty: another import is writing to it, or was killed; empty it", j.Data)
		}
		return fmt.Errorf("%s is not empty: it contains %s; choose an empty or new directory for --data",
			j.Data, e.Name())
	}
	return nil
}

// splitExisting returns the nearest directory at or above path that exists, and the directories below
// it that do not, the deepest first. All are absolute.
func splitExisting(path string) (existing string, absent []string, err error) {
	if path, err = filepath.Abs(path); err != nil {
		return "", nil, err
	}
	for {
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			return path, absent, err
		}
		absent, path = append(absent, path), filepath.Dir(path)
	}
}

// write makes the data directory. If that fails, it removes what it has made.
func (j *job) write(ctx context.Context) (err error) {
	_, absent, err := splitExisting(j.Data)
	if err != nil {
		return err
	}
	if err := j.claim(); err != nil {
		return errors.Join(err, removeAll(absent, os.Remove))
	}
	err = runSteps(ctx, j.copyReplicas, j.writeCheckpoints, j.writeConfigFile, j.seedQuorum, j.commit)
	if err != nil {
		return errors.Join(err, j.clear(), removeAll(absent, os.Remove))
	}
	return nil
}

// claim creates the data directory and makes sure that no other import writes to it.
func (j *job) claim() error {
	if err := os.MkdirAll(filepath.Dir(filepath.Clean(j.Data)), parentMode); err != nil {
		return err
	}
	if err := os.MkdirAll(j.Data, dirMode); err != nil {
		return err
	}
	staging := filepath.Join(j.Data, stagingDir)
	if err := os.Mkdir(staging, dirMode); err != nil {
		return err
	}
	if err := j.checkEmpty(stagingDir); err != nil { // the scan may have taken long
		return errors.Join(err, os.Remove(staging))
	}
	return nil
}

func (j *job) commit(context.Context) error {
	if err := j.fs.Rename(filepath.Join(j.Data, stagingDir), filepath.Join(j.Data, j.quorumDir)); err != nil {
		return err
	}
	return j.fs.SyncDir(j.Data)
}

// clear removes what the import has written. Anything else has come since the data directory was claimed, and stays.
func (j *job) clear() error {
	written := map[string]bool{stagingDir: true, j.quorumDir: true, configFileName: j.createdConfigFile}
	for _, r := range j.replicas {
		written[r.tp.String()] = true
	}
	entries, err := os.ReadDir(j.Data)
	var paths []string
	for _, e := range entries {
		isOwn, readErr := log.IsStoreEntry(j.fs, j.Data, e)
		err = errors.Join(err, readErr)
		if isOwn || written[e.Name()] {
			paths = append(paths, filepath.Join(j.Data, e.Name()))
		}
	}
	return errors.Join(err, removeAll(paths, os.RemoveAll))
}

func removeAll(paths []string, remove func(string) error) error {
	for _, path := range paths {
		if err := remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cleaning up after the failed import: %w", err)
		}
	}
	return nil
}

// writeCheckpoints writes the offset tables, and binds the directory to the cluster and the node.
func (j *job) writeCheckpoints(context.Context) error {
	for _, name := range offsetTables {
		table := offsetTable{}
		for _, r := range j.replicas {
			if offset, ok := j.checkpointOf(r, name); ok {
				table[r.tp] = offset
			}
		}
		if err := checkpoint.WriteOffsets(j.fs, j.Data, name, table); err != nil {
			return err
		}
	}
	meta := checkpoint.Meta{ClusterID: j.meta.ClusterID, NodeID: j.meta.NodeID, DirectoryID: protocol.NewID()}
	if err := checkpoint.WriteMeta(j.fs, j.Data, meta); err != nil || j.crashed {
		return err
	}
	return checkpoint.WriteCleanShutdown(j.fs, j.Data, -1)
}

// checkpointOf is a replica's entry in an offset table of the new directory. It is Kafka's, moved into
// the range of offsets that is imported: a node takes any other for a sign of corruption.
func (j *job) checkpointOf(r *replica, table string) (protocol.Offset, bool) {
	if r.dir == nil {
		return 0, false
	}
	offset, ok := r.dir.tables[table][r.tp]
	start := r.log.start
	if j.tiered(r.topic) {
		start = max(start, r.log.base)
	}
	if table == checkpoint.LogStarts {
		ok = ok || start > 0
	}
	if len(r.log.corrupt) == 0 {
		offset = min(offset, r.log.end)
	}
	return max(offset, start), ok
}
