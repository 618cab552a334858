// Package redo is the format of a log directory's write-ahead log, the redo log. It holds a second copy of many
// partitions' small appends, so that one sync makes all of them durable. The segments are synced later. After a power
// loss, Replay restores the bytes that they have lost.
//
// The package knows nothing of records: an entry is bytes at a position of a segment file. The log is two files that
// are overwritten in alternation, and one use of a file is a generation. Overwriting keeps a file's size and blocks, so
// its sync needs no commit of the file system's journal, which is two thirds of the cost. The caller begins each
// generation, after it has synced the segments of the one that is overwritten and invalidated that one.
//
// The files are read only after a crash, so they are written with direct I/O where possible (vfs.Direct). Such a write
// covers whole blocks: it repeats the start of its first block, and fills its last one with zeros.
//
// The package has no goroutines, and the caller orders all calls. An entry is durable once a later Sync has returned
// nil. Start reading at Log.Sync, then Replay.
//
// A file is a sequence of frames, each of which is written at once:
//
//	generation  8 bytes  the same in all valid frames of a file
//	number      4 bytes  0, 1, 2 … within the generation
//	length      4 bytes  of what follows the header
//	checksum    4 bytes  CRC-32C of the rest of the frame
//	entries
//
// An entry is:
//
//	directory   2 bytes of length, and the name of the partition's directory
//	base        8 bytes  the segment's base offset; -1 invalidates the directory's earlier entries
//	position    8 bytes  of the bytes in the segment's .log file
//	bytes       4 bytes of length, and the bytes
//
// Integers are big-endian. A file ends at the first frame that is torn, of another generation or out of sequence. The
// bytes after it are from an earlier generation.
package redo

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"

	"ottla/log/vfs"
	"ottla/protocol"
)

// Names are the files' names in the log directory.
var Names = [2]string{"ottla.redo-0", "ottla.redo-1"}

