package spool

// This file reads shared objects into the queues.

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/diskless/pool"
	"ottla/internal/storage/diskless/shared"
	"ottla/log/batch"
)

const (
	maxLoads   = 32
	getTimeout = 2 * time.Minute
	retryPause = 5 * time.Second
)

// object is one load of a shared object.
type object struct {
	id              batch.SharedObject
	runs            []*run // that are yet to be loaded; they do not change while the job runs
	reserved        int64  // of loads.bytes
	notBefore       time.Time
	queued, running bool
	// failed says that uploads no longer wait for it. They ask the store themselves, and report what it says.
	failed bool
}

// needed drops the released runs, and tells whether any is left.
func (o *object) needed() bool {
	o.runs = slices.DeleteFunc(o.runs, func(r *run) bool { return r.queue == nil })
	return len(o.runs) > 0
}

type loads struct {
	waiting []*object
	byID    map[batch.SharedObject]*object // the waiting ones
	// An object stays active between its attempts, so an outage costs few requests and keeps the order.
	active []*object
	bytes  int64 // that the active ones read
}

// span returns the part of their object that some runs cover.
func span(runs []*run) (position, size int32) {
	position, end := int32(math.MaxInt32), int32(0)
	for _, r := range runs {
		position, end = min(position, r.position), max(end, r.position+r.size)
	}
	return position, max(0, end-position)
}

func (s *Spool) startLoads(ctx context.Context, now time.Time) (jobs []func()) {
	l := &s.loads
	l.active = slices.DeleteFunc(l.active, func(o *object) bool {
		over := !o.running && !o.needed()
		if over {
			l.bytes -= o.reserved
		}
		return over
	})
	for len(l.waiting) > 0 && !now.Before(l.waiting[0].notBefore) && s.admitsLoad() {
		o := l.waiting[0]
		l.waiting[0], l.waiting = nil, l.waiting[1:]
		if delete(l.byID, o.id); o.needed() {
			_, size := span(o.runs)
			o.reserved = int64(size)
			l.active, l.bytes = append(l.active, o), l.bytes+o.reserved
		}
	}
	for _, o := range l.active {
		if !o.running && !now.Before(o.notBefore) {
			o.running = true
			jobs = append(jobs, func() { s.load(ctx, o) })
		}
	}
	return jobs
}

func (s *Spool) admitsLoad() bool {
	l, limit := &s.loads, s.limits.MemoryBytes
	return len(l.active) < maxLoads && l.bytes <= limit/3 && s.total.memory+l.bytes < limit
}

func (s *Spool) load(ctx context.Context, o *object) {
	buffers, err := s.read(ctx, o)
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, r := range o.runs {
		if absent(err) && r.queue != nil {
			r.queue.missingEnd = max(r.queue.missingEnd, r.next)
		}
		if err != nil || r.queue == nil {
			pool.Free(buffers[i])
			continue
		}
		r.memory = buffers[i]
		r.queue.account(usage{memory: int64(r.size)})
	}
	o.running, o.failed, o.notBefore = false, err != nil, time.Now().Add(retryPause)
	if err == nil || absent(err) {
		o.runs = nil
	}
}

// read returns a buffer for each run of o, even with an error. It makes at most one request.
func (s *Spool) read(ctx context.Context, o *object) (buffers []*[]byte, err error) {
	var (
		missed  []*run
		targets [][]byte
	)
	for _, r := range o.runs {
		b := pool.Take(int64(r.size))
		if buffers = append(buffers, b); !s.o.Cached(*b, o.id, r.position) {
			missed, targets = append(missed, r), append(targets, *b)
		}
	}
	position, size := span(missed)
	switch len(missed) {
	case 0:
		return buffers, nil
	case 1:
		return buffers, s.get(ctx, o.id, position, targets[0])
	}
	all := pool.Take(int64(size))
	defer pool.Free(all)
	if err := s.get(ctx, o.id, position, *all); err != nil {
		return buffers, err
	}
	for i, r := range missed {
		copy(targets[i], (*all)[r.position-position:])
	}
	return buffers, nil
}

func (s *Spool) get(ctx context.Context, o batch.SharedObject, position int32, p []byte) error {
	ctx, cancel := context.WithTimeout(ctx, getTimeout)
	defer cancel()
	return s.o.Bucket.Get(ctx, shared.Key(o), int64(position), p)
}

// absent tells whether the store works, and lacks the bytes.
func absent(err error) bool {
	return errors.Is(err, bucket.ErrNotFound) || errors.Is(err, bucket.ErrShort)
}
