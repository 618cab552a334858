// Package redo is a log directory's redo log: what many partitions have appended, once more in one file, so that one sync makes all of it durable. Their own files are synced later,
// a few for megabytes; after a power cut they get back from here what they have lost.
//
// Nothing here knows logs: an entry is bytes at a position of a file in a partition's folder. The redo log is two files that are written in turn, lap after lap. Who writes decides when a lap begins: what the lap
// before the last one held must be durable in its own files by then, and forgotten (see Log.Forgetting), because it is overwritten. Overwriting is the point: a file that keeps its size and its blocks is synced without a commit of the file system's journal,
// which costs two thirds of what a sync of an appended file does.
//
// Nobody reads it but after a crash, so it is written past the page cache where that can be (vfs.Direct), in whole blocks: with what the first one had before, and zeros to the end of the last.
//
// There are no goroutines; callers order all calls. What is durable when: all entries before a Sync that returned nil. Start reading at Log.Sync, then Replay.
//
// A file is a row of frames, each written at once:
//
//	lap       8 bytes  the same in all frames of a file that count
//	number    4 bytes  0, 1, 2 … in its lap
//	length    4 bytes  of what follows the header
//	checksum  4 bytes  CRC-32C of the rest of the frame
//	entries
//
// and an entry is
//
//	folder    2 bytes of length, and the name
//	base      8 bytes  the offset that the segment is named for; -1: what was said of the folder before is void
//	position  8 bytes  of the bytes in the segment's .log file
//	bytes     4 bytes of length, and the bytes
//
// Integers are big-endian. The first frame that is torn, of another lap or out of turn ends a file: what lies behind is of an earlier lap.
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
	// maxFrame bounds a frame and so the memory of who writes or reads; an entry has to fit into one.
	maxFrame = 256 << 10
	// MaxBytes is what one entry takes at most.
	MaxBytes = 128 << 10
	// eraseBytes is the most that is overwritten with zeros at the end of a generation.
	eraseBytes = 1 << 20

	void protocol.Offset = -1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Log writes. The zero value does not work: see New.
type Log struct {
	fs    vfs.FS
	dir   string
	room  [2]int64    // bytes that are allocated for each file
	files [2]vfs.File // nil until the first lap in it
	block int64       // writes begin and end on multiples of it: 1, or vfs.DirectBlock

	remains  [2]int64 // each file has only zeros from here on
	previous int64    // the size of the generation before this one

	lap    uint64
	number uint32  // of the next frame
	at     int64   // where it goes
	blocks []byte  // the file from the beginning of that block on
	huge   *[]byte // owns blocks once a sync has needed several frames
	ended  int64   // bytes of the frames in blocks that are complete, and not written yet
	frames uint32  // their number
	frame  []byte  // under way, in blocks; its header is written last
}

// New is the redo log of a directory that has none: Replay and Remove come before. For each of its files room bytes are allocated before it is used, so that a full disk does not keep a lap from
// being ended.
//
// Nobody can guess the number of its first lap: records are clients' bytes, and what an earlier lap has left of them behind the newest frame must not pass for the next one.
func New(fsys vfs.FS, dir string, room int64) *Log {
	return &Log{fs: fsys, dir: dir, room: [2]int64{room, room}, block: 1, lap: rand.Uint64()>>1 | 1}
}

// Generation is the number of the current generation, never 0.
func (l *Log) Generation() uint64 { return l.lap }

// Size is how many bytes this lap has so far.
func (l *Log) Size() int64 { return l.at }

// IsOpen reports whether the files exist.
func (l *Log) IsOpen() bool { return l.files[0] != nil }

// Grow extends the space of the current generation's file to room bytes. It fails before the first write.
func (l *Log) Grow(room int64) error {
	if l.files[0] == nil {
		return fs.ErrClosed
	}
	i := l.lap % 2
	if room <= l.room[i] {
		return nil
	}
	if err := l.files[i].Allocate(l.room[i], room-l.room[i]); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	l.room[i] = room
	return nil
}

