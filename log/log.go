package log

import (
	"context"
	"errors"
	"hash/fnv"
	"log/slog"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"ottla/log/producer"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/protocol"
)

// Log is one partition's records. All methods are safe for concurrent use. The first use loads the log from the disk.
type Log struct {
	tp       protocol.TopicPartition
	id       protocol.TopicID
	observer Observer
	location atomic.Pointer[location] // replaced when the log moves; stable while ioLock or mu is held
	config   atomic.Pointer[Config]
	status   logStatus

	// Readers use these without a lock.
	segments atomic.Pointer[[]*segment.Segment] // an immutable list in offset order; empty before the first append
	start    startOffsets
	end      atomic.Int64 // the log end offset; stored after everything below it is readable
	durable  atomic.Int64 // the durable end offset
	recent   recent
	cache    cacheState

	// ioLock is held while the log's files are loaded, synced or replaced. Appends and reads do not wait for it.
	ioLock    semaphore
	flushing  flushState
	snapshots snapshotState

	// Retention, compaction and scrubbing.
	arrivals   arrivals
	undeleted  atomic.Pointer[[]*segment.Segment] // expired, but a full disk refused the deletion; changes under ioLock
	cleaning   cleanerState
	corruption corruption

	reclaimBelow atomic.Int64 // the log start offset at the last reclaimTrimmed

	// mu orders appends. It is held across a write to the page cache, but not across a flush.
	mu           sync.Mutex
	appending    appendState
	epochs       epochs
	producers    producer.State
	transactions transactionState
	pending      pendingFlush
}

// logStatus is a log's place in its life: first unloaded, then online, and in the end offline.
type logStatus struct {
	demand  demand // what the owner requires of recovery; set before the first use
	loaded  atomic.Bool
	offline atomic.Pointer[error] // the reason; set once
}

func (s *logStatus) isOnline() bool { return s.loaded.Load() && s.offline.Load() == nil }

func newLog(d *directory, tp protocol.TopicPartition, id protocol.TopicID, c Config, o Observer) *Log {
	l := &Log{tp: tp, id: id, observer: o, ioLock: newSemaphore()}
	l.corruption.log = l
	l.location.Store(&d.sharedLocation)
	l.config.Store(d.store.shared(c))
	l.segments.Store(&noSegments)
	return l
}

// noSegments is shared by all logs that were never written to.
var noSegments []*segment.Segment

// location is a log directory, and the path of a partition's directory in it. Most logs are never written to, so they
// share a location without a path until they need one.
type location struct {
	dir  *directory
	path string
}

func (l *Log) dir() *directory { return l.location.Load().dir }

func (l *Log) path() string {
	s := l.location.Load()
	if s.path != "" {
		return s.path
	}
	own := &location{s.dir, s.dir.join(l.tp.String())}
	l.location.CompareAndSwap(s, own) // fails if the log has moved meanwhile
	return own.path
}

// TopicPartition names the partition.
func (l *Log) TopicPartition() protocol.TopicPartition { return l.tp }

// TopicID is the topic's id.
func (l *Log) TopicID() protocol.TopicID { return l.id }

// DirectoryID returns the id of the log directory that holds the log. It is zero before Format.
func (l *Log) DirectoryID() protocol.DirectoryID { return l.dir().meta.DirectoryID }

// LogStartOffset is the first offset that may be read.
func (l *Log) LogStartOffset() protocol.Offset {
	_ = l.ensureLoaded() // a log that cannot be loaded looks empty; reads and appends return the error
	return l.start.log()
}

// LogEndOffset is one past the last record.
func (l *Log) LogEndOffset() protocol.Offset {
	_ = l.ensureLoaded()
	return protocol.Offset(l.end.Load())
}

// DurableEndOffset is the offset below which records survive a power loss. Observer.Durable reports when it advances.
// It falls only when the log is truncated.
func (l *Log) DurableEndOffset() protocol.Offset {
	_ = l.ensureLoaded()
	return protocol.Offset(l.durable.Load())
}

// Size is the bytes of all segments.
func (l *Log) Size() int64 {
	if l.ensureLoaded() != nil {
		return 0
	}
	return l.LoadedSize()
}

// LoadedSize is Size without loading the log: 0 until it has been used or checked for retention.
func (l *Log) LoadedSize() (n int64) {
	for _, s := range *l.segments.Load() {
		n += s.Size()
	}
	return n
}

// Config is the configuration in force.
func (l *Log) Config() Config { return *l.config.Load() }

// SetConfig changes the configuration, from the next append on. When tiering is switched off, the log start
// offset rises to the local start offset. When it is switched on, compaction changes no segment once the
// call has returned.
func (l *Log) SetConfig(c Config) {
	old := l.config.Swap(l.dir().store.shared(c))
	l.updateRollTime()
	if old.Copied() && (!c.Copied() || c.Mirror.Forced) {
		l.flushing.lag.Store(uint32(Current)) // the copier may have been catching up
	}
	if old.Tiering != c.Tiering && l.status.loaded.Load() {
		l.followTiering()
		if old.cleanedLocally() && c.Tiering.Enabled {
			l.lockIO() // waits for a swap that the cleaner has begun
			l.unlockIO()
		}
	}
	if !c.Durable {
		l.writeOut() // from here on, appends are acknowledged without a flush
	}
}

