package log

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"ottla/log/checkpoint"
	"ottla/log/redo"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// directory is one log directory: its lock, what its checkpoints said when it was opened, its logs, and its flusher.
type directory struct {
	store *Store
	fs    vfs.FS
	files *segment.Files
	path  string
	lock  io.Closer

	unseated seat // of logs that have no folder yet

	meta    checkpoint.Meta // zero before Format
	clean   bool            // the last run ended with a clean stop
	unsure  bool            // a checkpoint of ours was damaged
	boot    boot
	room    *room
	begin   sync.Once
	flusher *flusher
	redo    *redoLog
	disk    *scheduler

	fullSeals int // see the constant; tests lower it

	manifest     *checkpoint.Manifest // belongs to who has the token below
	manifestTurn chan struct{}

	checkpointTurn chan struct{} // the token of who writes the checkpoints
	startsWritten  bool          // belongs to who has it: the table of log starts was written in this run
	lacksSnapshots bool          // see completeSnapshots; constant once a log is loaded

	checkpointsBegun atomic.Int64
	lastCheckpoint   int64 // the number of the last one that succeeded; guarded by checkpointTurn

	failure  atomic.Pointer[error]
	reported atomic.Bool
	dirty    atomic.Bool // a checkpointed offset has changed

	mu      sync.Mutex
	points  offsetTable                                  // recovery points as the checkpoint has them
	starts  startTables                                  // as the checkpoints have them
	highs   offsetTable                                  // high watermarks as the checkpoint has them
	lowered offsetTable                                  // high watermarks that are not as high any more as the checkpoint has them
	cleans  offsetTable                                  // see cleaned.go, as the checkpoint has them
	folders map[protocol.TopicPartition]protocol.TopicID // on disk when the directory was opened, or made durable since
	vouch   map[protocol.TopicPartition]protocol.TopicID // what the manifest says
	logs    map[protocol.TopicPartition]*Log
	sealed  map[protocol.TopicPartition]bool // overrides clean for the logs that Rename has closed
	futures []protocol.TopicPartition        // what was on its way here when the last run ended
	asides  []Aside

	unproven map[protocol.TopicPartition]bool // folders that may not be the node's; see Store.ResolveUnproven
	inTheWay sync.Map                         // the partitions for which nameTaken has logged its error

	// unlisted are the logs that the last checkpoint has recorded before they were in the manifest.
	unlisted map[*Log]bool

	recoveries recoveries
}

type offsetTable = map[protocol.TopicPartition]protocol.Offset

func (d *directory) join(name string) string { return path.Join(d.path, name) }
func (d *directory) logger() *slog.Logger    { return d.store.logger }
func (d *directory) metrics() *Metrics       { return d.store.metrics }

func newDirectory(s *Store, name string) *directory {
	d := &directory{
		store: s, fs: s.fs, files: s.files, path: name, manifestTurn: make(chan struct{}, 1), checkpointTurn: make(chan struct{}, 1),
		logs: map[protocol.TopicPartition]*Log{}, lowered: offsetTable{}, vouch: map[protocol.TopicPartition]protocol.TopicID{},
	}
	d.unseated.dir = d
	d.sealed, d.unproven = map[protocol.TopicPartition]bool{}, map[protocol.TopicPartition]bool{}
	d.starts = startTables{offsetTable{}, offsetTable{}}
	d.fullSeals = fullSeals
	d.flusher = newFlusher(d)
	d.flusher.parallel = s.options.syncWorkers()
	d.redo = newRedoLog(d)
	d.disk = newScheduler(d)
	d.room = newRoom(d)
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
		d.room.ballast, err = s.fs.Add(name, ballastName)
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
	if d.points, err = d.readOffsets(checkpoint.RecoveryPoints); err != nil {
		return err
	}
	if d.starts.log, err = d.readOffsets(checkpoint.LogStarts); err != nil {
		return err
	}
	if err := d.readLocalStarts(); err != nil {
		return err
	}
	if err := d.readHighs(); err != nil {
		return err
	}
	if err := d.readBoot(stopped); err != nil {
		return err
	}
	if err := d.readCleaned(); err != nil {
		return err
	}
	return d.readNames()
}

// readOffsets reads a table of offsets. One that is damaged is as good as none, but then no stop counts as clean.
func (d *directory) readOffsets(name string) (offsetTable, error) {
	table, err := checkpoint.ReadOffsets(d.fs, d.path, name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return offsetTable{}, nil
	case errors.Is(err, checkpoint.ErrMalformed):
		d.logger().Warn("ignoring malformed checkpoint file", slog.String("directory", d.path), slog.Any("error", err))
		d.clean = false
		d.unsure = true
		return offsetTable{}, nil
	}
	return table, err
}

