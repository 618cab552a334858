package log

// This file keeps mirrors from taking the space that a node's own topics need.

import (
	"syscall"
	"time"

	"ottla/log/batch"
)

const (
	// reserveFactor gives the space that mirrors leave to other topics, as a multiple of the space that those leave.
	reserveFactor = 4
	// reserveSteps bounds one append of a mirror to a part of that reserve.
	reserveSteps = 16
	// mirrorWait is how long a mirror counts as waiting for space after it has last asked.
	mirrorWait = 10 * time.Second
)

// ErrCopyPaused refuses a mirror's records, on a leader or a follower. It counts as a full disk.
var ErrCopyPaused error = mirrorPaused{}

type mirrorPaused struct{}

func (mirrorPaused) Error() string {
	return "the rest of the disk is kept for topics that are not mirrored"
}
func (mirrorPaused) Unwrap() error { return syscall.ENOSPC }

// setReserve is called at each check.
func (r *diskSpace) setReserve(total int64) {
	r.reserve.Store(reserveFactor * min(r.freeMin(total), DefaultFreeMin(total)))
}

// pausesMirrors reports whether only the reserve is left. If so, deletions are hurried for a while.
func (r *diskSpace) pausesMirrors() bool {
	if r.refusal.Load() == nil && r.left.Load() >= r.reserve.Load() {
		return false
	}
	waited := r.mirrorWaits()
	if r.mirrorPausedMs.Store(nowMs()); !waited {
		r.dir.store.wakeHousekeeper()
	}
	r.appended() // the next check comes within a second
	return true
}

func (r *diskSpace) mirrorWaits() bool {
	return nowMs()-r.mirrorPausedMs.Load() < mirrorWait.Milliseconds()
}

// admitMirrored counts a mirror's batches against the free space. Padding and markers always pass, because the log
// start offset cannot follow the source's without them.
func (r *diskSpace) admitMirrored(batches []byte) error {
	if holdsRecords(batches) && r.pausesMirrors() {
		return storageError(ErrCopyPaused)
	}
	r.left.Add(-int64(len(batches)))
	return nil
}

// mirrorRunBytes lowers the size of one append, so that it cannot take much of the reserve.
func (r *diskSpace) mirrorRunBytes(size int64) int64 {
	if reserve := r.reserve.Load(); reserve > 0 {
		return min(size, reserve/reserveSteps)
	}
	return size
}

func holdsRecords(batches []byte) bool {
	var h batch.Header
	for len(batches) >= batch.HeaderSize && batch.ParseHeader(batches, &h) == nil {
		if h.Count > 0 && !h.Attributes.Control() {
			return true
		}
		batches = batches[min(h.Size(), len(batches)):]
	}
	return false
}

// PausesCopies reports whether a log directory has too little free space for the records of mirrors.
func (s *Store) PausesCopies() bool {
	for _, d := range s.dirs {
		if d.err() == nil && d.space.pausesMirrors() {
			return true
		}
	}
	return false
}

// needsSpace reports whether producers or a mirror wait for deletions.
func (s *Store) needsSpace() bool {
	for _, d := range s.dirs {
		if d.err() == nil && d.space.mirrorWaits() {
			return true
		}
	}
	return s.Full() || nowMs() < s.removals.hurryUntilMs.Load()
}
