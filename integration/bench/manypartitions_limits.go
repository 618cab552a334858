package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// replicaFiles are the files of a replica with a few records. The segment comes first.
var replicaFiles = []string{"00000000000000000000.log", "leader-epoch-checkpoint", "partition.metadata"}

// limits does only the file operations of run's events, on all cores and with one sync for each event.
func (m manyPartitions) limits(_ context.Context, b broker, _ string) (did work, err error) {
	dir, err := os.MkdirTemp(filepath.Dir(b.dir), "replicas")
	if err != nil {
		return work{}, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	partitions := max(int(float64(m.topics)**scale), 1) * int(m.partitions)
	for _, event := range []struct {
		name     string
		replicas int
		do       func(replicaDir string) error
	}{
		{"create each replica's directory and files, s", clusterSize * partitions, createReplica},
		{"append to each replica's segment, s", clusterSize * partitions, appendToReplica},
		{"read one node's replicas and append to them, s", partitions, reloadReplica},
	} {
		began := time.Now()
		var workers errgroup.Group
		for first := range runtime.NumCPU() {
			workers.Go(func() (err error) {
				for i := first; i < event.replicas && err == nil; i += runtime.NumCPU() {
					err = event.do(filepath.Join(dir, strconv.Itoa(i)))
				}
				return err
			})
		}
		if err := workers.Wait(); err != nil {
			return work{}, err
		}
		unix.Sync()
		did.figures = append(did.figures, figure{event.name, time.Since(began).Seconds()})
	}
	return did, nil
}

func createReplica(dir string) error {
	err := os.Mkdir(dir, 0o755)
	for _, name := range replicaFiles {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), make([]byte, idBytes), 0o644))
	}
	return err
}

func appendToReplica(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, replicaFiles[0]), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, idBytes))
	return errors.Join(err, f.Close())
}

// reloadReplica leaves out partition.metadata, because the manifest has the topic ids.
func reloadReplica(dir string) error {
	_, err := os.ReadDir(dir)
	for _, name := range replicaFiles[:2] {
		_, readErr := os.ReadFile(filepath.Join(dir, name))
		err = errors.Join(err, readErr)
	}
	return errors.Join(err, appendToReplica(dir))
}
