package importer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"ottla/controller/kraft"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

const lostAndFound = "lost+found"

// notPartitions are the directories within a log directory that hold no records of topics.
var notPartitions = []string{kraft.Folder, lostAndFound, "remote-log-index-cache"}

// offsetTables are the checkpoint files of a log directory that hold one offset per partition.
var offsetTables = []string{
	checkpoint.RecoveryPoints, checkpoint.LogStarts, checkpoint.Cleaned, checkpoint.HighWatermarks,
}

type offsetTable = map[protocol.TopicPartition]protocol.Offset

// logDir is one of Kafka's directories.
type logDir struct {
	path    string
	info    fs.FileInfo
	subdirs []string               // sorted; without notPartitions
	tables  map[string]offsetTable // by file name
	crashed bool
}

// readSource reads what Kafka's directories say about themselves, and the metadata log.
func (j *job) readSource(context.Context) error {
	if len(j.From) == 0 {
		return errors.New("no Kafka log directory to import is given")
	}
	for _, path := range j.From {
		if err := j.readLogDir(path); err != nil {
			return err
		}
	}
	if j.state == nil {
		return fmt.Errorf("no directory contains %s: also name the directory of metadata.log.dir", kraft.Folder)
	}
	if j.Link && j.crashed && (j.Unclean || j.Force) {
		return errors.New("cannot hard-link segments after an unclean shutdown of Kafka, " +
			"because recovery may truncate them: leave out --link")
	}
	j.report.ClusterID, j.report.NodeID, j.report.NotImported = j.meta.ClusterID, j.meta.NodeID, j.state.Skipped
	return nil
}

func (j *job) readLogDir(path string) error {
	meta, err := checkpoint.ReadMeta(j.fs, path)
	if err != nil {
		return fmt.Errorf("%s is not a log directory of Apache Kafka in KRaft mode: %w", path, err)
	}
	if len(j.dirs) > 0 && (meta.ClusterID != j.meta.ClusterID || meta.NodeID != j.meta.NodeID) {
		return fmt.Errorf("%s belongs to cluster %s, node %d, but %s to cluster %s, node %d: "+
			"import the log directories of one node only",
			path, meta.ClusterID, meta.NodeID, j.dirs[0].path, j.meta.ClusterID, j.meta.NodeID)
	}
	d := &logDir{path: path, tables: map[string]offsetTable{}}
	if d.info, err = os.Stat(path); err != nil {
		return err
	}
	if slices.ContainsFunc(j.dirs, func(other *logDir) bool { return os.SameFile(other.info, d.info) }) {
		return nil // metadata.log.dir is often one of log.dirs
	}
	j.meta, j.dirs = meta, append(j.dirs, d)
	if err := checkUnlocked(path); err != nil {
		return err
	}
	if d.subdirs, err = listSubdirs(path); err != nil {
		return err
	}
	if err := j.checkShutdown(d); err != nil {
		return err
	}
	for _, name := range offsetTables {
		if d.tables[name], err = checkpoint.ReadOffsets(j.fs, path, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return j.readMetadata(path)
}

// checkUnlocked refuses a directory that a running broker holds: a copy of files that change is
// not even what a crash leaves. It only asks about the lock, and neither takes nor creates it.
func checkUnlocked(dir string) error {
	f, err := os.Open(filepath.Join(dir, ".lock"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close() // read only
	lock := syscall.Flock_t{Type: syscall.F_WRLCK}
	if err := syscall.FcntlFlock(f.Fd(), syscall.F_GETLK, &lock); err != nil {
		return fmt.Errorf("checking whether a broker runs on %s: %w", dir, err)
	}
	if lock.Type != syscall.F_UNLCK {
		return fmt.Errorf("%s is locked: a broker is running on it; stop the broker first", dir)
	}
	return nil
}

func listSubdirs(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if (e.IsDir() || e.Type() == fs.ModeSymlink) && !slices.Contains(notPartitions, e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// checkShutdown looks for the marker of a clean shutdown. Kafka writes none into a separate
// metadata.log.dir, and a directory without partitions has nothing to recover.
func (j *job) checkShutdown(d *logDir) error {
	_, err := checkpoint.ReadCleanShutdown(j.fs, d.path)
	switch {
	case err == nil, errors.Is(err, checkpoint.ErrMalformed):
		return nil
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case len(d.subdirs) == 0:
		return nil
	}
	d.crashed, j.crashed = true, true
	const text = "%s was not shut down cleanly: records that Kafka had not flushed may be missing"
	if j.Unclean {
		j.report.Missing = append(j.report.Missing, fmt.Sprintf(text, d.path))
	} else {
		j.lose(text+"; start Kafka and stop it cleanly", d.path)
	}
	return nil
}

func (j *job) readMetadata(dir string) error {
	state, err := kraft.Read(readOnlyFS{}, filepath.Join(dir, kraft.Folder))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case j.state != nil:
		return fmt.Errorf("%s contains a second metadata log: import only the current metadata.log.dir", dir)
	}
	j.state = state
	return nil
}
