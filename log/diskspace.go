package log

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// DiskSpaceOptions says how much of a disk is kept free. Sizes are in bytes.
type DiskSpaceOptions struct {
	// FreeMin returns ottla.disk.free.min.bytes. With less free space, clients' appends are refused. Each check calls
	// it. If it is nil or returns -1, the limit is the smaller of 1 GiB and 5 % of the file system.
	FreeMin func() int64
	// Changed is called when Store.Full may have changed. It may be nil.
	Changed func()
	// Ballast is ottla.ballast.bytes, for each directory. -1 is the smaller of 64 MiB and 1 % of the file system.
	Ballast int64
}

const (
	ballastName = "ottla.ballast"

	defaultFreeMin, freeMinShare = 1 << 30, 20
	defaultBallast, ballastShare = 64 << 20, 100

	// Reservations of largeReservation may take one in reservedPart of the free space. That must also hold for
	// reservedLogs logs, because more may be created at any moment.
	largeReservation, reservedPart, reservedLogs = 2 << 20, 16, 128

	// urgentCheckDelay is how soon the free space is checked after clients have used up their budget.
	urgentCheckDelay = 10 * time.Millisecond
	// The free space is checked every busyCheckInterval while records are appended or refused, and otherwise every
	// idleCheckInterval, for the metrics.
	busyCheckInterval, idleCheckInterval = time.Second, 10 * time.Second
)

// diskSpace tracks the free space of one log directory. It refuses clients' appends before the disk is full, so that
// reads, deletions and configuration changes go on. One goroutine checks the file system, and appends count down the
// budget that it has found.
type diskSpace struct {
	dir     *directory
	ballast *vfs.Ballast

	refusal   atomic.Pointer[error] // the error for clients' appends; nil if the disk has space
	left      atomic.Int64          // bytes that clients may append until the next check
	free      atomic.Int64          // bytes at the last check
	total     atomic.Int64          // bytes of the file system at the last check
	busy      atomic.Bool           // something was appended since the last check
	wake      chan struct{}         // signals the first append after an idle time
	exhausted chan struct{}         // signals that left is used up

	reserve        atomic.Int64 // the part of left that mirrors may not use
	mirrorPausedMs atomic.Int64 // when a mirror last found only that

	ample atomic.Bool // there is space for a largeReservation of each log, many times over

	// Only the goroutine of run uses these.
	failing bool // the last check failed
	urgent  bool // this check follows a signal of exhausted
}

// isClientSegment reports whether a file takes the records of clients. All other files are small, and must be written
// even on a full disk: metadata, internal topics, checkpoints, indexes and snapshots.
func isClientSegment(name string) bool {
	if !strings.HasSuffix(name, segment.LogSuffix) {
		return false
	}
	tp, ok := parsePartitionDir(path.Base(path.Dir(name)))
	return !ok || tp.Topic != protocol.MetadataTopic && !protocol.IsInternal(tp.Topic)
}

// appended has the free space checked every busyCheckInterval.
func (r *diskSpace) appended() {
	if r.busy.Load() || r.busy.Swap(true) {
		return
	}
	async.Signal(r.wake)
}

func newDiskSpace(d *directory) *diskSpace {
	r := &diskSpace{dir: d, wake: make(chan struct{}, 1), exhausted: make(chan struct{}, 1)}
	r.left.Store(math.MaxInt64)
	return r
}

// checkAppend takes size bytes from the clients' budget, or returns the error for their append. It also refuses one
// that exceeds the budget of the last check. The next check then follows at once, and may find more space.
func (r *diskSpace) checkAppend(size int) error {
	p := r.refusal.Load()
	if p == nil && r.left.Add(-int64(size)) >= 0 {
		return nil
	}
	r.dir.metrics().appendRefused()
	if p != nil {
		return *p
	}
	async.Signal(r.exhausted)
	return r.errFull()
}

// takeSpare takes space for a file that only adds speed, unless the records are about to need it. It leaves them
// what mirrors leave, or four times the size if that is less.
func (r *diskSpace) takeSpare(size int64) bool {
	if r.left.Load()-size < min(r.reserve.Load(), 4*size) {
		return false
	}
	r.left.Add(-size)
	return true
}

// leastReservation is how much disk space a segment of a size reserves at a time. Small reservations scatter a young
// segment over the disk, and each fragment costs a volume a request. Each also costs a system call.
func (r *diskSpace) leastReservation(size int64) int64 {
	if size < behindChunk || !r.ample.Load() {
		return 0
	}
	return min(16*size, largeReservation)
}

func (r *diskSpace) errFull() error {
	return storageError(fmt.Errorf("the disk of %s is nearly full: free space is below ottla.disk.free.min.bytes",
		r.dir.path))
}

