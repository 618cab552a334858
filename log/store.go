package log

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/log/checkpoint"
	"ottla/log/compact"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// StoreOptions is what a Store needs. FS, Dirs and Logger are required.
type StoreOptions struct {
	FS      vfs.FS
	Dirs    []string // log.dirs; made if they do not exist
	Logger  *slog.Logger
	Metrics *Metrics // nil: not measured

	RetentionCheck     time.Duration // log.retention.check.interval.ms; 0: five minutes
	RetentionDelay     time.Duration // log.initial.task.delay.ms, before the first check; 0: RetentionCheck
	ProducerCheck      time.Duration // producer.id.expiration.check.interval.ms; 0: RetentionCheck
	Checkpoint         time.Duration // log.flush.offset.checkpoint.interval.ms, but five seconds at most: what a crash makes us read lies past the recovery points
	ProducerExpiration time.Duration // producer.id.expiration.ms; 0: a day
	MaxProducers       int           // producer ids of all logs, beyond which idle ones expire early; 0: no limit
	OpenFiles          int           // idle files that stay open; 0: 1024
	MaxOpenFiles       int           // descriptors for everything in the log directories (see descriptors.go); 0: no limit
	WriteBehindBytes   int           // records that may wait in memory for the page cache; 0: 16 MiB
	DirectBytes        int           // memory for direct writes and their readers (see cache.go); 0: WriteBehindBytes
	Scrub              Scrub
	DiskSpace          DiskSpaceOptions
	Failed             func()                // told when a directory has gone offline; nil: nobody is
	Cordoned           func(dir string) bool // tells whether a directory is to get no new partitions; nil: none is

	CleanerOff bool // log.cleaner.enable is false: nothing is compacted
	Cleaner    CleanerOptions

	// Staging is for a caller that fills new directories, and discards them unless Close succeeds. Only Close
	// writes the offset checkpoints, which list all partitions.
	Staging bool
	// SetAside keeps the segments that a tiered log gives up without the consent of its Custodian. The caller removes
	// each of Store.Asides once tiered storage is known to have its records.
	SetAside bool
}

const maxCheckpoint = 5 * time.Second

func (o *StoreOptions) setDefaults() {
	if o.RetentionCheck <= 0 {
		o.RetentionCheck = 5 * time.Minute
	}
	if o.Checkpoint <= 0 || o.Checkpoint > maxCheckpoint {
		o.Checkpoint = maxCheckpoint
	}
	if o.ProducerExpiration <= 0 {
		o.ProducerExpiration = 24 * time.Hour
	}
	if o.Scrub.Period <= 0 {
		o.Scrub.Period = 7 * 24 * time.Hour
	}
	if o.OpenFiles <= 0 {
		o.OpenFiles = 1024
	}
	if o.WriteBehindBytes <= 0 {
		o.WriteBehindBytes = 16 << 20
	}
	if o.DirectBytes <= 0 {
		o.DirectBytes = o.WriteBehindBytes
	}
}

// Store is the log directories of this node and the logs in them.
type Store struct {
	fs      *vfs.Reserve
	watch   *vfs.Watch
	files   *segment.Files
	logger  *slog.Logger
	metrics *Metrics
	options StoreOptions
	dirs    []*directory

	descriptors descriptors
	direct      directPolicy
	localChecks localChecks
	startSaves  startSaves
	scrubber    scrubber

	producerRefusals producerRefusals

	cleaning atomic.Pointer[CleanerOptions]
	pace     *compact.Pace

	wake   chan struct{}          // one token: the housekeeper has something new
	dead   chan struct{}          // closed when the last directory is offline
	config atomic.Pointer[Config] // see shared
	ended  sync.Once              // closes dead
	before protocol.BrokerEpoch   // see Previous
	clock  checkpoint.Clock       // as of the opening

	mu        sync.Mutex
	logs      map[protocol.TopicPartition]*Log
	removals  removals
	placement placement
}

const (
	// behindChunk is the unit in which logs take memory of StoreOptions.WriteBehindBytes.
	behindChunk = 16 << 10
	// behindPiece is what a write is worth waiting for: bytes that begin and end on such a boundary get large folios in the page cache, which cost a third of what single pages do.
	behindPiece = 512 << 10
)

