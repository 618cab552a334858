package log

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"sync"
	"sync/atomic"
	"syscall"

	"ottla/log/checkpoint"
	"ottla/log/redo"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// directory is one entry of log.dirs. Its logs share one flusher and one redo log.
type directory struct {
	store *Store
	fs    vfs.FS
	files *segment.Files
	path  string
	lock  io.Closer // keeps other processes out

	sharedLocation location // of the logs that have not needed their path yet

	meta      checkpoint.Meta // zero before Format
	clean     bool            // the last run ended with a clean shutdown
	boot      boot
	begin     sync.Once // see start
	fullSeals int       // see the constant; tests lower it

	flusher *flusher
	redo    *redoLog
	disk    *scheduler
	space   *diskSpace

	failure  atomic.Pointer[error] // why the directory is offline
	reported atomic.Bool           // the logs' observers know of the failure

	mu          sync.Mutex // also guards the tables of contents, manifest and checkpoints
	logs        map[protocol.TopicPartition]*Log
	contents    contents
	manifest    manifest
	checkpoints checkpoints
	recoveries  recoveries
}

// contents is the subdirectories that a log directory has on disk.
type contents struct {
	partitions map[protocol.TopicPartition]protocol.TopicID // found at the start, or made durable since
	unproven   map[protocol.TopicPartition]bool             // those that may not be the node's; see Store.ResolveUnproven
	sealed     map[protocol.TopicPartition]bool             // overrides directory.clean for the logs that Rename has closed
	futures    []protocol.TopicPartition                    // copies that a move had not finished when the last run ended
	asides     []Aside
	inTheWay   sync.Map // the partitions for which nameTaken has logged its error
}

func (d *directory) join(name string) string { return path.Join(d.path, name) }
func (d *directory) logger() *slog.Logger    { return d.store.logger }
func (d *directory) metrics() *Metrics       { return d.store.metrics }

func newDirectory(s *Store, name string) *directory {
	d := &directory{
		store: s, fs: s.fs, files: s.files, path: name, fullSeals: fullSeals, logs: map[protocol.TopicPartition]*Log{},
	}
	d.sharedLocation.dir = d
	d.contents.sealed, d.contents.unproven = map[protocol.TopicPartition]bool{}, map[protocol.TopicPartition]bool{}
	d.manifest = manifest{dir: d, lock: newSemaphore(), listed: map[protocol.TopicPartition]protocol.TopicID{}}
	d.checkpoints = checkpoints{
		dir: d, lock: newSemaphore(), lowered: offsetTable{}, startOffsets: startTables{offsetTable{}, offsetTable{}},
	}
	d.flusher = newFlusher(d)
	d.flusher.parallel = s.options.syncWorkers()
	d.redo = newRedoLog(d)
	d.disk = newScheduler(d)
	d.space = newDiskSpace(d)
	return d
}

// openDirectory locks and reads a log directory. Nothing in it is changed.
func openDirectory(s *Store, name string) (_ *directory, err error) {
	if err := s.fs.MkdirAll(name); err != nil {
		return nil, fmt.Errorf("log directory %s: %w", name, err)
	}
	d := newDirectory(s, name)
	d.flusher.mount = s.fs.Mount(name)
	if d.lock, err = d.fs.Lock(d.join(lockName)); err != nil {
		d.unmount()
		return nil, fmt.Errorf("log directory %s: %w", name, err)
	}
	d.flusher.journal = s.fs.Journal(d.join(lockName))
	if err = d.guardCase(); err == nil {
		err = d.read()
	}
	if err == nil {
		d.space.ballast, err = s.fs.Add(name, ballastName)
	}
	if err != nil {
		d.unmount()
		_ = d.lock.Close() // the first error is the one that tells
		return nil, fmt.Errorf("log directory %s: %w", name, err)
	}
	return d, nil
}

func (d *directory) unmount() {
	_ = d.redo.file.Close() // what counts there is synced
	if d.flusher.mount != nil {
		_ = d.flusher.mount.Close() // nothing is written through it
	}
	if d.flusher.journal != nil {
		_ = d.flusher.journal.Close() // nothing is written through it
	}
}

const lockName = ".lock"

func (d *directory) read() (err error) {
	if d.meta, err = checkpoint.ReadMeta(d.fs, d.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	stopped, err := checkpoint.ReadCleanShutdown(d.fs, d.path)
	d.clean = err == nil || errors.Is(err, checkpoint.ErrMalformed)
	if !d.clean && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if d.checkpoints.recoveryPoints, err = d.checkpoints.readOffsets(checkpoint.RecoveryPoints); err != nil {
		return err
	}
	if d.checkpoints.startOffsets.log, err = d.checkpoints.readOffsets(checkpoint.LogStarts); err != nil {
		return err
	}
	if err := d.checkpoints.readLocalStarts(); err != nil {
		return err
	}
	if err := d.checkpoints.readHighWatermarks(); err != nil {
		return err
	}
	if err := d.readBoot(stopped); err != nil {
		return err
	}
	if err := d.checkpoints.readCleaned(); err != nil {
		return err
	}
	return d.readNames()
}

// readNames lists the partitions' directories; their topic ids follow.
func (d *directory) readNames() error {
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return err
	}
	d.leaveSharedMount(entries)
	d.contents.partitions = map[protocol.TopicPartition]protocol.TopicID{}
	for _, e := range entries {
		if tp, ok := parsePartitionDir(e.Name()); ok && e.IsDir() {
			d.contents.partitions[tp] = protocol.TopicID{}
		} else if tp, ok := parseFuture(e.Name()); ok && e.IsDir() {
			d.contents.futures = append(d.contents.futures, tp)
		} else if a, ok := d.parseAside(e.Name()); ok && e.IsDir() {
			d.contents.asides = append(d.contents.asides, a)
		}
	}
	return nil
}

