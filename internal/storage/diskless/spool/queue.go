package spool

import (
	"slices"
	"sort"

	"ottla/internal/storage/diskless/pool"
	"ottla/log/batch"
	"ottla/protocol"
)

// A run is consecutive batches of one partition that lie back to back in one shared object.
type run struct {
	queue          *Queue // nil once it is released
	object         *object
	base, next     protocol.Offset
	position, size int32

	// A loaded run is in memory, or at a position of a scratch file.
	memory *[]byte
	file   *file
	at     int64
}

// awaited tells whether the run is yet to be loaded, and nothing says that it cannot be.
func (r *run) awaited() bool { return r.memory == nil && r.file == nil && !r.object.failed }

// Queue is one partition's part of the spool.
type Queue struct {
	s         *Spool
	from, end protocol.Offset // the runs stand for all pointers between these
	runs      []*run          // ascending
	held      usage
	// The first ready runs are not awaited.
	ready      int
	readyBytes int64
	missingEnd protocol.Offset // of the last run that the store was found to lack

	file     *file // to which the next spill appends; nil for a new one
	spilling bool  // a job is reading the memory of the runs
	closed   bool
}

// Open returns a queue that begins at an offset.
func (s *Spool) Open(from protocol.Offset) *Queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queues) == cap(s.queues) {
		s.queues = slices.DeleteFunc(s.queues, func(q *Queue) bool { return q.closed })
	}
	q := &Queue{s: s, from: from, end: from}
	s.queues = append(s.queues, q)
	return q
}

// Close releases all that the queue holds.
func (q *Queue) Close() {
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	q.empty()
	q.closed = true
}

// StartAt releases the batches below an offset. If that has gone back, the queue begins again.
func (q *Queue) StartAt(from protocol.Offset) {
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	if from < q.from {
		q.from = from
		q.empty()
	}
	q.from, q.end = from, max(q.end, from)
	q.release(q.below(from))
}

// Progress describes a queue.
type Progress struct {
	Scanned protocol.Offset // the next Scan begins here
	// A Reader need not wait for the batches below Ready. Those that pointers stand for have ReadyBytes.
	Ready      protocol.Offset
	ReadyBytes int64
	Crowded    bool // the spool needs their space
	Missing    bool // the store lacks a batch of the queue
}

// Progress tells how far the queue has got.
func (q *Queue) Progress() Progress {
	q.s.mu.Lock()
	defer q.s.mu.Unlock()
	for ; q.ready < len(q.runs) && !q.runs[q.ready].awaited(); q.ready++ {
		q.readyBytes += int64(q.runs[q.ready].size)
	}
	p := Progress{Scanned: q.end, Ready: q.end, ReadyBytes: q.readyBytes, Crowded: q.ready > 0 && q.s.crowdedBy(q)}
	p.Missing = q.missingEnd > q.from
	if q.ready < len(q.runs) {
		p.Ready = q.runs[q.ready].base
	}
	return p
}

// below counts the runs that end at or below an offset.
func (q *Queue) below(o protocol.Offset) int {
	return sort.Search(len(q.runs), func(i int) bool { return q.runs[i].next > o })
}

// find returns the run that has the batch of an offset, or nil.
func (q *Queue) find(o protocol.Offset, p batch.Pointer) *run {
	if i := q.below(o); i < len(q.runs) {
		if r := q.runs[i]; r.object.id == p.Object && r.position <= p.Position && p.Position+p.Size <= r.position+r.size {
			return r
		}
	}
	return nil
}

func (q *Queue) empty() {
	q.release(len(q.runs))
	q.end = q.from
}

// release drops the first n runs.
func (q *Queue) release(n int) {
	for _, r := range q.runs[:n] {
		if q.ready > 0 {
			q.ready, q.readyBytes = q.ready-1, q.readyBytes-int64(r.size)
		}
		change := usage{runs: -1}
		if r.memory != nil {
			change.memory = -int64(r.size)
			if !q.spilling {
				pool.Free(r.memory)
			}
		}
		if r.file != nil {
			change.onDisk, r.file.sealed = -int64(r.size), true
			q.s.scratch.release(r.file)
		}
		q.account(change)
		r.queue, r.memory, r.file = nil, nil, nil
	}
	clear(q.runs[:n])
	if q.runs = q.runs[n:]; len(q.runs) == 0 {
		q.runs = nil
	}
}

func (q *Queue) account(change usage) {
	s := q.s
	s.small, s.filled = s.small-q.smallBytes(), s.filled-min(q.held.runs, 1)
	q.held.add(change)
	s.total.add(change)
	s.memory.Add(change.memory)
	s.small, s.filled = s.small+q.smallBytes(), s.filled+min(q.held.runs, 1)
}

// smallBytes is the queue's part of Spool.small.
func (q *Queue) smallBytes() int64 {
	if q.held.memory >= q.s.limits.LargeBytes {
		return 0
	}
	return q.held.memory
}
