package catalog

import (
	"cmp"
	"slices"
	"time"
)

// Status describes a collector's work.
type Status struct {
	Shards []ShardStatus // those that this broker leads, in ascending order
	Sweep  SweepStatus
}

// ShardStatus describes the garbage of one shard.
type ShardStatus struct {
	Shard   int32
	Garbage int   // objects that wait for deletion, without those that the backup keeps
	Waiting Wait  // what the oldest of them waits for; empty if there is none
	Err     error // why the latest attempt failed, or nil
}

// Wait is a stage of deletion, in words that follow "waiting for".
type Wait string

// The stages, in their order.
const (
	WaitJournal Wait = "the journal"
	WaitDelay   Wait = "ottla.storage.delete.delay.ms"
	WaitStore   Wait = "the store"
)

// SweepStatus describes the search for orphans.
type SweepStatus struct {
	// Spared counts the unlisted objects that it kept, because they may be the only copy of records.
	Spared int
	Err    error // why the latest sweep failed, or nil
}

// Status returns the state as of the latest jobs.
func (c *Collector) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := Status{Sweep: c.sweep.status}
	for _, j := range c.shards {
		s.Shards = append(s.Shards, j.status)
	}
	slices.SortFunc(s.Shards, func(a, b ShardStatus) int { return cmp.Compare(a.Shard, b.Shard) })
	return s
}

// report publishes the progress of a shard's running job.
func (c *Collector) report(j *shardJob, garbage int) {
	garbage = max(garbage-j.progress.kept, 0)
	waiting := WaitJournal
	switch p := &j.progress; {
	case garbage == 0:
		waiting = ""
	case p.due > p.deleted && p.mayDelete(time.Now()):
		waiting = WaitStore
	case p.due > p.deleted || len(p.delayed) > 0:
		waiting = WaitDelay
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	j.status.Garbage, j.status.Waiting = garbage, waiting
	c.showGarbage()
}

// showGarbage updates the gauge. The caller holds mu.
func (c *Collector) showGarbage() {
	total := 0
	for _, j := range c.shards {
		total += j.status.Garbage
	}
	c.metrics.garbage.Set(float64(total))
}