// writeOut writes the records that wait in memory to the active segment. The next flush reports any error.
func (l *Log) writeOut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if active := l.active(); active != nil {
		_ = active.WriteOut()
	}
}

func (l *Log) updateRollTime() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.appending.rollAfterMs = l.segmentMs(l.config.Load())
}

// Err is why the log is offline, nil if it is not.
func (l *Log) Err() error {
	if p := l.status.offline.Load(); p != nil {
		return *p
	}
	return l.dir().err()
}

// ensureLoaded loads the log on first use. If the log is offline, it returns KAFKA_STORAGE_ERROR.
func (l *Log) ensureLoaded() error {
	if !l.status.loaded.Load() {
		if err := l.loadOnce(); err != nil {
			return storageError(err)
		}
	}
	if err := l.Err(); err != nil {
		return storageError(err)
	}
	return nil
}

// fail takes the log offline and tells the observer. Only the first call has an effect.
func (l *Log) fail(err error) {
	if !l.status.offline.CompareAndSwap(nil, &err) {
		return
	}
	l.status.loaded.Store(true) // the observer may ask for offsets while the log is being loaded
	if errors.Is(err, ErrClosed) {
		return
	}
	level := slog.LevelError
	if l.dir().err() != nil {
		level = slog.LevelDebug // the directory has logged one error for all its logs
	}
	attrs := []any{
		slog.String("partition", l.tp.String()), slog.String("directory", l.dir().path), slog.Any("error", err),
	}
	l.dir().logger().Log(context.Background(), level, "log is offline", append(attrs, corruptionAttrs(err)...)...)
	if errors.Is(err, ErrCorrupt) {
		l.dir().metrics().foundCorruptLog()
	}
	l.observer.Offline(l, err)
}

// active returns the segment that takes appends, or nil before the first append.
func (l *Log) active() *segment.Segment {
	segs := *l.segments.Load()
	if len(segs) == 0 {
		return nil
	}
	return segs[len(segs)-1]
}

// has reports whether s is still a segment of the log.
func (l *Log) has(s *segment.Segment) bool {
	segs := *l.segments.Load()
	i := segmentAt(segs, s.Base())
	return i >= 0 && segs[i] == s
}

// hasClosed reports whether group is a run of the log's segments, without the active one. The caller holds Log.ioLock.
func (l *Log) hasClosed(group []*segment.Segment) bool {
	segs := *l.segments.Load()
	at := slices.Index(segs, group[0])
	return at >= 0 && at+len(group) < len(segs) && slices.Equal(segs[at:at+len(group)], group)
}

// segmentAt returns the index of the last segment whose base is not above offset, or -1 if there is none.
func segmentAt(segs []*segment.Segment, offset protocol.Offset) int {
	// Nearly always it is the last one.
	if n := len(segs); n > 0 && segs[n-1].Base() <= offset {
		return n - 1
	}
	return sort.Search(len(segs), func(i int) bool { return segs[i].Base() > offset }) - 1
}

// LatestEpoch is the newest leader epoch that the log knows, -1 if there is none.
func (l *Log) LatestEpoch() protocol.LeaderEpoch {
	_ = l.ensureLoaded()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.latest()
}

// EpochEnd returns the largest known leader epoch that is not above wanted, and the offset at which its records end
// (KIP-101, KIP-279). It returns (-1, -1) if that is not known.
func (l *Log) EpochEnd(wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset) {
	_ = l.ensureLoaded()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.endOf(wanted, protocol.Offset(l.end.Load()))
}

// BeginEpoch is called by a new leader. It records that the epoch begins at the log end offset, and returns that
// offset. From then on the log refuses appends of older epochs. Recovered batches that claim a newer epoch are corrupt,
// and are truncated first.
//
// Errors: NOT_LEADER_OR_FOLLOWER if a newer epoch has begun, on this broker or another; KAFKA_STORAGE_ERROR.
func (l *Log) BeginEpoch(epoch protocol.LeaderEpoch) (start protocol.Offset, err error) {
	if err := l.ensureLoaded(); err != nil {
		return protocol.NoOffset, err
	}
	if err := l.dropNewer(epoch); err != nil {
		return protocol.NoOffset, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.appending.beginEpoch(epoch) {
		return protocol.NoOffset, l.supersededError(epoch)
	}
	l.flushing.lag.Store(uint32(Current))
	l.cache.standby.Store(false)
	start = protocol.Offset(l.end.Load())
	l.epochs.assign(epoch, start)
	if sabotage.On(sabotage.ForgetAtFailover) {
		l.producers = producer.State{}
		l.transactions.update(&l.producers)
	}
	return start, nil
}

func nowMs() int64 { return time.Now().UnixMilli() }

// segmentMs returns the age at which the active segment is rolled. Each partition subtracts a fixed share of
// segment.jitter.ms, so that partitions that were created together do not roll together. The cleaner skips the active
// segment, so max.compaction.lag.ms limits the age too.
func (l *Log) segmentMs(c *Config) int64 {
	ms := c.SegmentMs
	if c.Compact && c.MaxCompactionLagMs > 0 {
		ms = min(ms, c.MaxCompactionLagMs)
	}
	if c.SegmentJitterMs <= 0 {
		return ms
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(l.tp.String()))
	return ms - int64(h.Sum32())%min(c.SegmentJitterMs, ms)
}
