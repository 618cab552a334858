package spool

// This file moves batches from memory to scratch files. One job at a time does that, with one open file. Nothing is
// synced, because nothing is read after a restart.

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"strconv"
	"time"

	"ottla/internal/storage/diskless/pool"
	"ottla/log"
)

const (
	maxFileBytes = 16 << 20
	// spaceInterval is how often the free space is checked while there are files.
	spaceInterval = time.Second
	// failurePause is how long no file is written after a failure.
	failurePause = time.Minute
)

// file has runs of one queue, so that a slow partition does not keep the space of a busy one.
type file struct {
	name   string
	size   int64
	users  int  // its runs, and the job that writes it
	sealed bool // it takes no more runs, because a part of it is garbage
}

type scratch struct {
	running     bool
	serial      int   // of the latest file
	bytes       int64 // of all files, with the garbage
	limit       int64 // for bytes, given the free space
	exhausted   bool  // the latest job could not spill all that it had to
	garbage     []*file
	nextCheck   time.Time
	pausedUntil time.Time
}

func (c *scratch) release(f *file) {
	if f.users--; f.users == 0 {
		f.sealed, c.garbage = true, append(c.garbage, f)
	}
}

func (s *Spool) scratchDue(now time.Time) bool {
	switch c := &s.scratch; {
	case c.running:
		return false
	case now.Before(c.nextCheck):
		return s.mustSpill() && !c.exhausted || len(c.garbage) > 0 && !now.Before(c.pausedUntil)
	default:
		return s.mustSpill() || c.bytes > 0
	}
}

func (s *Spool) tendScratch() {
	var (
		enough bool
		err    error
	)
	if s.o.FS != nil {
		if err = errors.Join(s.removeGarbage(), s.checkSpace()); err == nil {
			enough, err = s.spill()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &s.scratch
	c.running, c.exhausted, c.nextCheck = false, !enough, time.Now().Add(spaceInterval)
	if err != nil {
		s.pauseScratch(err)
	}
}

// pauseScratch handles a failure of the disk. The caller holds mu.
func (s *Spool) pauseScratch(err error) {
	if now := time.Now(); !now.Before(s.scratch.pausedUntil) {
		s.scratch.pausedUntil = now.Add(failurePause)
		s.o.Logger.Warn("cannot use scratch files; diskless topics are tiered with more requests meanwhile",
			slog.String("directory", s.o.Dir), slog.Any("error", err))
	}
}

// abandonScratch gives all files up. Their queues begin again together, so that the next pass still reads each object
// once. The caller holds mu.
func (s *Spool) abandonScratch() {
	for _, q := range s.queues {
		if q.held.onDisk > 0 {
			q.empty()
		}
	}
}

func (s *Spool) removeGarbage() (failure error) {
	c := &s.scratch
	s.mu.Lock()
	garbage := c.garbage
	c.garbage = nil
	s.mu.Unlock()
	for _, f := range garbage {
		err := s.o.FS.Remove(f.name)
		s.mu.Lock()
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			c.bytes -= f.size
		} else {
			c.garbage, failure = append(c.garbage, f), err
		}
		s.mu.Unlock()
	}
	return failure
}

// checkSpace allows the files half of the space that producers could use without them. If producers are refused, the
// files go at once.
func (s *Spool) checkSpace() error {
	if err := s.o.FS.MkdirAll(s.o.Dir); err != nil {
		return err
	}
	space, err := s.o.FS.Space(s.o.Dir)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	minFree := s.limits.MinFreeBytes
	if minFree < 0 {
		minFree = log.DefaultFreeMin(space.Total)
	}
	s.scratch.limit = max(0, min(s.limits.ScratchBytes, (space.Free-minFree)/2+s.scratch.bytes/2))
	if space.Free <= minFree {
		s.abandonScratch()
	}
	return nil
}

// spill returns whether it has freed enough memory.
func (s *Spool) spill() (enough bool, err error) {
	for _, q := range s.toSpill() {
		w := s.beginSpill(q)
		if w == nil {
			return false, nil
		}
		err := s.write(w)
		if s.endSpill(q, w, err == nil); err != nil {
			return false, err
		}
	}
	return true, nil
}

// toSpill returns the fewest queues that leave a quarter of the memory to those that are not worth an upload.
func (s *Spool) toSpill() []*Queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.mustSpill() {
		return nil
	}
	queues, n := slices.Clone(s.queues), 0
	slices.SortStableFunc(queues, func(a, b *Queue) int { return cmp.Compare(b.smallBytes(), a.smallBytes()) })
	for left := s.small; left > s.limits.MemoryBytes/4; n++ {
		left -= queues[n].smallBytes()
	}
	return queues[:n]
}

// fileWrite appends the runs that a queue has in memory to its file.
type fileWrite struct {
	file    *file
	at      int64
	runs    []*run
	content [][]byte
}

// beginSpill returns nil if the disk cannot take the queue.
func (s *Spool) beginSpill(q *Queue) *fileWrite {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &s.scratch
	if c.bytes+q.held.memory > c.limit || time.Now().Before(c.pausedUntil) {
		return nil
	}
	if q.file == nil || q.file.sealed || q.file.size >= maxFileBytes {
		c.serial++
		q.file = &file{name: path.Join(s.o.Dir, strconv.Itoa(c.serial))}
	}
	w := &fileWrite{file: q.file, at: q.file.size}
	for _, r := range q.runs {
		if r.memory != nil {
			w.runs, w.content = append(w.runs, r), append(w.content, *r.memory)
		}
	}
	w.file.users++
	w.file.size, c.bytes, q.spilling = w.at+q.held.memory, c.bytes+q.held.memory, true
	return w
}

func (s *Spool) write(w *fileWrite) error {
	open := s.o.FS.Open
	if w.at == 0 {
		open = s.o.FS.Create
	}
	f, err := open(w.file.name)
	if err != nil {
		return err
	}
	_, err = f.WriteVecAt(w.content, w.at)
	return errors.Join(err, f.Close())
}

func (s *Spool) endSpill(q *Queue, w *fileWrite, written bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := w.at
	for _, r := range w.runs {
		if written && r.queue != nil {
			pool.Free(r.memory)
			r.memory, r.file, r.at = nil, w.file, at
			w.file.users++
			q.account(usage{memory: -int64(r.size), onDisk: int64(r.size)})
		} else {
			w.file.sealed = true
		}
		at += int64(r.size)
	}
	q.spilling = false
	s.scratch.release(w.file)
}