// run checks the free space until ctx ends.
func (r *diskSpace) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for r.dir.err() == nil {
		interval, checked := idleCheckInterval, time.Now()
		busy := r.busy.Swap(false)
		r.check()
		if busy || r.refusal.Load() != nil {
			interval = busyCheckInterval
		}
		timer.Reset(interval)
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			continue
		case <-r.exhausted:
			r.urgent = true
			timer.Reset(urgentCheckDelay)
			select { // near the limit every append may signal exhausted
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			continue
		case <-r.wake:
		}
		// Appends that come one by one do not cause more frequent checks.
		timer.Reset(busyCheckInterval - time.Since(checked))
		select {
		case <-ctx.Done():
			return
		case <-r.exhausted:
			r.urgent = true
		case <-timer.C:
		}
	}
}

// check asks the file system for its free space, decides whether clients may append, and refills the ballast if it can.
func (r *diskSpace) check() {
	space, err := r.dir.fs.Space(r.dir.path)
	if err != nil {
		if !r.failing {
			r.dir.logger().Warn("cannot determine free disk space", slog.String("directory", r.dir.path),
				slog.Any("error", err))
		}
		r.failing = true
		return
	}
	r.failing = false
	r.free.Store(space.Free)
	r.total.Store(space.Total)
	r.setReserve(space.Total)
	ballast := r.ballastSize(space)
	// Released ballast is for the writes that must not fail, so clients get no part of it.
	limit := r.freeMin(space.Total) + r.ballast.GivenUp(ballast)
	r.updateRefusal(space.Free, limit)
	r.dir.mu.Lock()
	r.ample.Store((space.Free-limit)/reservedPart > largeReservation*int64(max(len(r.dir.logs), reservedLogs)))
	r.dir.mu.Unlock()
	if r.left.Store(math.MaxInt64); limit > 0 {
		r.left.Store(max(0, space.Free-limit))
	}
	missing := ballast - r.ballast.Size()
	if missing > 0 && space.Free-missing >= r.freeMin(space.Total) {
		r.fillBallast(ballast)
	}
}

func (r *diskSpace) freeMin(total int64) int64 {
	if f := r.dir.store.options.DiskSpace.FreeMin; f != nil {
		if n := f(); n >= 0 {
			return n
		}
	}
	return DefaultFreeMin(total)
}

// segmentBytes lowers the size of a segment on a small disk, because deletions free only whole segments.
func (r *diskSpace) segmentBytes(configured int64) int64 {
	const least = 4 << 20
	if total := r.total.Load(); total > 0 {
		return min(configured, max(total/freeMinShare, least))
	}
	return configured
}

func (r *diskSpace) ballastSize(s vfs.Space) int64 {
	if n := r.dir.store.options.DiskSpace.Ballast; n >= 0 {
		return n
	}
	return min(defaultBallast, s.Total/ballastShare)
}

// resumeMargin is how many bytes at least must be free above the limit for refusals to end.
const resumeMargin = 2 << 20

// updateRefusal begins or ends the refusal of clients' appends. It ends a margin above the limit, and also begins
// within that margin if an append has exceeded the budget. So the state does not flap.
func (r *diskSpace) updateRefusal(free, limit int64) {
	d, refusing := r.dir, r.refusal.Load() != nil
	margin := max(limit/16, resumeMargin)
	isUrgent := r.urgent && limit > 0
	r.urgent = false
	switch {
	case !refusing && (free < limit || isUrgent && free < limit+margin):
		err := r.errFull()
		r.refusal.Store(&err)
		d.logger().Error("disk is nearly full: rejecting produce requests; free up space or lower retention",
			slog.String("directory", d.path), slog.Int64("free", free), slog.Int64("limit", limit))
		d.store.wakeHousekeeper() // retention is to free space now
		r.changed()
	case refusing && free >= limit+margin:
		r.refusal.Store(nil)
		d.logger().Info("disk has free space again: accepting produce requests", slog.String("directory", d.path),
			slog.Int64("free", free), slog.Int64("limit", limit))
		r.changed()
	}
}

func (r *diskSpace) changed() {
	if f := r.dir.store.options.DiskSpace.Changed; f != nil {
		f()
	}
}

// fillBallast allocates the ballast file. A failure does no harm, because the disk has space and the next check tries
// again.
func (r *diskSpace) fillBallast(size int64) {
	was := r.ballast.Size()
	if err := r.ballast.Fill(size); err != nil {
		r.dir.logger().Debug("cannot allocate the ballast file", slog.String("directory", r.dir.path),
			slog.Any("error", err))
		return
	}
	r.dir.logger().Debug("allocated the ballast file", slog.String("directory", r.dir.path), slog.Int64("bytes", size),
		slog.Int64("before", was))
}

// Full reports whether an online log directory refuses clients' appends for lack of space.
func (s *Store) Full() bool {
	for _, d := range s.dirs {
		if d.space.refusal.Load() != nil && d.err() == nil {
			return true
		}
	}
	return false
}

// Free returns the free bytes of the emptiest disk at its last check, or 0 before the first.
func (s *Store) Free() (most int64) {
	for _, d := range s.dirs {
		if d.err() == nil {
			most = max(most, d.space.free.Load())
		}
	}
	return most
}
