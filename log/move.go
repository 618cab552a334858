package log

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// MoveOptions is what Move wants besides the log.
type MoveOptions struct {
	// Rate is how many bytes a second may be copied, asked again and again; nil, or 0: as many as the disks can.
	Rate func() int64
	// Decided is called when the copy has nearly all. When it returns nil the cluster knows that the log is in the new directory: of two copies that a crash leaves that one counts. Nil: it knows by itself.
	Decided func() error
}

// Move brings a log into another log directory of the store while it is used (KIP-113). Its files are copied, whatever is appended meanwhile comes after them, and in a moment without syncs, and without appends for as long as a rename takes, the copy takes the place of the log. Readers keep what they have
// pinned. When it returns an error nothing has changed, and nothing is left of the copy.
//
// Errors: KAFKA_STORAGE_ERROR if a directory is offline, or goes so; the error of ctx or of Decided.
func (s *Store) Move(ctx context.Context, l *Log, to protocol.DirectoryID, o MoveOptions) error {
	m, err := s.beginMove(l, to, o)
	if err != nil || m == nil {
		return err
	}
	err = m.run(ctx)
	s.mu.Lock()
	delete(s.placement.moves, l.tp)
	s.mu.Unlock()
	if err != nil {
		m.abandon()
		return fmt.Errorf("move %s to %s: %w", l.tp, m.to.path, err)
	}
	s.logger.Info("replica has moved to another log directory", slog.String("partition", l.tp.String()), slog.String("from", m.from.path), slog.String("directory", m.to.path), slog.Int64("bytes", m.copied.Load()))
	return nil
}

// move is one log on its way.
type move struct {
	hurried  bool // see catchUp
	l        *Log
	from, to *directory
	path     string // the directory of the copy, until it gets the partition's name
	MoveOptions

	copies  []*copied    // in the order of the log's segments
	copied  atomic.Int64 // bytes
	reached atomic.Int64 // an offset that the copy has everything below of
	adopted bool         // the new directory's manifest lists the log
}

// beginMove gives nil if the log is there already.
func (s *Store) beginMove(l *Log, to protocol.DirectoryID, o MoveOptions) (*move, error) {
	if err := l.ensureLoaded(); err != nil {
		return nil, err
	}
	at := slices.IndexFunc(s.dirs, func(d *directory) bool { return d.meta.DirectoryID == to && d.err() == nil })
	if at < 0 {
		return nil, storageError(fmt.Errorf("log directory %s is not online", to))
	}
	m := &move{l: l, from: l.dir(), to: s.dirs[at], MoveOptions: o}
	m.path = m.to.join(futureDirName(l.tp, protocol.NewID()))
	if m.from == m.to {
		return nil, nil
	}
	m.to.start()
	m.to.mu.Lock()
	_, taken := m.to.contents.partitions[l.tp]
	m.to.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if taken || s.placement.moves[l.tp] != nil || s.logs[l.tp] != l {
		return nil, protocol.Errorf(kerr.ReplicaNotAvailable,
			"%s is already moving between log directories, or an earlier copy is still being removed", l.tp)
	}
	s.placement.moves[l.tp] = m
	return m, m.to.err()
}

// tries bounds how often the last part begins anew because the log has rolled, or got too much, meanwhile. The second half of them refuses appends, which clients try again.
const tries = 20

func (m *move) run(ctx context.Context) error {
	if err := m.to.checkVacant(m.l.tp); err != nil {
		return m.toFailed(err)
	}
	if err := m.to.fs.MkdirAll(m.path); err != nil {
		return m.toFailed(err)
	}
	if err := m.catchUp(ctx); err != nil {
		return err
	}
	if m.Decided != nil {
		if err := m.Decided(); err != nil {
			return err
		}
	}
	for n := range tries {
		if err := m.catchUp(ctx); err != nil {
			return err
		}
		if done, err := m.finish(n >= tries/2); done || err != nil {
			return err
		}
	}
	return errors.New("the log grows faster than it can be copied; retry with less traffic or a higher throttle")
}

// catchUp copies until only little is missing. If the scheduler's turns do not keep up with the log, it does without.
func (m *move) catchUp(ctx context.Context) error {
	for last := int64(math.MaxInt64); ; {
		n, err := m.follow(ctx, true)
		if err != nil || n < maxTail {
			return err
		}
		m.hurried = m.hurried || n > last-last/4
		last = n
	}
}

// maxTail is how many bytes may be copied while no records are appended.
const maxTail = 256 << 10

// finish makes the copy durable and puts it into the log's place; false if there is more to copy first. What is acknowledged meanwhile waits for the new directory: Log.ioLock keeps the flusher away.
func (m *move) finish(refusing bool) (done bool, err error) {
	l := m.l
	if refusing {
		l.pauseAppends(true) // a truncation under way may end that
	}
	err = l.Flush()
	l.lockIO()
	defer l.unlockIO()
	defer l.pauseAppends(false)
	if err != nil {
		return false, err
	}
	if err := l.Err(); err != nil {
		return false, storageError(err)
	}
	if _, err := m.follow(context.Background(), false); err != nil {
		return false, err
	}
	if l.hasUnsyncedSegments() {
		return false, nil // its indexes are not written yet
	}
	// This follows the last copy of records, which may have markers.
	if err := (txnIndexes{l}).sync(); err != nil {
		return false, storageError(err)
	}
	next, err := m.complete()
	if err == nil {
		err = m.to.checkVacant(l.tp) // the copy may have taken hours
	}
	if err == nil {
		err = m.to.adopt(l)
		m.adopted = err == nil
	}
	if err != nil {
		return false, m.toFailed(err)
	}
	old := *l.segments.Load()
	if done, err = m.swap(next); !done {
		return false, err
	}
	l.recent.drop()
	l.takeUndeleted() // they go with the old directory
	defer m.to.store.mustOpen()()
	unsynced := vfs.AwaitSpace(func() error { return m.to.fs.SyncDir(m.to.path) })
	if isTransient(unsynced) {
		l.fail(unsynced)
	} else if unsynced != nil {
		m.to.fail(unsynced)
	}
	for _, s := range old {
		s.Close()
	}
	if err := m.to.err(); err != nil {
		l.fail(err) // it may have been told before the log was there
	}
	m.from.release(l, unsynced == nil && m.to.err() == nil)
	return true, nil
}

