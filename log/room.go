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

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// RoomOptions is how much of a disk is kept free. Sizes are in bytes.
type RoomOptions struct {
	// FreeMin is ottla.disk.free.min.bytes: with less left, appends of clients are refused; -1 is the smaller of 1 GiB and 5 % of the file system. It is asked at every look; nil: -1.
	FreeMin func() int64
	// Changed is told when appends of clients are refused from now on, and when they are taken again (Store.Full); nil: nobody is.
	Changed func()
	// Ballast is ottla.ballast.bytes, in each directory; -1 is the smaller of 64 MiB and 1 % of the file system, 0 none.
	Ballast int64
}

const (
	ballastName = "ottla.ballast"

	defaultFreeMin, freeMinShare = 1 << 30, 20
	defaultBallast, ballastShare = 64 << 20, 100

	// Reservations of largeReservation may take one in reservedPart of the free space. That must also hold for
	// reservedLogs logs, because more may be created at any moment.
	largeReservation, reservedPart, reservedLogs = 2 << 20, 16, 128

	// lookHurry is how soon it is looked at when clients have used up what was left.
	lookHurry = 10 * time.Millisecond
	// lookEvery is how often a directory's room is looked at while something is appended, or there is none; lookAtRest otherwise, for the figures' sake.
	lookEvery, lookAtRest = time.Second, 10 * time.Second
)

// diskSpace is what is left on the file system of one directory. Appends of clients are refused before it is used up, so that what must not fail has enough: reads, deletions and
// configuration changes go on, and the deletions bring the appends back. One goroutine looks; nobody else asks the disk.
type diskSpace struct {
	dir     *directory
	ballast *vfs.Ballast

	refusal atomic.Pointer[error] // what clients' appends get; nil: there is room
	left    atomic.Int64          // bytes that clients may append until the next look
	free    atomic.Int64          // bytes at the last look
	total   atomic.Int64          // bytes of the file system at the last look
	busy    atomic.Bool           // something was appended since the last look
	wake    chan struct{}         // one token: it is the first since a rest
	hurry   chan struct{}         // one token: nothing is left

	reserve        atomic.Int64 // the part of left that mirrors may not use
	mirrorPausedMs atomic.Int64 // when a mirror last found only that

	ample atomic.Bool // there is space for a largeReservation of each log, many times over

	// The looker's:
	failing bool // the last look failed
	hurried bool // this one was hurried: an append is being refused
}

// bulk tells the files that take what clients send. All others are small and must be written even on a full disk: metadata, internal topics, checkpoints, indexes, snapshots.
func bulk(name string) bool {
	if !strings.HasSuffix(name, segment.LogSuffix) {
		return false
	}
	tp, ok := parseFolder(path.Base(path.Dir(name)))
	return !ok || tp.Topic != protocol.MetadataTopic && !protocol.IsInternal(tp.Topic)
}