const (
	frameHeader = 20
	entryHeader = 2 + 8 + 8 + 4
	// maxFrame bounds a frame, and so the memory of the writer and the reader. An entry must fit into one frame.
	maxFrame = 256 << 10
	// MaxBytes is the most segment bytes in one entry.
	MaxBytes = 128 << 10
	// eraseBytes is the most that is overwritten with zeros at the end of a generation.
	eraseBytes = 1 << 20

	// invalidation is the base offset of an entry that invalidates its directory's earlier entries.
	invalidation protocol.Offset = -1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Log writes the redo log. Create one with New.
type Log struct {
	fs        vfs.FS
	dir       string
	allocated [2]int64    // bytes of each file
	files     [2]vfs.File // nil before the first write
	block     int64       // writes begin and end on multiples of it: 1, or vfs.DirectBlock

	nonzero  [2]int64 // each file has only zeros after so many bytes
	previous int64    // the size of the generation before this one

	generation uint64
	number     uint32  // of the next frame
	at         int64   // where it goes
	blocks     []byte  // the file from the beginning of that block on
	huge       *[]byte // owns blocks once a sync has needed several frames
	ended      int64   // bytes of the frames in blocks that are complete, and not written yet
	frames     uint32  // their number
	frame      []byte  // the current one, in blocks; its header is written last
}

// New returns the redo log of a directory that has none, so Replay and Remove come first. Each file gets size bytes
// before it is used, so that a full disk cannot keep a generation from ending.
//
// The first generation's number is random. Records are clients' bytes, and those that an earlier generation has left
// after the newest frame must not pass for the next frame.
func New(fsys vfs.FS, dir string, size int64) *Log {
	return &Log{fs: fsys, dir: dir, allocated: [2]int64{size, size}, block: 1, generation: rand.Uint64()>>1 | 1}
}

// Generation is the number of the current generation, never 0.
func (l *Log) Generation() uint64 { return l.generation }

// Size returns the bytes of the current generation.
func (l *Log) Size() int64 { return l.at }

// IsOpen reports whether the files exist.
func (l *Log) IsOpen() bool { return l.files[0] != nil }

// Grow extends the space of the current generation's file to size bytes. It fails before the first write.
func (l *Log) Grow(size int64) error {
	if l.files[0] == nil {
		return fs.ErrClosed
	}
	i := l.generation % 2
	if size <= l.allocated[i] {
		return nil
	}
	err := l.files[i].Allocate(l.allocated[i], size-l.allocated[i])
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	l.allocated[i] = size
	return nil
}

// Add appends an entry for n bytes, at most MaxBytes, at a position of the segment base in the partition's directory
// dir. read fills in the bytes. The entry is durable after Sync.
func (l *Log) Add(dir string, base protocol.Offset, position int64, n int, read func([]byte) error) error {
	if len(l.frame)+entryHeader+len(dir)+n > maxFrame {
		l.endFrame()
		l.useHugePage()
		if vfs.DirectBlock+l.ended+maxFrame > int64(len(l.blocks)) {
			if err := l.write(); err != nil {
				return err
			}
		}
	}
	l.begin()
	before := len(l.frame)
	l.frame = binary.BigEndian.AppendUint16(l.frame, uint16(len(dir)))
	l.frame = append(l.frame, dir...)
	l.frame = binary.BigEndian.AppendUint64(l.frame, uint64(base))
	l.frame = binary.BigEndian.AppendUint64(l.frame, uint64(position))
	l.frame = binary.BigEndian.AppendUint32(l.frame, uint32(n))
	at := len(l.frame)
	l.frame = l.frame[:at+n]
	if err := read(l.frame[at:]); err != nil {
		l.frame = l.frame[:before]
		return err
	}
	return nil
}

// Invalidate keeps a replay from restoring the earlier entries of a partition's directory, whose files are about to be
// replaced or removed. It takes effect with Sync.
func (l *Log) Invalidate(dir string) error {
	return l.Add(dir, invalidation, 0, 0, func([]byte) error { return nil })
}

// useHugePage lets one write take several frames, so that they cost one round trip.
// It is called between frames.
func (l *Log) useHugePage() {
	if l.huge == nil {
		l.huge = vfs.HugeBuffer()
		copy(*l.huge, l.blocks)
		l.blocks, l.frame = *l.huge, nil
	}
}

func (l *Log) begin() {
	if l.blocks == nil {
		l.blocks = vfs.Aligned(vfs.DirectBlock + maxFrame)
	}
	if len(l.frame) == 0 {
		l.frame = l.blocks[l.at%l.block+l.ended:][:frameHeader]
	}
}

// Sync makes what was added durable. After a failed write, a replay may find any part of it. After a failed sync,
// earlier entries may be lost too.
func (l *Log) Sync() error {
	if err := l.write(); err != nil {
		return err
	}
	f := l.files[l.generation%2]
	if f == nil {
		return nil // nothing was ever added
	}
	return asPermanent(f.SyncData())
}

// asPermanent hides a full disk in the error of a sync. No caller may retry that, because earlier writes may be lost.
func asPermanent(err error) error {
	if vfs.DiskFull(err) {
		return errors.New(err.Error())
	}
	return err
}

// Drop forgets what was added since the last Sync.
func (l *Log) Drop() { l.frame, l.ended, l.frames = l.frame[:0], 0, 0 }

// endFrame writes the header of the current frame.
func (l *Log) endFrame() {
	b := l.frame
	if len(b) == 0 {
		return
	}
	binary.BigEndian.PutUint64(b, l.generation)
	binary.BigEndian.PutUint32(b[8:], l.number+l.frames)
	binary.BigEndian.PutUint32(b[12:], uint32(len(b)-frameHeader))
	binary.BigEndian.PutUint32(b[16:], checksum(b))
	l.frame, l.ended, l.frames = b[:0], l.ended+int64(len(b)), l.frames+1
}

// write puts all frames into the file.
func (l *Log) write() error {
	l.endFrame()
	if l.frames == 0 {
		return nil
	}
	if err := l.open(); err != nil {
		return err
	}
	before := l.at % l.block
	end := before + l.ended
	whole := l.blocks[:l.roundUp(end)]
	clear(whole[end:])
	if _, err := l.files[l.generation%2].WriteAt(whole, l.at-before); err != nil {
		return err
	}
	l.nonzero[l.generation%2] = max(l.nonzero[l.generation%2], l.at-before+int64(len(whole)))
	copy(l.blocks, whole[end-end%l.block:end])
	l.number += l.frames
	l.at += l.ended
	l.Drop()
	return nil
}

// roundUp is the length of the write that has n bytes.
func (l *Log) roundUp(n int64) int64 { return (n + l.block - 1) / l.block * l.block }

// checksum is that of a frame, but for the field that holds it.
func checksum(frame []byte) uint32 {
	return crc32.Update(crc32.Checksum(frame[:16], castagnoli), castagnoli, frame[frameHeader:])
}

// open creates both files on first use. Their space and names are durable before any entry is, so that entries can be
// invalidated on a full disk.
func (l *Log) open() error {
	if l.files[0] != nil {
		return nil
	}
	var files [2]vfs.File
	var err error
	for i, name := range Names {
		if files[i], err = l.fs.Create(path.Join(l.dir, name)); err != nil {
			break
		}
		if err = files[i].Allocate(0, l.allocated[i]); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			break
		}
		err = nil
		if vfs.Direct(files[i]) {
			l.block = vfs.DirectBlock
		}
	}
	if err == nil {
		err = l.fs.SyncDir(l.dir)
	}
	if err == nil {
		l.files = files
		return nil
	}
	for i, f := range files {
		if f != nil {
			err = errors.Join(err, f.Close(), l.fs.Remove(path.Join(l.dir, Names[i])))
		}
	}
	return err
}

