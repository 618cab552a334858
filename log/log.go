package log

import (
	"context"
	"errors"
	"hash/fnv"
	"log/slog"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"ottla/log/producer"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/protocol"
)

// Log is one partition's records. All methods are safe for concurrent use; appends are ordered by the callers' arrival. The first use loads what is on disk.
type Log struct {
	tp       protocol.TopicPartition
	id       protocol.TopicID
	seat     atomic.Pointer[seat] // another one when the log has moved; who has the token, or mu, finds it still
	observer Observer

	demand  demand // of who opened it, before the first use
	config  atomic.Pointer[Config]
	loaded  atomic.Bool
	offline atomic.Pointer[error]

	segments atomic.Pointer[[]*segment.Segment] // ascending and immutable; the last one is written to; empty before the first append
	start    startOffsets
	end      atomic.Int64 // log end offset; stored after everything below it is readable
	durable  atomic.Int64 // durable end offset
	cleaned  atomic.Int64 // see cleaned.go
	recent   recent
	arrivals arrivals

	// undeleted has the segments that retention has dropped, and whose files a full disk has refused to delete.
	// It changes only under turn.
	undeleted atomic.Pointer[[]*segment.Segment]

	corruption  corruption
	unconfirmed unconfirmedOffsets
	cleaning    cleanerState
	flushing    flushState
	cache       cacheState

	unstable  atomic.Pointer[unstable] // see stable.go; nil: no transaction holds the last stable offset back
	committed atomic.Int64             // the high watermark that LastStable was last asked for, while one does

	turn chan struct{} // the token of who loads, syncs or reshapes the files

	newestSnapshot protocol.Offset // of the producer snapshots on disk; belongs to who has the token

	// cachedSnapshotsTo is the offset up to which a killed process may have left producer snapshots in the page
	// cache. Guarded by turn.
	cachedSnapshotsTo protocol.Offset

	lap uint64 // the newest lap of the redo log that has records of this log, 0 if none has; belongs to who writes there

	mu        sync.Mutex
	reshaping bool // segments are being replaced: no appends
	asFound   bool // nothing was appended or cut since the log was loaded after a clean stop
	usedTxn   bool // a transactional or control batch was appended or replayed since the start
	epochs    epochs
	reign     protocol.LeaderEpoch // the newest that has begun since the start, whoever leads in it: older leaderships change nothing any more
	producers producer.State
	pending   pending
	appends   int64 // records since the last flush

	rollAfterMs   int64 // segment.ms less this partition's jitter
	sinceSnapshot int64 // bytes appended since a producer snapshot was captured
}

// pending is what the next flush has to do besides the active segment's bytes.
type pending struct {
	folder    bool               // the folder is new: manifest, its own name
	names     bool               // files in the folder are new
	sealed    []*segment.Segment // not synced since they were rolled, oldest first
	snapshots []snapshot         // captured when a segment was rolled
	// redoOnly is how many of the active segment's durable bytes the disk has only in the redo log. It steers the
	// write-back, and is negative while that is ahead of the flushes. No sync relies on it.
	redoOnly int64
	// Records from epochsFrom on are durable, and the checkpoint of epochs may not know of theirs: recovery has to read them.
	epochs     bool
	epochsFrom protocol.Offset
}

func newLog(d *directory, tp protocol.TopicPartition, id protocol.TopicID, c Config, o Observer) *Log {
	l := &Log{tp: tp, id: id, observer: o, turn: make(chan struct{}, 1)}
	l.corruption.log = l
	l.seat.Store(&d.unseated)
	l.config.Store(d.store.shared(c))
	l.segments.Store(&noSegments)
	return l
}

// noSegments is those of all logs that were never written to.
var noSegments []*segment.Segment

// seat is where a log is: a log directory, and the folder in it. The path is made when it is needed: most logs were never written to, and share a seat without one.
type seat struct {
	dir  *directory
	path string
}

func (l *Log) dir() *directory { return l.seat.Load().dir }

func (l *Log) path() string {
	s := l.seat.Load()
	if s.path != "" {
		return s.path
	}
	own := &seat{s.dir, s.dir.join(l.tp.String())}
	l.seat.CompareAndSwap(s, own) // or it has moved meanwhile
	return own.path
}

// TopicPartition names the partition.
func (l *Log) TopicPartition() protocol.TopicPartition { return l.tp }

// TopicID is the topic's id.
func (l *Log) TopicID() protocol.TopicID { return l.id }

// Directory is the log directory that holds the log.
func (l *Log) Directory() string { return l.dir().path }

// DirectoryID is that directory's id; zero before Format.
func (l *Log) DirectoryID() protocol.DirectoryID { return l.dir().meta.DirectoryID }

// LogStartOffset is the first offset that may be read.
func (l *Log) LogStartOffset() protocol.Offset {
	_ = l.ensure() // a log that cannot be loaded is empty; whoever uses it meets the error
	return l.start.log()
}

// LogEndOffset is one past the last record.
func (l *Log) LogEndOffset() protocol.Offset {
	_ = l.ensure()
	return protocol.Offset(l.end.Load())
}