// OpenStore locks the directories and reads what they say about themselves. On an error nothing has been changed in any of them, but that a missing one was made.
func OpenStore(o StoreOptions) (*Store, error) {
	o.setDefaults()
	watch := vfs.NewWatch(o.FS)
	opener := &vfs.Opener{FS: watch}
	reserve := vfs.NewReserve(opener, isClientSegment)
	s := &Store{
		fs: reserve, watch: watch, files: segment.NewFiles(reserve, o.OpenFiles), logger: o.Logger, metrics: o.Metrics, options: o,
		wake: make(chan struct{}, 1), removals: removals{wake: make(chan struct{}, 1)}, dead: make(chan struct{}),
		logs: map[protocol.TopicPartition]*Log{}, pace: compact.NewPace(0),
	}
	s.placement = placement{
		store: s, moves: map[protocol.TopicPartition]*move{}, preferred: map[protocol.TopicPartition]protocol.DirectoryID{},
	}
	s.localChecks.store = s
	s.scrubber = scrubber{s, make(chan struct{}, 1)}
	behind := vfs.NewBehind(o.WriteBehindBytes/behindChunk, behindChunk, behindPiece)
	s.direct = directPolicy{busyBytes: busyBytes, used: make(chan struct{}, 1)}
	behind.AllowDirect(directWrites(&o))
	s.files.WriteBehind(behind)
	s.limitDescriptors(opener)
	s.SetCleaner(o.Cleaner)
	if len(o.Dirs) == 0 {
		return nil, errors.New("no log directories")
	}
	err := s.openDirectories(o.Dirs)
	if err == nil {
		err = s.check()
	}
	for _, d := range s.dirs {
		if err == nil && d.err() == nil {
			err = d.manifest.open()
		}
	}
	for _, d := range s.dirs {
		if err == nil && d.err() == nil {
			err = d.identifyPartitionDirs()
		}
	}
	if err != nil {
		s.unlock()
		return nil, err
	}
	s.before, s.clock = s.previous(), runningAt(s.readClock(), nowMs())
	s.metrics.observe(s)
	if s.metrics != nil {
		watch.Syncs = s.observeSync
	}
	return s, nil
}

// FS returns the file system for all writers in the log directories. It reports stalls, and gives ballast to the writes
// that must not fail. With StoreOptions.MaxOpenFiles it also waits for a descriptor, because the quorum cannot retry
// its writes.
func (s *Store) FS() vfs.FS {
	if s.options.MaxOpenFiles <= 0 {
		return s.fs
	}
	// s.fs waits already for the files of the metadata log, and two waits would multiply.
	return &vfs.Opener{FS: s.fs, Critical: func(name string) bool { return !inMetadataLog(name) }}
}

// check finds directories that do not belong together.
func (s *Store) check() error {
	var first *directory
	for _, d := range s.dirs {
		if d.meta.ClusterID == "" {
			continue
		}
		if first == nil {
			first = d
			continue
		}
		if d.meta.ClusterID != first.meta.ClusterID || d.meta.NodeID != first.meta.NodeID {
			return fmt.Errorf("%s belongs to cluster %s, node %d, but %s belongs to cluster %s, node %d: %w",
				first.path, first.meta.ClusterID, first.meta.NodeID, d.path, d.meta.ClusterID, d.meta.NodeID, errMismatch)
		}
		if d.meta.DirectoryID == first.meta.DirectoryID {
			return fmt.Errorf("%s and %s have the same directory id %s: %w", first.path, d.path, d.meta.DirectoryID, errMismatch)
		}
	}
	return nil
}

func (s *Store) unlock() {
	for _, d := range s.dirs {
		d.unmount()
		if d.lock == nil {
			continue // it could not be read
		}
		if err := d.lock.Close(); err != nil {
			s.logger.Warn("cannot unlock log directory", slog.String("directory", d.path), slog.Any("error", err))
		}
	}
}

// PartitionDirs lists the partitions' directories by topic and partition, including those that should exist and are
// missing.
func (s *Store) PartitionDirs() []PartitionDir {
	var out []PartitionDir
	for _, d := range s.dirs {
		d.mu.Lock()
		for tp, id := range d.contents.partitions {
			out = append(out, PartitionDir{
				Topic: tp.Topic, Partition: tp.Partition, ID: id, Directory: d.path, Unproven: d.contents.unproven[tp],
			})
		}
		for tp, id := range d.manifest.listed {
			if _, ok := d.contents.partitions[tp]; !ok {
				out = append(out, PartitionDir{
					Topic: tp.Topic, Partition: tp.Partition, ID: id, Directory: d.path, Missing: true,
				})
			}
		}
		d.mu.Unlock()
	}
	slices.SortFunc(out, func(a, b PartitionDir) int {
		if c := strings.Compare(a.Topic, b.Topic); c != 0 {
			return c
		}
		return int(a.Partition) - int(b.Partition)
	})
	return out
}

// HasDirectory reports whether a partition has a directory, and whether the checkpoints count for it. They do not
// before its first flush, or once its deletion has begun.
func (s *Store) HasDirectory(tp protocol.TopicPartition) (exists, checkpointed bool) {
	for _, d := range s.dirs {
		exists, checkpointed = exists || d.knows(tp), checkpointed || d.manifest.has(tp)
	}
	return exists, checkpointed
}