// Add notes n bytes (at most MaxBytes) that lie in the segment named for base of a partition's folder, from position on; read fills in the bytes. They count after Sync.
func (l *Log) Add(folder string, base protocol.Offset, position int64, n int, read func([]byte) error) error {
	if len(l.frame)+entryHeader+len(folder)+n > maxFrame {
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
	l.frame = binary.BigEndian.AppendUint16(l.frame, uint16(len(folder)))
	l.frame = append(l.frame, folder...)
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

// Void says that nothing that was noted of the folder so far is to be done again: its files are about to be replaced or removed. It counts after Sync.
func (l *Log) Void(folder string) error {
	return l.Add(folder, void, 0, 0, func([]byte) error { return nil })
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
	f := l.files[l.lap%2]
	if f == nil {
		return nil // nothing was ever added
	}
	return final(f.SyncData())
}

// final is the error of a sync as one that nobody takes for a full disk that gets room again: what was written before may be gone.
func final(err error) error {
	if vfs.DiskFull(err) {
		return errors.New(err.Error())
	}
	return err
}

// Drop forgets what was added since the last Sync.
func (l *Log) Drop() { l.frame, l.ended, l.frames = l.frame[:0], 0, 0 }

// endFrame gives the frame under way its header.
func (l *Log) endFrame() {
	b := l.frame
	if len(b) == 0 {
		return
	}
	binary.BigEndian.PutUint64(b, l.lap)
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
	if _, err := l.files[l.lap%2].WriteAt(whole, l.at-before); err != nil {
		return err
	}
	l.remains[l.lap%2] = max(l.remains[l.lap%2], l.at-before+int64(len(whole)))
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

// open makes both files, if there are none. They have their room and durable names before anything in them counts: who has entries here can void them on a full disk.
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
		if err = files[i].Allocate(0, l.room[i]); err != nil && !errors.Is(err, errors.ErrUnsupported) {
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

// Forgetting is the call that makes the lap before this one void, durably: all that it stands for is durable in its own files. It may run beside the other calls, but NextGeneration waits for it. Without it the old lap
// would count until the new one has overwritten it, and in part if a power cut has torn that: with entries that were void, perhaps.
//
// The call then erases some of the file, so that deleted records do not stay in it. It spares a large generation,
// which is as likely to be overwritten by the next, and which a busy disk has no time to write again.
func (l *Log) Forgetting() func() error {
	i := (l.lap + 1) % 2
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
			return final(err)
		}
		return l.erase(i, spared)
	}
}

// erase overwrites up to eraseBytes at the end of what file i has from position from on. The file must be void
// durably: a power loss could otherwise leave an entry without the later one that voids it.
func (l *Log) erase(i uint64, from int64) error {
	from = max(from, l.remains[i]-eraseBytes)
	if from >= l.remains[i] {
		return nil
	}
	if _, err := l.files[i].WriteAt(vfs.Aligned(int(l.remains[i]-from)), from); err != nil {
		return err
	}
	l.remains[i] = from
	return final(l.files[i].SyncData())
}

// HasRemains reports whether a file has bytes that are not erased. It must not run beside Forgetting's call.
func (l *Log) HasRemains() bool { return l.IsOpen() && l.remains != [2]int64{} }

// NextGeneration begins the next generation, which overwrites the previous one's file. All entries must be synced or
// dropped.
func (l *Log) NextGeneration() { l.lap, l.number, l.at, l.previous = l.lap+1, 0, 0, l.at }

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

// Remove deletes a directory's redo log, durably. All that it stands for is durable in its own files.
func Remove(fsys vfs.FS, dir string) error {
	laps, err := openLaps(fsys, dir)
	if err != nil {
		return err
	}
	// The older one goes first, durably: the newer may say what is void in it.
	for _, l := range laps {
		if err := errors.Join(l.file.Close(), fsys.Remove(l.name), fsys.SyncDir(dir)); err != nil {
			return err
		}
	}
	if len(laps) == 0 {
		return fsys.SyncDir(dir) // who removed them may have been killed before this
	}
	return nil
}

// Entry is bytes that a file had when they were noted.
type Entry struct {
	Folder   string
	Base     protocol.Offset // the segment's
	Position int64           // in its .log file
	Bytes    []byte          // valid until the next entry
}

// Replay gives do all entries of a directory's redo log that are not void, in the order in which they were noted. Without one there are none.
func Replay(fsys vfs.FS, dir string, do func(Entry) error) error {
	laps, err := openLaps(fsys, dir)
	if err != nil {
		return err
	}
	for _, l := range laps {
		defer l.file.Close()
	}
	voided := map[string]int{} // folder → how many entries of all are before its last void one
	n := 0
	count := func(e Entry) error {
		if n++; e.Base == void {
			voided[e.Folder] = n
		}
		return nil
	}
	for _, l := range laps {
		if err := l.each(count); err != nil {
			return err
		}
	}
	n = 0
	for _, l := range laps {
		err := l.each(func(e Entry) error {
			if n++; n <= voided[e.Folder] {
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

// openLaps opens what there is, the older lap first.
func openLaps(fsys vfs.FS, dir string) ([]*lap, error) {
	var laps []*lap
	for _, name := range Names {
		l, err := openLap(fsys, path.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			for _, l := range laps {
				err = errors.Join(err, l.file.Close())
			}
			return nil, err
		}
		laps = append(laps, l)
	}
	if len(laps) == 2 && laps[0].number > laps[1].number {
		laps[0], laps[1] = laps[1], laps[0]
	}
	return laps, nil
}

// lap is a file that is read.
type lap struct {
	name   string
	file   vfs.File
	size   int64
	number uint64 // 0: nothing in it counts
}

func openLap(fsys vfs.FS, name string) (*lap, error) {
	f, err := fsys.OpenReadOnly(name)
	if err != nil {
		return nil, err
	}
	l := &lap{name: name, file: f}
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

// each gives do the entries of all frames that count.
func (l *lap) each(do func(Entry) error) error {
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
		if binary.BigEndian.Uint64(head[:]) != l.number || binary.BigEndian.Uint32(head[8:]) != number || n > maxFrame || at+frameHeader+n > l.size {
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
		e.Folder, b = string(b[2:2+n]), b[2+n:]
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
