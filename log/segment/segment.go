package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"sync"
	"sync/atomic"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// Segment is the batches from a base offset up to the next segment's, and their indexes. The calls that write (Write, Added, Seal, Take…, Cut, Recover) are ordered by the
// caller; the others may come from anywhere, beside them.
type Segment struct {
	base protocol.Offset
	dir  string

	log     slot
	offsets index
	times   index
	aborted abortedIndex

	size     atomic.Int64 // bytes of whole batches
	modified int64        // milliseconds: when the file was last written, for segments without timestamps
	dirty    *Handle      // the writer's pin while the file has unsynced bytes
	durable  int64        // so many bytes from the beginning are, here or in a redo log; -1: not known
	later    bool         // the file was written behind, so the disk may have put blocks by past its end
	replaced []*Handle    // pins until Close: another segment has taken over the names
	before   *Handle      // from Shorten to CutOff: the pin of those who may read more than the segment has
	indexed  int64        // position of the batch that the newest index entry points to; 0 if there is none
	saved    int64        // position at which index entries were last marked for saving
	mark     indexMark    // see saveIndexes
	noted    int64        // timestamp of the newest time index entry, -1 if there is none

	uncached atomic.Int64 // see Uncache

	checked atomic.Bool // the indexes were made here, or looked at
	settled atomic.Bool // the writer has finished: readers may rebuild the indexes

	mu         sync.Mutex // never held across I/O; guards the next two fields
	timestamps timestamps
	filled     filledSpans

	pointers atomic.Pointer[summary] // nil until the first batch is known
}

func newSegment(files *Files, dir string, base protocol.Offset) *Segment {
	s := &Segment{base: base, dir: dir, durable: -1, noted: protocol.NoTimestamp}
	s.timestamps = timestamps{max: protocol.NoTimestamp, maxAt: base, first: protocol.NoTimestamp}
	name := path.Join(dir, Name(base, LogSuffix))
	s.log.files, s.log.name, s.log.behind = files, name, true
	s.offsets.files, s.offsets.name, s.offsets.kind, s.offsets.width = files, name, offsetIndexFile, offsetEntrySize
	s.times.files, s.times.name, s.times.kind, s.times.width = files, name, timeIndexFile, timeEntrySize
	s.aborted.files, s.aborted.name, s.aborted.kind, s.aborted.last = files, name, txnIndexFile, protocol.NoOffset
	return s
}

// Create makes an empty segment: its .log file exists when it returns, and stays open until the first sync. The index files follow with their first entries or Seal.
func Create(files *Files, dir string, base protocol.Offset, nowMs int64) (*Segment, error) {
	s := newSegment(files, dir, base)
	s.timestamps.known, s.modified, s.durable = true, nowMs, 0
	s.startIndexes()
	h, err := s.log.create()
	if err != nil {
		return nil, err
	}
	s.dirty = h
	return s, nil
}

func (s *Segment) startIndexes() {
	s.offsets.ready, s.times.ready, s.aborted.known = true, true, true
	s.checked.Store(true)
}

// Found is a segment that lies on disk, complete: size bytes, last written at modifiedMs. No file is opened.
func Found(files *Files, dir string, base protocol.Offset, size, modifiedMs int64) *Segment {
	s := newSegment(files, dir, base)
	s.modified = modifiedMs
	s.settled.Store(true)
	s.size.Store(size)
	return s
}

// Base is the offset that the segment's files are named for: no record of it is below.
func (s *Segment) Base() protocol.Offset { return s.base }

// Size is the bytes of batches.
func (s *Segment) Size() int64 { return s.size.Load() }

// Name is the path of the .log file.
func (s *Segment) Name() string { return s.log.name }

// Acquire pins the .log file for reading. ErrGone and fs.ErrNotExist mean that the log has dropped the segment.
func (s *Segment) Acquire() (*Handle, error) { return s.log.acquire() }

// Activate readies a segment that was found on disk for Write.
func (s *Segment) Activate() error {
	if err := s.learn(); err != nil {
		return err
	}
	if _, err := s.FloorPosition(s.Size()); err != nil { // looks at the last entry while the indexes may still be rebuilt
		return err
	}
	s.settled.Store(false)
	var e entry
	ok, err := s.offsets.last(&e)
	if err != nil {
		return err
	}
	if ok {
		s.indexed = byPosition.key(e[:])
		s.saved = s.indexed
	}
	if ok, err = s.times.last(&e); err != nil {
		return err
	}
	if ok {
		s.noted = byTimestamp.key(e[:])
	}
	return nil
}

// errTorn says that a failed write could not be undone.
var errTorn = errors.New("cannot remove the partial data of a failed write")

// Write appends bytes that are whole batches to the file; Added follows for each of them. After an error the file is as long as it was before, unless Torn(err).
// If later is set they may wait in memory: the next Write that does not allow that, or WriteOut, has them in the file. A process that dies before takes them along.
func (s *Segment) Write(b []byte, later bool) error {
	if later {
		return s.WriteLater(b, 0)
	}
	return s.write(b, (*vfs.WriteBehind).WriteAt)
}