// DurableEndOffset is the end of what survives a power cut: Observer.Durable tells when it moves on. It falls only when the log is truncated.
func (l *Log) DurableEndOffset() protocol.Offset {
	_ = l.ensure()
	return protocol.Offset(l.durable.Load())
}

// Size is the bytes of all segments.
func (l *Log) Size() int64 {
	if l.ensure() != nil {
		return 0
	}
	return l.size()
}

// size is Size of a log that is loaded.
func (l *Log) size() (n int64) {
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
	l.reckonRoll()
	if old.Copied() && (!c.Copied() || c.Mirror.Forced) {
		l.flushing.lag.Store(uint32(Current)) // the copier may have been catching up
	}
	if old.Tiering != c.Tiering && l.loaded.Load() {
		l.followTiering()
		if old.cleanedLocally() && c.Tiering.Enabled {
			l.takeTurn() // waits for a swap that the cleaner has begun
			l.endTurn()
		}
	}
	if !c.Durable {
		l.writeOut() // what was awaited until now is told of at once from here on
	}
}

// writeOut has the file take what waits in memory. A flush meets what is wrong.
func (l *Log) writeOut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if active := l.active(); active != nil {
		_ = active.WriteOut()
	}
}

// reckonRoll follows the configuration in force.
func (l *Log) reckonRoll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rollAfterMs = l.segmentMs(l.config.Load())
}

// Err is why the log is offline, nil if it is not.
func (l *Log) Err() error {
	if p := l.offline.Load(); p != nil {
		return *p
	}
	return l.dir().err()
}

// ensure loads the log on first use. The error is for the caller's client.
func (l *Log) ensure() error {
	if !l.loaded.Load() {
		if err := l.loadOnce(); err != nil {
			return storageError(err)
		}
	}
	if err := l.Err(); err != nil {
		return storageError(err)
	}
	return nil
}

// fail takes the log offline, once.
func (l *Log) fail(err error) {
	if !l.offline.CompareAndSwap(nil, &err) {
		return
	}
	l.loaded.Store(true) // the observer may ask for offsets while the log is being loaded
	if errors.Is(err, ErrClosed) {
		return
	}
	level := slog.LevelError
	if l.dir().err() != nil {
		level = slog.LevelDebug // the directory has said it for all of them
	}
	said := append([]any{slog.String("partition", l.tp.String()), slog.String("directory", l.dir().path), slog.Any("error", err)}, damagePlace(err)...)
	l.dir().logger().Log(context.Background(), level, "log is offline", said...)
	if errors.Is(err, ErrDamaged) {
		l.dir().metrics().damaged()
	}
	l.observer.Offline(l, err)
}

// active is the segment that is written to, nil before the first append.
func (l *Log) active() *segment.Segment {
	segs := *l.segments.Load()
	if len(segs) == 0 {
		return nil
	}
	return segs[len(segs)-1]
}

// segmentAt is the index of the segment that holds offset: the last whose base is not above it, -1 if there is none.
func segmentAt(segs []*segment.Segment, offset protocol.Offset) int {
	// Nearly always it is the last one.
	if n := len(segs); n > 0 && segs[n-1].Base() <= offset {
		return n - 1
	}
	return sort.Search(len(segs), func(i int) bool { return segs[i].Base() > offset }) - 1
}

// LatestEpoch is the newest leader epoch that the log knows, -1 if there is none.
func (l *Log) LatestEpoch() protocol.LeaderEpoch {
	_ = l.ensure()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.latest()
}

// EpochEnd is where the records of the leader epoch wanted end, with the largest epoch not above it that the log knows; (-1, -1) if that is not known (KIP-101, KIP-279).
func (l *Log) EpochEnd(wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset) {
	_ = l.ensure()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.epochs.endOf(wanted, protocol.Offset(l.end.Load()))
}

// BeginEpoch notes that epoch begins at the log's end, before any record of it, and tells where that is: a new leader does so when it takes over. Appends of older epochs
// are refused from then on. What recovery took for records of a newer epoch than the leader's is cut off before.
//
// Errors: NOT_LEADER_OR_FOLLOWER if a newer one has begun meanwhile, here or at another leader: the history of that may not be touched; KAFKA_STORAGE_ERROR.
func (l *Log) BeginEpoch(epoch protocol.LeaderEpoch) (start protocol.Offset, err error) {
	if err := l.ensure(); err != nil {
		return protocol.NoOffset, err
	}
	if err := l.dropNewer(epoch); err != nil {
		return protocol.NoOffset, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if epoch < l.reign {
		return protocol.NoOffset, l.over(epoch)
	}
	l.reign = epoch
	l.flushing.lag.Store(uint32(Current))
	l.cache.standby.Store(false)
	start = protocol.Offset(l.end.Load())
	l.epochs.assign(epoch, start)
	if sabotage.On(sabotage.ForgetAtFailover) {
		l.producers = producer.State{}
		l.noteUnstable()
	}
	return start, nil
}

func nowMs() int64 { return time.Now().UnixMilli() }

// segmentMs is segment.ms less a jitter that is a fixed share of segment.jitter.ms for each partition, so that partitions that began together do not roll together.
// Records of a compacted topic are not to wait longer than max.compaction.lag.ms, and what is in the active segment waits.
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