// PreviousInvalidator returns a function that durably invalidates the previous generation, whose segments must be
// synced by then. The function may run beside other calls, except NextGeneration. Without it, a power loss during the
// overwrite could leave a part of the old generation valid, with entries that later ones had invalidated.
//
// The function then erases some of the file, so that deleted records do not stay in it. It spares a large generation,
// which is as likely to be overwritten by the next, and which a busy disk has no time to write again.
func (l *Log) PreviousInvalidator() func() error {
	i := (l.generation + 1) % 2
	f, size, spared := l.files[i], l.roundUp(frameHeader), int64(0)
	if l.previous > eraseBytes {
		spared = l.roundUp(l.previous)
	}
	return func() error {
		if f == nil {
			return nil
		}
		if _, err := f.WriteAt(vfs.Aligned(int(size)), 0); err != nil {
			return err
		}
		if err := f.SyncData(); err != nil {
			return asPermanent(err)
		}
		return l.erase(i, spared)
	}
}

// erase zeroes up to eraseBytes at the end of what file i has after position from. The file must be durably invalid. A
// power loss could otherwise leave an entry without the later one that invalidates it.
func (l *Log) erase(i uint64, from int64) error {
	from = max(from, l.nonzero[i]-eraseBytes)
	if from >= l.nonzero[i] {
		return nil
	}
	if _, err := l.files[i].WriteAt(vfs.Aligned(int(l.nonzero[i]-from)), from); err != nil {
		return err
	}
	l.nonzero[i] = from
	return asPermanent(l.files[i].SyncData())
}

// NeedsErasing reports whether a file has bytes that are not erased. It must not run beside the function of
// PreviousInvalidator.
func (l *Log) NeedsErasing() bool { return l.IsOpen() && l.nonzero != [2]int64{} }

// NextGeneration begins the next generation, which overwrites the previous one's file. All entries must be synced or
// dropped.
func (l *Log) NextGeneration() { l.generation, l.number, l.at, l.previous = l.generation+1, 0, 0, l.at }

// Close closes the files and leaves them.
func (l *Log) Close() error {
	var errs []error
	for i, f := range l.files {
		if f != nil {
			errs = append(errs, f.Close())
			l.files[i] = nil
		}
	}
	return errors.Join(errs...)
}

// Remove durably deletes a directory's redo log. The segments that it covers must be synced.
func Remove(fsys vfs.FS, dir string) error {
	files, err := openFiles(fsys, dir)
	if err != nil {
		return err
	}
	// The older one goes first, durably: the newer one may invalidate its entries.
	for _, l := range files {
		if err := errors.Join(l.file.Close(), fsys.Remove(l.name), fsys.SyncDir(dir)); err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return fsys.SyncDir(dir) // the process that removed them may have been killed before this sync
	}
	return nil
}

