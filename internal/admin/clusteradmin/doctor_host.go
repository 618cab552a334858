package clusteradmin

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"ottla/internal/base/limits"
	"ottla/internal/meta/report"
	"ottla/log"
	"ottla/log/vfs"
)

// Host is a machine on which a node runs or is to run.
type Host struct {
	FS        vfs.FS
	Data      string // the data directory, as an absolute path; it need not exist
	OpenFiles uint64 // the limit that a node would get
}

// DiagnoseHost checks whether a node would run well on the host. It leaves nothing behind, and does
// not disturb a node that uses the directory. It fails only if ctx ends.
func DiagnoseHost(ctx context.Context, h Host) ([]Diagnosis, error) {
	split := limits.SplitDescriptors(h.OpenFiles)
	descriptors := thisHost.diagnoseDescriptors(report.Descriptors{Limit: split.Limit, MaxConnections: split.Connections})
	if err := split.Check(1); err != nil {
		descriptors = thisHost.finds(checkDescriptors, StatusProblem, "%v", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	disk := make(chan []Diagnosis, 1)
	go func() { disk <- h.diagnoseDirectory(ctx) }() // nothing can interrupt a call to a disk that hangs
	select {
	case found := <-disk:
		return append([]Diagnosis{descriptors}, found...), ctx.Err()
	case <-time.After(diskTimeout):
		stalled := report.Disk{Path: h.Data, StalledMs: diskTimeout.Milliseconds()}
		return []Diagnosis{descriptors, thisHost.diagnoseDisk(stalled, false)}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

const (
	diskTimeout = 15 * time.Second
	// The probe stops after probeFsyncs, or after minFsyncs once probeTime has passed.
	probeFsyncs = 50
	probeTime   = time.Second
	probeBytes  = 4096
)

func (h Host) diagnoseDirectory(ctx context.Context) []Diagnosis {
	unusable := func(err error) Diagnosis {
		return thisHost.finds(checkDisk, StatusProblem, "this user cannot keep data in %s: %v", h.Data, err).
			advise("Run the check as the node's user, make the directory writable for that user, or choose another --data")
	}
	dir, err := h.nearestDirectory()
	if err != nil {
		return []Diagnosis{unusable(err)}
	}
	space, err := h.FS.Space(dir)
	if err != nil {
		space = vfs.Space{} // diagnoseDisk says that it is unknown; a node runs without it too
	}
	disk := thisHost.diagnoseDisk(report.Disk{
		Path: h.Data, TotalBytes: space.Total, FreeBytes: space.Free, MinFreeBytes: log.DefaultFreeMin(space.Total),
	}, false)
	latency, err := probeFsync(ctx, h.FS, dir)
	switch {
	case err == nil:
		return []Diagnosis{disk, thisHost.diagnoseFsync(latency)}
	case disk.Status == StatusProblem && vfs.DiskFull(err):
		return []Diagnosis{disk}
	}
	return []Diagnosis{unusable(err)}
}

// nearestDirectory is the data directory, or the directory in which a node would create it.
func (h Host) nearestDirectory() (string, error) {
	for dir := h.Data; ; dir = filepath.Dir(dir) {
		info, err := h.FS.Stat(dir)
		switch {
		case errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir):
		case err != nil:
			return "", err
		case !info.IsDir():
			return "", fmt.Errorf("%s is not a directory", dir)
		default:
			return dir, nil
		}
	}
}

// probeFsync times small synced appends. The file has no name while they run, so that it goes even
// if the process is killed.
func probeFsync(ctx context.Context, disk vfs.FS, dir string) (_ report.Latency, err error) {
	name := filepath.Join(dir, ".ottla-doctor."+rand.Text())
	f, err := disk.Create(name)
	if err != nil {
		return report.Latency{}, err
	}
	removed := disk.Remove(name) == nil
	defer func() {
		if err = errors.Join(err, f.Close()); !removed { // some network file systems keep an open file's name
			err = errors.Join(err, disk.Remove(name))
		}
	}()
	block := make([]byte, probeBytes)
	var took []float64
	for began := time.Now(); len(took) < minFsyncs || len(took) < probeFsyncs && time.Since(began) < probeTime; {
		if _, err := f.WriteAt(block, int64(len(took)*probeBytes)); err != nil {
			return report.Latency{}, err
		}
		start := time.Now()
		if err := errors.Join(f.SyncData(), ctx.Err()); err != nil {
			return report.Latency{}, err
		}
		took = append(took, time.Since(start).Seconds())
	}
	slices.Sort(took)
	n := len(took)
	return report.Latency{Count: int64(n), MedianSeconds: took[n/2], P99Seconds: took[n*99/100]}, nil
}
