package log

import (
	"context"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// A store keeps within StoreOptions.MaxOpenFiles however many partitions it has. A file with
// unsynced writes must stay open until its fsync, or a write error could go unreported, so a store
// that is short of descriptors syncs earlier. segment/budget.go has the thresholds.

// DescriptorsPerDirectory is what each log directory takes of StoreOptions.MaxOpenFiles for files
// that are not segments: lock, manifest, redo log, and the checkpoints that a flush writes.
const DescriptorsPerDirectory = 8 + parallelSyncs

// MinSegmentDescriptors is the least that StoreOptions.MaxOpenFiles should leave for segments.
const MinSegmentDescriptors = 32

// descriptors is the state of a store's descriptor budget.
type descriptors struct {
	segments int           // the budget of segment files; 0: no limit
	crowded  chan struct{} // one token: flushPinned has work
	critical atomic.Int32  // operations under way that have called mustOpen
}

// limitDescriptors puts StoreOptions.MaxOpenFiles in force, before the first file is opened.
func (s *Store) limitDescriptors(opener *vfs.Opener) {
	if s.options.MaxOpenFiles <= 0 {
		return
	}
	d := &s.descriptors
	d.segments = s.options.segmentDescriptors() - s.options.directFiles()
	d.crowded = make(chan struct{}, 1)
	s.files.SetBudget(d.segments)
	opener.Reclaim = s.files.CloseUnpinned
	opener.Critical = func(name string) bool { return d.critical.Load() > 0 || inMetadataLog(name) }
}

// segmentDescriptors is what MaxOpenFiles leaves for segments.
func (o *StoreOptions) segmentDescriptors() int {
	perDirectory := DescriptorsPerDirectory + o.syncWorkers() - parallelSyncs
	return max(MinSegmentDescriptors, o.MaxOpenFiles-perDirectory*len(o.Dirs))
}

// syncWorkers is how many logs of a directory are synced at a time. It grows with the cores, unless
// descriptors are scarce: each worker may need one.
func (o *StoreOptions) syncWorkers() int {
	const most, budgetPerWorker = 32, 64
	workers := min(runtime.GOMAXPROCS(0), most)
	if o.MaxOpenFiles > 0 {
		workers = min(workers, o.MaxOpenFiles/budgetPerWorker/max(len(o.Dirs), 1))
	}
	return max(workers, parallelSyncs)
}

// directFiles is how many segments may write directly at a time. Each takes a second descriptor.
func (o *StoreOptions) directFiles() int {
	files := max(o.DirectBytes/behindPiece, 1)
	if o.MaxOpenFiles > 0 {
		return min(files, o.segmentDescriptors()/MinSegmentDescriptors)
	}
	return files
}

// inMetadataLog tells whether name is the metadata log's directory or a file in it. The node ends
// when one of those cannot be written.
func inMetadataLog(name string) bool {
	const prefix = protocol.MetadataTopic + "-"
	return strings.HasPrefix(path.Base(name), prefix) || strings.HasPrefix(path.Base(path.Dir(name)), prefix)
}

// mustOpen is called before steps that cannot be undone or retried. Until done is called, the store
// waits for a descriptor where it would otherwise fail for lack of one.
func (s *Store) mustOpen() (done func()) {
	s.descriptors.critical.Add(1)
	return func() { s.descriptors.critical.Add(-1) }
}

// logsPerGeneration limits the logs of one redo log generation, whose files stay pinned until it ends. Two
// generations are open at a time and each may overshoot by one flush, so together they pin at most
// half of the budget.
func (s *Store) logsPerGeneration() int {
	if s.descriptors.segments == 0 {
		return generationLogs
	}
	return max(1, min(generationLogs, s.descriptors.segments/8/len(s.options.Dirs)))
}

// mustUnpin is called after a write has pinned a file. It wakes flushPinned when descriptors get
// short, and tells whether they are so short that the caller must sync the file itself.
func (s *Store) mustUnpin() bool {
	if !s.files.Crowded() {
		return false
	}
	async.Signal(s.descriptors.crowded)
	return s.files.Exhausted()
}

// flushPinned has the flushers sync every log with unsynced writes whenever descriptors get short,
// until ctx ends. Without it a topic with ottla.durability=memory pins its files until they idle.
func (s *Store) flushPinned(ctx context.Context) {
	const pause = 100 * time.Millisecond // between two searches
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.descriptors.crowded:
		}
		// Queued only after the search, so that one group commit gets all of them.
		pinning := slices.DeleteFunc(s.logsWithPins(), func(l *Log) bool { return !l.status.loaded.Load() || !l.pinsFile() })
		for _, l := range pinning {
			l.dir().flusher.schedule(l, urgent)
		}
		if !retry.Sleep(ctx, pause) {
			return
		}
	}
}

// logsWithPins returns the log of each pinned segment. Its cost grows with the open files, not with the logs.
func (s *Store) logsWithPins() (logs []*Log) {
	for _, name := range s.files.PinnedLogFiles() {
		tp, ok := parsePartitionDir(path.Base(path.Dir(name)))
		s.mu.Lock()
		l := s.logs[tp]
		s.mu.Unlock()
		if ok && l != nil {
			logs = append(logs, l)
		}
	}
	return logs
}

// pinsFile tells whether the active segment has writes that its file has not been synced for.
func (l *Log) pinsFile() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.stableActive()
	if s == nil {
		return false
	}
	h := s.PinDirty()
	if h != nil {
		h.Release()
	}
	return h != nil
}

// stableActive is the active segment, or nil while it may be replaced or closed. The caller holds mu.
func (l *Log) stableActive() *segment.Segment {
	if l.appending.paused || l.Err() != nil {
		return nil
	}
	return l.active()
}

// syncAndUnpin syncs the active segment's file, so that the cache may close it. The durable end
// offset and the observer are left to the flusher. It does not take Log.ioLock, which a flush
// holds while it calls observers whose locks the appender may hold.
func (l *Log) syncAndUnpin() {
	l.mu.Lock()
	d, s := l.dir(), l.stableActive()
	if s == nil || s.WriteOut() != nil { // the flusher meets that error again, and handles it
		l.mu.Unlock()
		return
	}
	size, h := s.Size(), s.PinDirty()
	l.mu.Unlock()
	if h == nil {
		return
	}
	defer h.Release()
	err := h.SyncData()
	if err == nil && d.flusher.journal != nil {
		err = d.flusher.journal.Check()
	}
	if err != nil {
		d.fail(err)
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stableActive() != s || s.Size() != size {
		return
	}
	if writer := s.TakeDirty(); writer != nil {
		writer.Release()
	}
}

// unpinRecovered syncs a segment that recovery has read, so that the cache may close its file.
func unpinRecovered(s *segment.Segment) error {
	h := s.TakeDirty()
	if h == nil {
		return nil
	}
	defer h.Release()
	return h.SyncData()
}