// appended says that the disk is being filled.
func (r *diskSpace) appended() {
	if r.busy.Load() || r.busy.Swap(true) {
		return
	}
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func newDiskSpace(d *directory) *diskSpace {
	r := &diskSpace{dir: d, wake: make(chan struct{}, 1), hurry: make(chan struct{}, 1)}
	r.left.Store(math.MaxInt64)
	return r
}

// checkAppend is why a client's append of size bytes is not taken, nil if it is. One that comes when all is used up that was left at the last look is refused too: the
// next look is a moment away, and may find more.
func (r *diskSpace) checkAppend(size int) error {
	p := r.refusal.Load()
	if p == nil && r.left.Add(-int64(size)) >= 0 {
		return nil
	}
	r.dir.metrics().appendRefused()
	if p != nil {
		return *p
	}
	select {
	case r.hurry <- struct{}{}:
	default:
	}
	return r.noRoom()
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
// segment over the disk, and each fragment costs a volume a request.
func (r *diskSpace) leastReservation(size int64) int64 {
	if size < behindChunk || !r.dir.disk.frugal.Load() || !r.ample.Load() {
		return 0
	}
	return min(16*size, largeReservation)
}

func (r *diskSpace) noRoom() error {
	return storageError(fmt.Errorf("the disk of %s is nearly full: free space is below ottla.disk.free.min.bytes",
		r.dir.path))
}

// run looks until ctx ends.
func (r *diskSpace) run(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for r.dir.err() == nil {
		rest, looked := lookAtRest, time.Now()
		busy := r.busy.Swap(false)
		r.look()
		if busy || r.refusal.Load() != nil {
			rest = lookEvery
		}
		timer.Reset(rest)
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			continue
		case <-r.hurry:
			r.hurried = true
			timer.Reset(lookHurry)
			select { // near the limit every append may hurry
			case <-ctx.Done():
				return
			case <-timer.C:
			}
			continue
		case <-r.wake:
		}
		// Appends that come one by one do not make it look more often.
		timer.Reset(lookEvery - time.Since(looked))
		select {
		case <-ctx.Done():
			return
		case <-r.hurry:
			r.hurried = true
		case <-timer.C:
		}
	}
}

// look asks the file system, decides whether clients may append, and makes the ballast whole when there is room for it.
func (r *diskSpace) look() {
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
	// What was given up belongs to those who must not fail: clients get no part of it.
	limit := r.freeMin(space.Total) + r.ballast.GivenUp(ballast)
	r.decide(space.Free, limit)
	r.dir.mu.Lock()
	r.ample.Store((space.Free-limit)/reservedPart > largeReservation*int64(max(len(r.dir.logs), reservedLogs)))
	r.dir.mu.Unlock()
	if r.left.Store(math.MaxInt64); limit > 0 {
		r.left.Store(max(0, space.Free-limit))
	}
	missing := ballast - r.ballast.Size()
	if missing > 0 && space.Free-missing >= r.freeMin(space.Total) {
		r.fill(ballast)
	}
}

func (r *diskSpace) freeMin(total int64) int64 {
	if f := r.dir.store.options.Room.FreeMin; f != nil {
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
	if n := r.dir.store.options.Room.Ballast; n >= 0 {
		return n
	}
	return min(defaultBallast, s.Total/ballastShare)
}

// roomMargin is the least that must be free above the limit for refusals to end, in bytes: some batches.
const roomMargin = 2 << 20

// decide ends or begins the refusals. They end a little above the limit, and begin there if an append wants more than is left: so one does not follow the other.
func (r *diskSpace) decide(free, limit int64) {
	d, refusing := r.dir, r.refusal.Load() != nil
	margin := max(limit/16, roomMargin)
	hurried := r.hurried && limit > 0
	r.hurried = false
	switch {
	case !refusing && (free < limit || hurried && free < limit+margin):
		err := r.noRoom()
		r.refusal.Store(&err)
		d.logger().Error("disk is nearly full: rejecting produce requests; free up space or lower retention",
			slog.String("directory", d.path), slog.Int64("free", free), slog.Int64("limit", limit))
		d.store.wakeHousekeeper() // what may go is to go now
		r.changed()
	case refusing && free >= limit+margin:
		r.refusal.Store(nil)
		d.logger().Info("disk has free space again: accepting produce requests", slog.String("directory", d.path),
			slog.Int64("free", free), slog.Int64("limit", limit))
		r.changed()
	}
}

func (r *diskSpace) changed() {
	if f := r.dir.store.options.Room.Changed; f != nil {
		f()
	}
}

// fill has the ballast made. Its failing is no harm: there is room, and the next look tries again.
func (r *diskSpace) fill(size int64) {
	was := r.ballast.Size()
	if err := r.ballast.Fill(size); err != nil {
		r.dir.logger().Debug("cannot allocate the ballast file", slog.String("directory", r.dir.path),
			slog.Any("error", err))
		return
	}
	r.dir.logger().Debug("allocated the ballast file", slog.String("directory", r.dir.path), slog.Int64("bytes", size),
		slog.Int64("before", was))
}

// Full tells whether a directory's disk is, as far as clients are concerned: their appends are refused.
func (s *Store) Full() bool {
	for _, d := range s.dirs {
		if d.space.refusal.Load() != nil && d.err() == nil {
			return true
		}
	}
	return false
}

// Free is how many bytes the disk had left, when last looked at, that has most; 0 if none was looked at.
func (s *Store) Free() (most int64) {
	for _, d := range s.dirs {
		if d.err() == nil {
			most = max(most, d.space.free.Load())
		}
	}
	return most
}