// readNames lists the partitions' folders; their topic ids follow.
func (d *directory) readNames() error {
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return err
	}
	d.leaveSharedMount(entries)
	d.folders = map[protocol.TopicPartition]protocol.TopicID{}
	for _, e := range entries {
		if tp, ok := parseFolder(e.Name()); ok && e.IsDir() {
			d.folders[tp] = protocol.TopicID{}
		} else if tp, ok := parseFuture(e.Name()); ok && e.IsDir() {
			d.futures = append(d.futures, tp)
		} else if a, ok := d.parseAside(e.Name()); ok && e.IsDir() {
			d.asides = append(d.asides, a)
		}
	}
	return nil
}

// openManifest reads which partition directories should be there.
func (d *directory) openManifest() (err error) {
	d.manifest, err = checkpoint.OpenManifest(d.fs, d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("log directory %s: %w", d.path, err)
	}
	if d.manifest != nil {
		for _, f := range d.manifest.Folders() {
			d.vouch[f.Partition] = f.ID
		}
	}
	return nil
}

// identifyFolders learns the topic ids, and which directories are the node's. All manifests are open.
func (d *directory) identifyFolders() error {
	for tp := range d.folders {
		if id := d.vouch[tp]; !id.IsZero() {
			d.folders[tp] = id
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
	if d.manifest != nil && !d.clean {
		if err := d.manifest.Sync(!d.boot.fresh); err != nil {
			return err
		}
	}
	if err := d.completeManifest(); err != nil {
		return err
	}
	d.completeSnapshots()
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

// completeManifest lists what identify has found: in a log directory that is new or comes from Kafka, or moved here.
func (d *directory) completeManifest() (err error) {
	var found []checkpoint.Folder
	d.mu.Lock()
	for tp, id := range d.vouch {
		found = append(found, checkpoint.Folder{Partition: tp, ID: id})
	}
	d.mu.Unlock()
	if d.manifest != nil {
		return d.manifest.Add(found...)
	}
	if err := d.syncParents(); err != nil {
		return err
	}
	d.manifest, err = checkpoint.CreateManifest(d.fs, d.path, found)
	return err
}

// removeDeleted has the folders removed that an earlier run has renamed, and copies that it has not finished.
func (d *directory) removeDeleted() error {
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if _, future := parseFuture(e.Name()); (future || isDeletedFolder(e.Name())) && e.IsDir() {
			d.removeLater(0, d.join(e.Name()))
		}
	}
	return nil
}

// vouched tells whether the partition's folder was made durable here.
func (d *directory) vouched(tp protocol.TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, ok := d.vouch[tp]
	return ok
}

// knows tells whether the partition has a folder here, or should have one.
func (d *directory) knows(tp protocol.TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, found := d.folders[tp]
	_, vouched := d.vouch[tp]
	return found || vouched
}

// checkpointedPoint returns a partition's recovery point as the checkpoint has it, or 0. An entry for a
// directory that is not in the manifest belongs to a deleted topic of the same name, and does not count.
func (d *directory) checkpointedPoint(tp protocol.TopicPartition) (point protocol.Offset, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, vouched := d.vouch[tp]; !vouched {
		return 0, false
	}
	point, known = d.points[tp]
	return point, known
}

// checkpointedStarts returns the start offsets with which a log is loaded. If it is not tiered any more,
// its log start offset is its local one.
func (d *directory) checkpointedStarts(tp protocol.TopicPartition, c *Config) (log, local protocol.Offset, known bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, vouched := d.vouch[tp]; !vouched {
		return 0, 0, false
	}
	log, local, known = d.starts.of(tp)
	if log < local && !c.Tiering.Enabled {
		log = local
		d.changed()
	}
	return log, local, known
}

// record notes the folders of new partitions in the manifest, durably. The checkpoints must not know their names from deleted topics any more: from here on they are believed.
func (d *directory) record(added []*flush) error {
	if slices.ContainsFunc(added, d.remembered) {
		d.dirty.Store(true)
		if err := d.checkpoint(); err != nil {
			return err
		}
	}
	if err := d.dropHighs(added); err != nil {
		return err
	}
	folders := make([]checkpoint.Folder, len(added))
	for i, w := range added {
		folders[i] = checkpoint.Folder{Partition: w.l.tp, ID: w.l.id}
	}
	if err := d.list(folders); err != nil {
		return err
	}
	for _, f := range folders {
		_ = d.unmark(f.Partition) // one that stays is still true, and goes with the directory
	}
	return nil
}

// list adds partition directories to the manifest, durably.
func (d *directory) list(folders []checkpoint.Folder) error {
	d.manifestTurn <- struct{}{}
	defer func() { <-d.manifestTurn }()
	if err := d.manifest.Add(folders...); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range folders {
		d.vouch[f.Partition], d.folders[f.Partition] = f.ID, f.ID
	}
	return nil
}

// remembered tells whether the checkpoints on disk hold offsets of an earlier partition of the name.
func (d *directory) remembered(w *flush) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, point := d.points[w.l.tp]
	_, _, start := d.starts.of(w.l.tp)
	_, cleaned := d.cleans[w.l.tp]
	return (point || start) && !d.unlisted[w.l] || cleaned
}

// disown takes partitions off the manifest, durably.
func (d *directory) disown(partitions ...protocol.TopicPartition) error {
	d.manifestTurn <- struct{}{}
	defer func() { <-d.manifestTurn }()
	if err := d.manifest.Remove(partitions...); err != nil {
		return err
	}
	d.forgetListed(partitions)
	return nil
}

func (d *directory) forgetListed(partitions []protocol.TopicPartition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, tp := range partitions {
		delete(d.vouch, tp)
		delete(d.sealed, tp)
	}
}

// changed says that offsets of the checkpoints have moved.
func (d *directory) changed() {
	if !d.dirty.Swap(true) {
		d.store.stir()
	}
}

// checkpoint is writeCheckpoints, unless StoreOptions.Staging leaves that to Close.
func (d *directory) checkpoint() error {
	if d.store.options.Staging {
		return d.err()
	}
	return d.writeCheckpoints()
}

// writeCheckpoints writes the offset files, if something has changed. Callers that wait together share one write.
func (d *directory) writeCheckpoints() error {
	earlier := d.checkpointsBegun.Load()
	d.checkpointTurn <- struct{}{}
	defer func() { <-d.checkpointTurn }()
	if d.lastCheckpoint > earlier {
		d.store.stir() // the caller may have set dirty after that write cleared it, and changed wakes nothing then
		return d.err()
	}
	if !d.dirty.Swap(false) || d.err() != nil {
		return d.err()
	}
	number := d.checkpointsBegun.Add(1)
	points, starts, unlisted := d.offsets()
	// A lowered high watermark goes first: above a lowered recovery point it would make a gap look like damage.
	err := d.writeLowered()
	if err == nil {
		err = d.writeFirstStarts(starts.log)
	}
	if err == nil {
		err = checkpoint.WriteOffsets(d.fs, d.path, checkpoint.RecoveryPoints, points)
	}
	if err == nil {
		err = d.writeStarts(starts)
	}
	if err == nil {
		err = d.writeBoot()
	}
	if err == nil {
		err = d.writeCleaned()
	}
	if err != nil && passing(err) {
		d.dirty.Store(true)
		return err
	}
	if err != nil {
		d.fail(err)
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.points, d.unlisted = points, unlisted
	d.lastCheckpoint = number
	return nil
}

// offsets are the checkpoints' contents: what the logs say, and what was read for those that were not loaded.
// The caller holds checkpointTurn, so d.points and d.starts do not change.
func (d *directory) offsets() (points offsetTable, starts startTables, unlisted map[*Log]bool) {
	unlisted = map[*Log]bool{}
	d.mu.Lock()
	logs := slices.AppendSeq(make([]*Log, 0, len(d.logs)), maps.Values(d.logs))
	unchanged := maps.Clone(d.folders) // in the end, the partitions that keep their entries
	d.mu.Unlock()
	points = make(offsetTable, len(unchanged))
	starts = startTables{log: make(offsetTable, len(unchanged)), local: offsetTable{}}
	for _, l := range logs {
		if !l.loaded.Load() || l.offline.Load() != nil {
			continue
		}
		tp := l.tp
		previous := d.starts.local[tp]
		if _, exists := unchanged[tp]; !exists || (previous > 0 && previous <= d.starts.log[tp]) {
			previous = 0
		}
		delete(unchanged, tp)
		// An empty log that the manifest lists keeps its recovery point: see dropHeadless.
		if l.end.Load() == 0 && len(*l.segments.Load()) == 0 && !d.vouched(tp) {
			continue
		}
		point, log, local := l.checkpointOffsets(previous)
		// Whichever checkpoint first sees a truncation lowers the high watermark with the recovery point. It holds
		// checkpointTurn, so no higher one is being written meanwhile.
		d.lowerHigh(l)
		points[tp] = point
		starts.put(tp, log, local)
		if point == 0 && !d.vouched(tp) {
			unlisted[l] = true
		}
	}
	for tp := range unchanged {
		if o, ok := d.points[tp]; ok {
			points[tp] = o
		}
		if log, local, ok := d.starts.of(tp); ok {
			starts.put(tp, log, local)
		}
	}
	return points, starts, unlisted
}

// recoveryPoint is the offset from which on a crash would make the log look at its files: the durable end, the first segment whose indexes are not synced, or the first record whose epoch may not be written down.
func (l *Log) recoveryPoint() protocol.Offset {
	l.mu.Lock()
	defer l.mu.Unlock()
	point := protocol.Offset(l.durable.Load())
	if len(l.pending.sealed) > 0 {
		point = min(point, l.pending.sealed[0].Base())
	}
	if l.pending.epochs {
		point = min(point, l.pending.epochsFrom)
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

// failed takes the directory offline for callers who hold a lock: report follows when they have let go.
func (d *directory) failed(err error) {
	err = fmt.Errorf("log directory %s: %w", d.path, err)
	d.failure.CompareAndSwap(nil, &err)
}

// fail takes the directory and all its logs offline.
func (d *directory) fail(err error) {
	d.failed(err)
	d.report()
}

// report tells the observers of all logs that the directory is offline, once.
func (d *directory) report() {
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