// Entry is a copy of some bytes of a segment.
type Entry struct {
	Dir      string          // the name of the partition's directory
	Base     protocol.Offset // the segment's
	Position int64           // in its .log file
	Bytes    []byte          // valid until the next entry
}

// Replay calls do for each valid entry of a directory's redo log, oldest first. A missing redo log has no entries.
func Replay(fsys vfs.FS, dir string, do func(Entry) error) error {
	files, err := openFiles(fsys, dir)
	if err != nil {
		return err
	}
	for _, l := range files {
		defer l.file.Close()
	}
	invalidated := map[string]int{} // for each directory, the number of its last invalidation among all entries
	n := 0
	count := func(e Entry) error {
		if n++; e.Base == invalidation {
			invalidated[e.Dir] = n
		}
		return nil
	}
	for _, l := range files {
		if err := l.each(count); err != nil {
			return err
		}
	}
	n = 0
	for _, l := range files {
		err := l.each(func(e Entry) error {
			if n++; n <= invalidated[e.Dir] {
				return nil
			}
			return do(e)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// openFiles opens the files that exist, the older generation first.
func openFiles(fsys vfs.FS, dir string) ([]*replayFile, error) {
	var files []*replayFile
	for _, name := range Names {
		l, err := openFile(fsys, path.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			for _, l := range files {
				err = errors.Join(err, l.file.Close())
			}
			return nil, err
		}
		files = append(files, l)
	}
	if len(files) == 2 && files[0].number > files[1].number {
		files[0], files[1] = files[1], files[0]
	}
	return files, nil
}

// replayFile is one file of a redo log, open for reading.
type replayFile struct {
	name   string
	file   vfs.File
	size   int64
	number uint64 // of the generation; 0 if the file is invalid
}

func openFile(fsys vfs.FS, name string) (*replayFile, error) {
	f, err := fsys.OpenReadOnly(name)
	if err != nil {
		return nil, err
	}
	l := &replayFile{name: name, file: f}
	if l.size, err = f.Size(); err == nil {
		var head [8]byte
		if _, err = f.ReadAt(head[:], 0); err == nil {
			l.number = binary.BigEndian.Uint64(head[:])
		} else if errors.Is(err, io.EOF) {
			err = nil
		}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return l, nil
}

// each calls do for the entries of all valid frames.
func (l *replayFile) each(do func(Entry) error) error {
	if l.number == 0 {
		return nil
	}
	var frame []byte
	at := int64(0)
	for number := uint32(0); at+frameHeader <= l.size; number++ {
		var head [frameHeader]byte
		if _, err := l.file.ReadAt(head[:], at); err != nil {
			return err
		}
		n := int64(binary.BigEndian.Uint32(head[12:]))
		isNext := binary.BigEndian.Uint64(head[:]) == l.number && binary.BigEndian.Uint32(head[8:]) == number
		if !isNext || n > maxFrame || at+frameHeader+n > l.size {
			return nil
		}
		frame = slices.Grow(frame, int(frameHeader+n))
		b := frame[:frameHeader+n]
		if _, err := l.file.ReadAt(b, at); err != nil {
			return err
		}
		if checksum(b) != binary.BigEndian.Uint32(b[16:]) {
			return nil
		}
		if err := entries(b[frameHeader:], do); err != nil {
			return err
		}
		at += int64(len(b))
	}
	return nil
}

var errMalformed = errors.New("redo log is malformed: an entry exceeds its frame although the checksum matches")

func entries(b []byte, do func(Entry) error) error {
	for len(b) > 0 {
		var e Entry
		if len(b) < 2 {
			return errMalformed
		}
		n := int(binary.BigEndian.Uint16(b))
		if len(b) < entryHeader+n {
			return errMalformed
		}
		e.Dir, b = string(b[2:2+n]), b[2+n:]
		e.Base, e.Position = protocol.Offset(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:]))
		size := int(binary.BigEndian.Uint32(b[16:]))
		if b = b[20:]; len(b) < size || e.Position < 0 {
			return errMalformed
		}
		e.Bytes, b = b[:size], b[size:]
		if err := do(e); err != nil {
			return err
		}
	}
	return nil
}