// Open returns the log of a partition that is not open yet. The log is loaded on first use. A new one has no directory
// before its first append.
//
// Errors: INCONSISTENT_TOPIC_ID if the directory on disk belongs to another topic of the name, KAFKA_STORAGE_ERROR if
// no log directory is online.
func (s *Store) Open(tp protocol.TopicPartition, id protocol.TopicID, c Config, o Observer) (*Log, error) {
	return s.OpenIn(protocol.DirectoryID{}, tp, id, c, o)
}

// OpenIn is Open of a log that is known to be in a directory, if that is not zero: unless it is on disk elsewhere it is opened there or, while that is not online, not at all. Copies in other directories are removed.
func (s *Store) OpenIn(dir protocol.DirectoryID, tp protocol.TopicPartition, id protocol.TopicID, c Config, o Observer) (*Log, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.logs[tp] != nil {
		return nil, fmt.Errorf("open log %s: already open", tp)
	}
	if wish := s.placement.preferred[tp]; dir.IsZero() && slices.Contains(s.Directories(), wish) {
		dir = wish
	}
	delete(s.placement.preferred, tp)
	d, err := s.placement.choose(dir, tp, id)
	if err != nil {
		return nil, fmt.Errorf("open log %s: %w", tp, err)
	}
	l := newLog(d, tp, id, c, o)
	s.logs[tp] = l
	d.mu.Lock()
	d.logs[tp] = l
	d.mu.Unlock()
	return l, nil
}

// shared is a copy of c, the one that the log before got if that has the same: most topics set nothing of their own, and a partition that nobody writes to is to cost little.
func (s *Store) shared(c Config) *Config {
	if last := s.config.Load(); last != nil && *last == c {
		return last
	}
	own := c
	s.config.Store(&own)
	return &own
}

// FlushIsDue tells whether RunFlush has something to do. It is cheap.
func (s *Store) FlushIsDue() bool {
	for _, d := range s.dirs {
		if d.flusher.inlineRequested.Load() {
			return true
		}
	}
	return false
}

// RunFlush runs the group commit that Log.RequestInlineFlush has asked for, on the caller's goroutine if the disks are
// quick and idle. Otherwise, and while the flush waits for more appends (see commitWindow), it leaves that to a later
// call or to Run.
func (s *Store) RunFlush() {
	// The caller takes the first directory. The flushers of the others start meanwhile.
	first := true
	for _, d := range s.dirs {
		if len(s.dirs) > 1 && d.flusher.inlineCommitIsDue() {
			if !first {
				d.flusher.wakeUp()
			}
			first = false
		}
	}
	for _, d := range s.dirs {
		d.flusher.commitInline()
	}
}

// Run flushes, retains, compacts, checkpoints and removes until ctx ends; it watches the disks. It is called once.
//
// Errors: errOffline when the last directory has failed; there is nothing left to run for.
func (s *Store) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, d := range s.dirs {
		d.start()
	}
	var wg sync.WaitGroup
	for _, d := range s.dirs {
		wg.Go(func() { d.flusher.run(ctx) })
		wg.Go(func() { d.disk.run(ctx) })
	}
	for _, d := range s.dirs {
		wg.Go(func() { d.space.run(ctx) })
	}
	for _, d := range s.dirs {
		wg.Go(func() { d.redo.run(ctx) })
	}
	wg.Go(func() { s.runHousekeeper(ctx) })
	wg.Go(func() { s.runRemovals(ctx) })
	wg.Go(func() { s.flushPinned(ctx) })
	wg.Go(func() { s.releaseTails(ctx) })
	wg.Go(func() { s.scrubber.run(ctx) })
	wg.Go(func() { s.watchStalls(ctx) })
	if !s.options.CleanerOff {
		wg.Go(func() { newCleaner(s).run(ctx) })
	}
	var err error
	select {
	case <-ctx.Done():
	case <-s.dead:
		err = s.dirs[len(s.dirs)-1].err()
		cancel()
	}
	wg.Wait()
	if err != nil {
		return fmt.Errorf("%w: %w", errOffline, err)
	}
	return nil
}

// directoryFailed ends Run if there is nothing left to run for.
func (s *Store) directoryFailed() {
	if s.options.Failed != nil {
		s.options.Failed()
	}
	if slices.ContainsFunc(s.dirs, func(d *directory) bool { return !d.reported.Load() }) {
		return
	}
	s.ended.Do(func() { close(s.dead) })
}

// Close makes everything durable, writes what a clean start needs, and unlocks. Run has returned, nobody uses the logs any more.
func (s *Store) Close() error {
	var errs []error
	for _, d := range s.dirs {
		errs = append(errs, d.close())
	}
	s.unlock()
	return errors.Join(errs...)
}
