// Package spool sorts the batches of shared objects by partition, and keeps them for the tiering uploader. It reads
// each object once for all partitions.
//
// The spool is only a cache: a Reader checks each batch against its pointer, and can get it from the store instead.
package spool

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"ottla/internal/base/mem"
	"ottla/internal/storage/bucket"
	"ottla/log/batch"
	"ottla/log/vfs"
)

// Options are the parts that a Spool works with.
type Options struct {
	Bucket bucket.Bucket
	// Cached fills p with an object's bytes from a position on, if the broker has them in memory. It may be nil.
	Cached func(p []byte, o batch.SharedObject, position int32) bool
	FS     vfs.FS // nil: no scratch files
	Dir    string // the spool creates it; the owner removes it before and after
	Logger *slog.Logger
}

// Limits bound a Spool.
type Limits struct {
	// MemoryBytes bounds the batches in memory, give or take one object. Running GETs take another third.
	MemoryBytes int64
	// A queue with LargeBytes in memory is worth an upload, and so never goes to a scratch file.
	LargeBytes   int64
	ScratchBytes int64
	MinFreeBytes int64 // ottla.disk.free.min.bytes
	Runs         int   // in all queues
}

// Spool holds a Queue for each partition. Only its jobs and its readers do I/O.
type Spool struct {
	o Options

	mu      sync.Mutex // also guards the queues, and is never held during I/O
	limits  Limits
	queues  []*Queue // closed ones leave before it grows
	total   usage
	small   int64 // the memory of the queues that have less than Limits.LargeBytes there
	filled  int   // queues that have a run
	loads   loads
	scratch scratch
	memory  mem.Account // total.memory
}

// usage is what one queue holds, or all.
type usage struct {
	runs           int
	memory, onDisk int64
}

func (u *usage) add(d usage) {
	u.runs, u.memory, u.onDisk = u.runs+d.runs, u.memory+d.memory, u.onDisk+d.onDisk
}

func (u usage) bytes() int64 { return u.memory + u.onDisk }

// New returns an empty spool.
func New(o Options) *Spool {
	if o.Cached == nil {
		o.Cached = func([]byte, batch.SharedObject, int32) bool { return false }
	}
	return &Spool{o: o, loads: loads{byID: map[batch.SharedObject]*object{}}}
}

// Step returns the jobs that the caller must start. It is due again when one has ended, and a few times a second.
func (s *Spool) Step(ctx context.Context, limits Limits, now time.Time) (jobs []func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	limits.MemoryBytes = s.memory.Limit(limits.MemoryBytes)
	if s.limits != limits {
		s.limits, s.small = limits, 0
		for _, q := range s.queues {
			s.small += q.smallBytes()
		}
	}
	jobs = s.startLoads(ctx, now)
	if s.scratchDue(now) {
		s.scratch.running = true
		jobs = append(jobs, s.tendScratch)
	}
	return jobs
}

// Usage returns the bytes of the batches in memory, and of the scratch files.
func (s *Spool) Usage() (memory, scratch int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total.memory, s.scratch.bytes
}

// FreeRuns returns how many runs Add may bring. That is many or none, because a pass that takes a few runs from each
// partition would read the same objects as the next.
func (s *Spool) FreeRuns() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if free := s.limits.Runs - s.total.runs; free >= s.limits.Runs/4 {
		return free
	}
	return 0
}

// mustSpill tells whether the queues that are not worth an upload take too much memory.
func (s *Spool) mustSpill() bool { return s.small > s.limits.MemoryBytes/3*2 }

// crowdedBy tells whether the spool is short of something of which q has at least its share.
func (s *Spool) crowdedBy(q *Queue) bool {
	noSpace := s.scratch.bytes > s.scratch.limit/4*3 || s.scratch.exhausted && s.mustSpill()
	return s.total.memory > s.limits.MemoryBytes/2 && q.held.memory >= s.limits.LargeBytes ||
		noSpace && q.held.bytes()*int64(s.filled) >= s.total.bytes() ||
		s.total.runs > s.limits.Runs/2 && q.held.runs*s.filled >= s.total.runs && q.ready >= q.held.runs/2
}
