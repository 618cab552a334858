package log

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"ottla/log/checkpoint"
	"ottla/protocol"
)

// manifest lists the partitions whose directories are durable. A listed partition that is not on disk is a lost
// replica. One that is not listed never had a durable record, and the checkpoints do not count for it.
type manifest struct {
	dir    *directory
	lock   semaphore // held while the file is written
	file   *checkpoint.Manifest
	listed map[protocol.TopicPartition]protocol.TopicID // guarded by directory.mu
}

// open reads which partition directories should be there.
func (m *manifest) open() (err error) {
	m.file, err = checkpoint.OpenManifest(m.dir.fs, m.dir.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("log directory %s: %w", m.dir.path, err)
	}
	if m.file != nil {
		for _, f := range m.file.PartitionDirs() {
			m.listed[f.Partition] = f.ID
		}
	}
	return nil
}

// complete adds the partitions that identify has found, and creates the file if there is none. Such partitions come
// from Apache Kafka, or an operator has moved them here.
func (m *manifest) complete() (err error) {
	var found []checkpoint.PartitionDir
	m.dir.mu.Lock()
	for tp, id := range m.listed {
		found = append(found, checkpoint.PartitionDir{Partition: tp, ID: id})
	}
	m.dir.mu.Unlock()
	if m.file != nil {
		return m.file.Add(found...)
	}
	if err := m.dir.syncParents(); err != nil {
		return err
	}
	m.file, err = checkpoint.CreateManifest(m.dir.fs, m.dir.path, found)
	return err
}

// has reports whether the partition's directory was made durable in this log directory.
func (m *manifest) has(tp protocol.TopicPartition) bool {
	m.dir.mu.Lock()
	defer m.dir.mu.Unlock()
	_, ok := m.listed[tp]
	return ok
}

// addNew lists new partitions. The checkpoints count for them from then on, so it first removes the entries that
// deleted topics of the same names have left there.
func (m *manifest) addNew(added []*flush) error {
	if slices.ContainsFunc(added, m.dir.checkpoints.hasOldEntry) {
		if err := m.dir.checkpointNow(); err != nil {
			return err
		}
	}
	if err := m.dir.checkpoints.dropHighWatermarks(added); err != nil {
		return err
	}
	dirs := make([]checkpoint.PartitionDir, len(added))
	for i, w := range added {
		dirs[i] = checkpoint.PartitionDir{Partition: w.log.tp, ID: w.log.id}
	}
	if err := m.add(dirs); err != nil {
		return err
	}
	for _, f := range dirs {
		_ = m.dir.unmark(f.Partition) // one that stays is still true, and goes with the directory
	}
	return nil
}

// add lists partitions, durably.
func (m *manifest) add(dirs []checkpoint.PartitionDir) error {
	m.lock.acquire()
	defer m.lock.release()
	if err := m.file.Add(dirs...); err != nil {
		return err
	}
	m.dir.mu.Lock()
	defer m.dir.mu.Unlock()
	for _, f := range dirs {
		m.listed[f.Partition], m.dir.contents.partitions[f.Partition] = f.ID, f.ID
	}
	return nil
}

// remove takes partitions off the manifest, durably.
func (m *manifest) remove(partitions ...protocol.TopicPartition) error {
	m.lock.acquire()
	defer m.lock.release()
	if err := m.file.Remove(partitions...); err != nil {
		return err
	}
	m.forget(partitions)
	return nil
}

func (m *manifest) forget(partitions []protocol.TopicPartition) {
	m.dir.mu.Lock()
	defer m.dir.mu.Unlock()
	for _, tp := range partitions {
		delete(m.listed, tp)
		delete(m.dir.contents.sealed, tp)
	}
}