// WriteLater is Write with later set. For leastAhead, see vfs.WriteBehind.Append.
func (s *Segment) WriteLater(b []byte, leastAhead int64) error {
	s.later = true
	return s.write(b, func(w *vfs.WriteBehind, p []byte, off int64) (int, error) { return w.Append(p, off, leastAhead) })
}

func (s *Segment) write(b []byte, writeAt func(*vfs.WriteBehind, []byte, int64) (int, error)) error {
	h, err := s.writer()
	if err != nil {
		return err
	}
	at := s.size.Load()
	n, err := writeAt(h.behind, b, at)
	if err == nil && n == len(b) {
		return nil
	}
	if err == nil {
		err = io.ErrShortWrite
	}
	if cut := h.file.Truncate(at); cut != nil {
		return fmt.Errorf("%w: %w: %w", errTorn, err, cut)
	}
	return err
}

// WriteOut puts all bytes into the file that wait in memory. Nothing is lost if it fails. It may come from anywhere.
func (s *Segment) WriteOut() error {
	h := s.opened()
	if h == nil {
		return nil
	}
	defer h.Release()
	return h.behind.WriteOut()
}

// WriteOutTo is WriteOut for the bytes below a position.
func (s *Segment) WriteOutTo(position int64) error {
	h := s.opened()
	if h == nil {
		return nil
	}
	defer h.Release()
	return h.behind.WriteOutTo(position)
}

// Written is how many bytes the .log file has, if not more.
func (s *Segment) Written() int64 {
	size := s.size.Load()
	if h := s.opened(); h != nil {
		size -= h.behind.Waiting()
		h.Release()
	}
	return size
}

// opened pins the .log file if it is open, as it is while bytes of it wait in memory; else nil.
func (s *Segment) opened() *Handle {
	if h := s.log.handle.Load(); h != nil && h.pin() {
		return h
	}
	return nil
}

// writer is the pin that lasts until TakeDirty.
func (s *Segment) writer() (*Handle, error) {
	if s.dirty == nil {
		h, err := s.log.acquire()
		if err != nil {
			return nil, err
		}
		s.dirty = h
	}
	return s.dirty, nil
}

// Torn tells whether a failed Write left bytes behind, so that the segment takes no more.
func Torn(err error) bool { return errors.Is(err, errTorn) }

// saveBytes is how much of a log's end the index files may not know: what a start after a kill has to read again, whatever the size of batches. It is half of what entries for
// every index interval of 4 KiB would fill a page with.
const saveBytes = 1 << 20

// Added counts a batch of what Write wrote, in order, and indexes it if more than interval bytes have passed since the last one that was (index.interval.bytes).
// The entries are those that Apache Kafka writes: last offset and position of a batch; the largest timestamp so far and the last offset of the batch that brought it.
func (s *Segment) Added(h *batch.Header, interval int64) {
	at := s.size.Load()
	s.mu.Lock()
	if at == 0 {
		s.timestamps.first = h.MaxTimestamp
		s.noteFirst(h)
	}
	if h.MaxTimestamp > s.timestamps.max && h.Count > 0 { // what compaction has emptied has a time that no record has
		s.timestamps.max, s.timestamps.maxAt = h.MaxTimestamp, h.LastOffset()
	}
	s.filled.added(at, h)
	max, maxAt := s.timestamps.max, s.timestamps.maxAt
	s.mu.Unlock()
	end := at + int64(h.Size())
	s.saveIndexes(at, end)
	if at-s.indexed > interval {
		s.indexOffset(h.LastOffset(), at)
		s.indexTime(max, maxAt)
		s.indexed = at
	}
	s.size.Store(end)
}

// indexMark is how many entries the indexes had when the segment had size bytes.
type indexMark struct {
	size, offsets, times int32
	set                  bool
}

// saveIndexes is called before the batch between two positions is indexed. A start after a kill goes by
// the indexes only if the .log file has the batches that they name. So entries are marked at each multiple
// of saveBytes, and saved once their batches have left memory. A full page of entries is saved at once.
func (s *Segment) saveIndexes(at, end int64) {
	if !s.mark.set && end/saveBytes > s.saved/saveBytes {
		s.saved = end
		s.mark = indexMark{size: int32(at), offsets: int32(s.offsets.count()), times: int32(s.times.count()), set: true}
	}
	if s.mark.set && s.inFile(int64(s.mark.size)) {
		s.offsets.save(int(s.mark.offsets))
		s.times.save(int(s.mark.times))
		s.mark.set = false
	}
}

// inFile tells the writer whether none of the first n bytes waits in memory.
func (s *Segment) inFile(n int64) bool { return s.dirty == nil || s.dirty.behind.Has(n) }

func (s *Segment) indexOffset(last protocol.Offset, position int64) {
	var e [offsetEntrySize]byte
	binary.BigEndian.PutUint32(e[:], uint32(last-s.base))
	binary.BigEndian.PutUint32(e[4:], uint32(position))
	s.offsets.add(e[:])
}

