package log

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"

	"ottla/internal/base/retry"
	"ottla/log/vfs"
	"ottla/protocol"
)

const (
	// probeName is a file in each log directory whose one block is overwritten. Its content means nothing.
	probeName = "ottla.probe"
	// idleProbeFactor stretches the interval between the probes of a disk that is quick and has no other work.
	idleProbeFactor = 4
	quickProbe      = 10 * time.Millisecond
)

// Prober measures how long each log directory takes for a small fsync. That figure means the same on all brokers,
// whatever they write, and also exists for a disk that has no other work.
type Prober struct{ probes []*diskProbe }

// ProbeResult is the state of one log directory.
type ProbeResult struct {
	Directory protocol.DirectoryID
	Path      string
	// Latency is that of the last probe. If a probe or a write has been waiting for longer, it is that time.
	Latency time.Duration
	Bytes   int64 // that the directory has read and written so far, estimated
}

type diskProbe struct {
	dir *directory

	mu    sync.Mutex
	took  time.Duration
	began time.Time // of the probe in progress; zero: none
}

// NewProber returns a Prober that does nothing until it runs.
func (s *Store) NewProber() *Prober {
	p := &Prober{}
	for _, d := range s.dirs {
		p.probes = append(p.probes, &diskProbe{dir: d})
	}
	return p
}

// Run probes each directory once in an interval, until ctx ends. The store must stay open until it returns.
func (p *Prober) Run(ctx context.Context, interval time.Duration) {
	var wg sync.WaitGroup
	for _, probe := range p.probes {
		wg.Go(func() { probe.run(ctx, interval) })
	}
	wg.Wait()
}

// Results describes the online directories from memory, so it returns even if a disk hangs.
func (p *Prober) Results() (results []ProbeResult) {
	for _, probe := range p.probes {
		if d := probe.dir; d.err() == nil {
			results = append(results, ProbeResult{d.meta.DirectoryID, d.path, probe.latency(), d.disk.bytesMoved()})
		}
	}
	return results
}

func (p *diskProbe) latency() time.Duration {
	p.mu.Lock()
	latency := p.took
	if !p.began.IsZero() {
		latency = max(latency, time.Since(p.began))
	}
	p.mu.Unlock()
	// A file system can block appends and still overwrite a block. Deleting many files may just take long.
	call, waits := p.dir.store.watch.LongestOf(p.dir.contains)
	if waits && call.For >= stalledAfter && call.Op != "remove" {
		latency = max(latency, call.For)
	}
	return latency
}

func (p *diskProbe) run(ctx context.Context, interval time.Duration) {
	var moved int64
	for failed := false; p.dir.err() == nil; {
		took, err := p.measure()
		if err != nil && !failed {
			p.dir.store.logger.Warn("cannot measure the latency of a log directory", "path", p.dir.path, "error", err)
		}
		failed = err != nil

		pause, before := interval-took, moved
		moved = p.dir.disk.bytesMoved()
		if failed || (moved == before && took < quickProbe) {
			pause = idleProbeFactor * interval
		}
		if !retry.Sleep(ctx, max(pause, time.Millisecond)) {
			return
		}
	}
}

func (p *diskProbe) measure() (time.Duration, error) {
	began := time.Now()
	p.mu.Lock()
	p.began = began
	p.mu.Unlock()

	watch, name := p.dir.store.watch, p.dir.join(probeName)
	err := watch.Track("fsync", name, func() error { return overwriteBlock(watch.FS, name) })

	p.mu.Lock()
	defer p.mu.Unlock()
	p.began, p.took = time.Time{}, time.Since(began)
	return p.took, err
}

var probeBlock [vfs.DirectBlock]byte

// overwriteBlock is given the file system below the store's Watch, so that probes stay out of the fsync metrics.
func overwriteBlock(fsys vfs.FS, name string) error {
	f, err := fsys.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = fsys.Create(name)
	}
	if err != nil {
		return err
	}
	_, err = f.WriteAt(probeBlock[:], 0)
	if err == nil {
		err = f.SyncData()
	}
	return errors.Join(err, f.Close())
}

func (s *scheduler) bytesMoved() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.model.moved
}