// identifyPartitionDirs learns the topic ids, and which directories are the node's. All manifests are open.
func (d *directory) identifyPartitionDirs() error {
	for tp := range d.contents.partitions {
		if id := d.manifest.listed[tp]; !id.IsZero() {
			d.contents.partitions[tp] = id
		} else if err := d.identify(tp); err != nil {
			return fmt.Errorf("log directory %s: %w", d.path, err)
		}
	}
	return nil
}

// start is what comes before the first change of the directory: from now on a crash is a crash, there is a manifest, and what an earlier run was deleting goes.
func (d *directory) start() {
	d.begin.Do(func() {
		if err := d.prepare(); err != nil {
			d.fail(err)
		}
	})
}

func (d *directory) prepare() error {
	if err := d.noteBoot(); err != nil {
		return err
	}
	if d.clean { // then ours is gone: one that is there was left before another version, or Apache Kafka, went on
		if err := redo.Remove(d.fs, d.path); err != nil {
			return err
		}
	}
	if err := checkpoint.RemoveCleanShutdown(d.fs, d.path); err != nil {
		return err
	}
	if !d.clean {
		if err := d.replay(); err != nil {
			return err
		}
	}
	if d.manifest.file != nil && !d.clean {
		if err := d.manifest.file.Sync(!d.boot.fresh); err != nil {
			return err
		}
	}
	if err := d.manifest.complete(); err != nil {
		return err
	}
	d.checkpoints.completeSnapshots()
	return d.removeDeleted()
}

// syncParents makes the directory's own name durable, and the names above it: all may be new. A
// parent that the node may not read (mode 0711) or that is mounted read-only cannot be synced, and
// the node has created nothing in it.
func (d *directory) syncParents() error {
	name := path.Dir(path.Clean(d.path))
	if err := d.fs.SyncDir(name); err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EROFS) {
		return err
	}
	for up := path.Dir(name); up != name; name, up = up, path.Dir(up) {
		_ = d.fs.SyncDir(up) // these may be on other file systems, whose state is not the node's concern
	}
	return nil
}

// removeDeleted has the directories removed that an earlier run has renamed, and copies that it has not finished.
func (d *directory) removeDeleted() error {
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if _, future := parseFuture(e.Name()); (future || isDeletedDirName(e.Name())) && e.IsDir() {
			d.removeLater(0, d.join(e.Name()))
		}
	}
	return nil
}

// knows tells whether the partition has a directory here, or should have one.
func (d *directory) knows(tp protocol.TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, found := d.contents.partitions[tp]
	_, listed := d.manifest.listed[tp]
	return found || listed
}

// checkpoint writes the checkpoints, unless StoreOptions.Staging leaves that to Close.
func (d *directory) checkpoint() error {
	if d.store.options.Staging {
		return d.err()
	}
	return d.checkpoints.write()
}

// checkpointNow is checkpoint, also if no offset has been marked as changed.
func (d *directory) checkpointNow() error {
	d.checkpoints.dirty.Store(true)
	return d.checkpoint()
}

// recoveryPoint is the offset from which recovery would check the log after a crash. It is the lowest of the durable
// end, the first segment with unsynced indexes, and the first record whose leader epoch may not be checkpointed.
func (l *Log) recoveryPoint() protocol.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	point := protocol.Offset(l.durable.Load())
	if len(l.pending.sealed) > 0 {
		point = min(point, l.pending.sealed[0].Base())
	}
	if l.pending.deferredEpochs {
		point = min(point, l.pending.deferredFrom)
	}
	return point
}

// err is why the directory is offline.
func (d *directory) err() error {
	if p := d.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// markFailed takes the directory offline, and may be called under a lock. The caller calls reportFailure once it holds
// none.
func (d *directory) markFailed(err error) {
	err = fmt.Errorf("log directory %s: %w", d.path, err)
	d.failure.CompareAndSwap(nil, &err)
}

// fail takes the directory and all its logs offline.
func (d *directory) fail(err error) {
	d.markFailed(err)
	d.reportFailure()
}

// failUnlessTransient takes the directory offline after a write or sync that must not be retried. err may be nil.
func (d *directory) failUnlessTransient(err error) {
	if err != nil && !isTransient(err) && d.err() == nil {
		d.fail(err)
	}
}

// reportFailure tells the observers of all logs that the directory is offline, once.
func (d *directory) reportFailure() {
	err := d.err()
	if err == nil || d.reported.Swap(true) {
		return
	}
	d.logger().Error("log directory is offline", slog.String("directory", d.path), slog.Any("error", err))
	d.metrics().directoryFailed()
	d.mu.Lock()
	logs := maps.Clone(d.logs)
	d.mu.Unlock()
	for _, l := range logs {
		l.fail(err)
	}
	d.store.directoryFailed()
}