// indexTime notes a timestamp if it is larger than all before.
func (s *Segment) indexTime(max int64, at protocol.Offset) {
	if max <= s.noted {
		return
	}
	var e [timeEntrySize]byte
	binary.BigEndian.PutUint64(e[:], uint64(max))
	binary.BigEndian.PutUint32(e[8:], uint32(at-s.base))
	s.times.add(e[:])
	s.noted = max
}

// Fits tells whether a write of n bytes whose last record is last can be addressed here: relative offsets and positions are 31 bits.
func (s *Segment) Fits(n int64, last protocol.Offset) bool {
	return last-s.base <= math.MaxInt32 && s.size.Load()+n <= math.MaxInt32
}

// IndexFull tells whether an index has reached segment.index.bytes. As in Kafka one entry of the time index is kept for Seal.
func (s *Segment) IndexFull(bytes int64) bool {
	return int64(s.offsets.count()) >= bytes/offsetEntrySize || int64(s.times.count()) >= bytes/timeEntrySize-1
}

// Seal ends writing: all bytes are in the file, and the largest timestamp becomes the time index's last entry. The indexes are not written yet: see SyncIndexes.
func (s *Segment) Seal(nowMs int64) error {
	if err := s.trim(); err != nil {
		return err
	}
	max, at, err := s.MaxTimestamp()
	if err != nil {
		return err
	}
	s.indexTime(max, at)
	s.modified = nowMs
	return nil
}

// TrimWhenSealed has Seal give back the disk space that a process has reserved before its crash.
func (s *Segment) TrimWhenSealed() { s.later = true }

// trim ends writing behind.
func (s *Segment) trim() error {
	if !s.later {
		return nil
	}
	h, err := s.Acquire()
	if err != nil {
		return err
	}
	defer h.Release()
	return h.behind.Trim()
}

// TakeDirty hands the writer's pin on the unsynced .log file to the caller, who syncs and releases it; nil if all is synced. WriteOut comes before.
func (s *Segment) TakeDirty() *Handle {
	h := s.dirty
	s.dirty = nil
	return h
}

// Durable is how many bytes from the beginning are durable, here or in a redo log, as SetDurable was told; -1 if that is not known.
func (s *Segment) Durable() int64 { return s.durable }

// SetDurable is called when all bytes below n are durable.
func (s *Segment) SetDurable(n int64) { s.durable = max(s.durable, n) }

// PinDirty pins the unsynced .log file for reading and leaves it to be synced; nil if all is synced.
func (s *Segment) PinDirty() *Handle {
	if s.dirty == nil || !s.dirty.pin() {
		return nil
	}
	return s.dirty
}

// SyncIndexes writes the indexes of a sealed segment to their files and makes them durable.
func (s *Segment) SyncIndexes() error {
	if err := s.offsets.sync(); err != nil {
		return err
	}
	if err := s.times.sync(); err != nil {
		return err
	}
	s.settled.Store(true)
	return nil
}

// Unsaved tells whether an index has entries that are not in its file: a reader had to rebuild it.
func (s *Segment) Unsaved() bool { return s.offsets.unsaved() || s.times.unsaved() }

// Renamed says that the directory has another name now. Nobody else knows the segment yet.
func (s *Segment) Renamed(dir string) {
	s.log.files.mu.Lock() // for PinnedLogFiles
	defer s.log.files.mu.Unlock()
	s.dir = dir
	for _, slot := range []*slot{&s.log, &s.offsets.slot, &s.times.slot, &s.aborted.slot} {
		slot.name = path.Join(dir, path.Base(slot.name))
	}
}

// Close gives the files up: they are closed as soon as their last readers are done, and cannot be reached through s any more. What is unsynced stays unsynced.
func (s *Segment) Close() {
	if h := s.TakeDirty(); h != nil {
		h.Release()
	}
	s.log.retire()
	s.offsets.retire()
	s.times.retire()
	s.aborted.retire()
	for _, h := range s.replaced {
		h.Release()
	}
	s.replaced = nil
}

// seclude lets readers go on with the open files, but nobody open them by name any more: until Close.
func (s *Segment) seclude() error {
	if err := s.pinFiles(); err != nil {
		return err
	}
	s.shut()
	return nil
}

// Delete renames the files away, but that of DeleteAborted, and returns the new paths, for removal after file.delete.delay.ms. Files that do not exist are no error.
// A disk that is too full for a rename has the file removed at once.
func (s *Segment) Delete() (renamed []string, err error) {
	s.Close()
	return s.deleteFiles(s.log.name, s.offsets.path(), s.times.path())
}

func (s *Segment) deleteFiles(names ...string) (renamed []string, err error) {
	for _, name := range names {
		var failed error
		renamed, failed = vfs.Retire(s.log.files.fs, renamed, name, DeletedSuffix)
		err = errors.Join(err, failed)
	}
	return renamed, err
}

// FileSize is the bytes of the .log file, which after Recover may be more than those of the batches.
func (s *Segment) FileSize() (int64, error) {
	h, err := s.Acquire()
	if err != nil {
		return 0, err
	}
	defer h.Release()
	return h.file.Size()
}