// hasUnsyncedSegments tells whether a segment was sealed and not synced yet.
func (l *Log) hasUnsyncedSegments() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.pending.sealed) > 0
}

// swap copies what was appended last, gives the copy its name, and has the log go on there. Nothing is appended meanwhile. False: something has changed that has to be copied first.
func (m *move) swap(next []*segment.Segment) (done bool, err error) {
	l := m.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Err(); err != nil {
		return false, storageError(err)
	}
	if !m.upToDate() || len(l.pending.sealed) > 0 {
		return false, nil
	}
	if n := len(next); n > 0 {
		if done, err := m.copyTail(next[n-1], m.copies[n-1]); !done {
			return false, m.toFailed(err)
		}
	}
	if err := l.arrivals.late.create(m.to.fs, m.path); err != nil { // the copy's arrivals lack the tail
		return false, m.toFailed(err)
	}
	final := m.to.join(l.tp.String())
	if err := m.to.fs.Rename(m.path, final); err != nil {
		return false, m.toFailed(err)
	}
	for _, s := range next {
		s.Renamed(final)
	}
	l.location.Store(&location{m.to, final})
	l.setSegments(next)
	l.pending.newFiles, l.epochs.changed, l.appending.unchanged = true, true, false
	m.to.mu.Lock()
	m.to.logs[l.tp] = l
	m.to.mu.Unlock()
	return true, nil
}

// copyTail appends to the copy of the active segment what it lacks. False: that is too much, or ends a transaction, which the segment has to learn in its own way.
func (m *move) copyTail(next *segment.Segment, c *copied) (done bool, err error) {
	size := c.source.Size() - c.size
	if size == 0 {
		return true, nil
	}
	if size > maxTail {
		return false, nil
	}
	tail := make([]byte, size)
	if err := c.read(tail); err != nil {
		return false, err
	}
	var h batch.Header
	for rest := tail; len(rest) > 0; rest = rest[h.Size():] {
		if err := batch.ParseHeader(rest, &h); err != nil {
			return false, err
		}
		if h.Attributes.Control() {
			return false, nil
		}
	}
	if err := next.Write(tail, false); err != nil {
		return false, err
	}
	for rest := tail; len(rest) > 0; rest = rest[h.Size():] {
		if err := batch.ParseHeader(rest, &h); err != nil {
			panic(err) // it could be read a moment ago
		}
		next.Added(&h, m.l.config.Load().IndexIntervalBytes)
	}
	return true, nil
}

// toFailed is the error of a move whose new directory does not take it. What is more than lack of space is that
// directory's end; the log goes on where it is.
func (m *move) toFailed(err error) error {
	if err == nil {
		return nil
	}
	var wire *kerr.Error
	if !errors.As(err, &wire) && !isTransient(err) {
		m.to.markFailed(err)
	}
	return storageError(err)
}

// abandon removes what there is of the copy.
func (m *move) abandon() {
	m.to.reportFailure()
	for _, c := range m.copies {
		c.close()
	}
	if m.to.err() != nil {
		return
	}
	if m.adopted {
		defer m.to.store.mustOpen()()
		if err := vfs.AwaitSpace(func() error { return m.to.manifest.remove(m.l.tp) }); err != nil {
			m.to.fail(err)
		}
		m.to.mu.Lock()
		delete(m.to.contents.partitions, m.l.tp)
		m.to.mu.Unlock()
		m.to.checkpoints.markDirty()
	}
	m.to.removeLater(0, m.path)
}

// Moved tells how far the copy of a log is: its bytes, and how many offsets it lacks.
func (s *Store) Moved(l *Log) (size, lag int64) {
	s.mu.Lock()
	m := s.placement.moves[l.tp]
	s.mu.Unlock()
	if m == nil {
		return 0, int64(l.LogEndOffset())
	}
	return m.copied.Load(), max(0, int64(l.LogEndOffset())-m.reached.Load())
}

// Prefer has a partition that is nowhere yet begin in a directory, if the cluster does not know better.
func (s *Store) Prefer(tp protocol.TopicPartition, dir protocol.DirectoryID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.logs[tp] == nil {
		s.placement.preferred[tp] = dir
	}
}

// Futures are the partitions that were on their way to another directory when the last run ended, with that directory. Nothing goes on by itself.
func (s *Store) Futures() map[protocol.TopicPartition]protocol.DirectoryID {
	all := map[protocol.TopicPartition]protocol.DirectoryID{}
	for _, d := range s.dirs {
		for _, tp := range d.contents.futures {
			all[tp] = d.meta.DirectoryID
		}
	}
	return all
}
