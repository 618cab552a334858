package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"

	"ottla/log/vfs"
	"ottla/protocol"
)

// The file .txnindex has an entry for each transaction that a marker in the segment has aborted, in the order of the markers, as Kafka writes it (AbortedTxn), all numbers big-endian:
//
//	 0  version             2   0
//	 2  producer id         8
//	10  first offset        8   of the transaction's first record, which may lie in an earlier segment
//	18  last offset         8   of the marker
//	26  last stable offset  8   that the marker has left, were all of the log committed
//
// What it says of markers before the newest producer snapshot is right: it is synced before the snapshot is written. The rest is cut off by a start, which learns it from the batches again. AbortedEntrySize is the bytes of one entry.
const AbortedEntrySize = 34

// Aborted is one of its entries.
type Aborted struct {
	ProducerID              protocol.ProducerID
	First, Last, LastStable protocol.Offset
}

func (a *Aborted) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(b, 0)
	for _, v := range [...]int64{int64(a.ProducerID), int64(a.First), int64(a.Last), int64(a.LastStable)} {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	return b
}

// ParseAborted reads the entry that b begins with; false if it can be none.
func ParseAborted(b []byte) (a Aborted, ok bool) {
	at := func(i int) int64 { return int64(binary.BigEndian.Uint64(b[i:])) }
	a = Aborted{protocol.ProducerID(at(2)), protocol.Offset(at(10)), protocol.Offset(at(18)), protocol.Offset(at(26))}
	return a, binary.BigEndian.Uint16(b) == 0 && a.ProducerID >= 0 && a.First >= 0 && a.First < a.Last && a.LastStable <= a.Last+1 // zeros, which a power cut may leave, are none
}

// ErrAborted says that the entries of a .txnindex cannot be right: they have to be learnt from the batches.
var ErrAborted = errors.New("transaction index is corrupt")

// abortedIndex is one such file, and the newest entries, which are not in it. There is no file before the first entry.
type abortedIndex struct {
	slot
	writing sync.Mutex // held across a write

	mu    sync.Mutex // never held across I/O
	known bool       // what follows is
	filed int        // entries that count of those in the file
	more  bool       // the file may have others behind them
	last  protocol.Offset
	tail  []Aborted
	dirty bool // not all is durable

	exists  bool            // the file was found or written, perhaps without entries
	absent  bool            // the segment was found on disk without the file, or with an empty one
	copied  bool            // the entries were copied or truncated from a file, and are no more reliable than that
	checked *checkedAborted // nil until CheckAborted is called
}

// maxAbortedTail is how many entries wait in memory at most.
const maxAbortedTail = 4096

// learn looks at the file, once.
func (x *abortedIndex) learn() error {
	x.mu.Lock()
	known := x.known
	x.mu.Unlock()
	if known {
		return nil
	}
	filed, last := 0, protocol.NoOffset
	h, err := x.acquire()
	found := err == nil
	if found {
		defer h.Release()
		var size int64
		if size, err = h.file.Size(); err == nil && size >= AbortedEntrySize {
			filed = int(size / AbortedEntrySize)
			var a Aborted
			a, err = x.entry(h, filed-1)
			last = a.Last
		}
	}
	if err != nil && !notExist(err) {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.known {
		x.known, x.filed, x.last = true, filed, last
		x.exists, x.absent = found, filed == 0
	}
	return nil
}

// entry reads one from the file.
func (x *abortedIndex) entry(h *Handle, i int) (Aborted, error) {
	var b [AbortedEntrySize]byte
	if err := readFull(h, b[:], int64(i)*AbortedEntrySize); err != nil {
		return Aborted{}, err
	}
	a, ok := ParseAborted(b[:])
	if !ok {
		return a, fmt.Errorf("%s: entry %d: %w", x.path(), i, ErrAborted)
	}
	return a, nil
}

// search is the first of the file's entries whose marker is at offset or behind it.
func (x *abortedIndex) search(h *Handle, filed int, offset protocol.Offset) (int, error) {
	low, high := 0, filed
	for low < high {
		middle := (low + high) / 2
		a, err := x.entry(h, middle)
		if err != nil {
			return 0, err
		}
		if a.Last < offset {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, nil
}

// add appends an entry, unless it is there: a replay may come by once more.
func (x *abortedIndex) add(a Aborted) {
	x.mu.Lock()
	if c := x.checked; c != nil && (len(c.entries) == 0 || a.Last > c.entries[len(c.entries)-1].Last) {
		c.entries = append(c.entries, a)
	}
	if a.Last <= x.last {
		x.mu.Unlock()
		return
	}
	x.tail, x.last, x.dirty = append(x.tail, a), a.Last, true
	full := len(x.tail) >= maxAbortedTail && !x.more // what is cut off the file is still of use until the cut of the log is durable
	x.mu.Unlock()
	if full {
		if h, err := x.write(); err == nil { // else they stay in memory, and the next sync meets it
			h.Release()
		}
	}
}

// write puts the entries in memory into the file, which is pinned for the caller.
func (x *abortedIndex) write() (*Handle, error) {
	x.writing.Lock()
	defer x.writing.Unlock()
	x.mu.Lock()
	filed, more, tail := x.filed, x.more, x.tail
	x.mu.Unlock()
	b := make([]byte, 0, len(tail)*AbortedEntrySize)
	for i := range tail {
		b = tail[i].appendTo(b)
	}
	h, err := x.writeAfter(filed, more, b)
	if err != nil {
		return nil, err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.filed, x.more, x.exists = filed+len(tail), false, true
	x.tail = append([]Aborted(nil), x.tail[len(tail):]...)
	return h, nil
}

// writeAfter makes the file its first kept entries followed by b, and pins it. more says that it may have others.
func (x *abortedIndex) writeAfter(kept int, more bool, b []byte) (*Handle, error) {
	if kept == 0 && more && len(b) > 0 {
		return x.replace(b)
	}
	open := x.acquire
	if kept == 0 {
		open = x.create
	}
	h, err := open()
	if err != nil {
		return nil, err
	}
	if more && kept > 0 {
		err = h.file.Truncate(int64(kept) * AbortedEntrySize)
	}
	if err == nil && len(b) > 0 {
		_, err = h.file.WriteAt(b, int64(kept)*AbortedEntrySize)
	}
	if err != nil {
		h.Release()
		return nil, err
	}
	return h, nil
}

// replace gives the file new contents by a rename, and pins it. A crash must leave the old entries or the new ones,
// because a start does not replay the markers before the newest producer snapshot.
func (x *abortedIndex) replace(b []byte) (*Handle, error) {
	if err := vfs.ReplaceFile(x.files.fs, x.path(), b); err != nil {
		return nil, err
	}
	x.files.forget(&x.slot)
	return x.acquire()
}

// cut forgets the entries whose markers are at offset or behind it.
func (x *abortedIndex) cut(offset protocol.Offset) error {
	if err := x.learn(); err != nil {
		return err
	}
	x.mu.Lock()
	filed, newest := x.filed, x.last
	x.mu.Unlock()
	if newest < offset {
		return nil
	}
	last := protocol.NoOffset
	if filed > 0 {
		h, err := x.acquire()
		if err != nil {
			return err
		}
		defer h.Release()
		if filed, err = x.search(h, filed, offset); err != nil {
			return err
		}
		if filed > 0 {
			a, err := x.entry(h, filed-1)
			if err != nil {
				return err
			}
			last = a.Last
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.more, x.checked = x.more || filed < x.filed, nil
	x.copied = x.copied || x.filed > 0 // a corrupt offset may have made the search drop every entry
	x.filed, x.dirty = filed, true
	x.tail = slices.DeleteFunc(slices.Clone(x.tail), func(a Aborted) bool { return a.Last >= offset }) // readers may have the old one
	if n := len(x.tail); n > 0 {
		last = x.tail[n-1].Last
	}
	x.last = last
	return nil
}

// forget empties the index.
func (x *abortedIndex) forget() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.known, x.filed, x.more, x.last, x.tail, x.dirty = true, 0, true, protocol.NoOffset, nil, true
	x.checked = nil
}

// each visits the entries whose markers are at from or behind it, in order, until visit returns false.
func (x *abortedIndex) each(from protocol.Offset, visit func(Aborted) bool) error {
	if entries, ok := x.checkedEntries(); ok {
		for _, a := range entries[sort.Search(len(entries), func(i int) bool { return entries[i].Last >= from }):] {
			if !visit(a) {
				break
			}
		}
		return nil
	}
	if err := x.learn(); err != nil {
		return err
	}
	x.mu.Lock()
	filed, tail, newest := x.filed, x.tail, x.last
	x.mu.Unlock()
	if newest < from {
		return nil
	}
	if filed > 0 && (len(tail) == 0 || tail[0].Last > from) { // else what is asked for is in memory
		if more, err := x.eachFiled(filed, from, visit); err != nil || !more {
			return err
		}
	}
	for _, a := range tail {
		if a.Last >= from && !visit(a) {
			break
		}
	}
	return nil
}

func (x *abortedIndex) eachFiled(filed int, from protocol.Offset, visit func(Aborted) bool) (more bool, err error) {
	h, err := x.acquire()
	if err != nil {
		return false, err
	}
	defer h.Release()
	i, err := x.search(h, filed, from)
	if err != nil {
		return false, err
	}
	b := takeBuffer()
	defer b.free()
	const perBlock = bufferSize / AbortedEntrySize
	previous := protocol.NoOffset
	for i < filed {
		n := min(perBlock, filed-i)
		if err := readFull(h, b[:n*AbortedEntrySize], int64(i)*AbortedEntrySize); err != nil {
			return false, err
		}
		for at := range n {
			a, ok := ParseAborted(b[at*AbortedEntrySize:])
			if !ok || a.Last <= previous { // a marker offset that is too high also misleads the search
				return false, fmt.Errorf("%s: entry %d: %w", x.path(), i+at, ErrAborted)
			}
			previous = a.Last
			if !visit(a) {
				return false, nil
			}
		}
		i += n
	}
	return true, nil
}

// AddAborted notes a transaction that a marker in this segment has aborted.
func (s *Segment) AddAborted(a Aborted) { s.aborted.add(a) }

// copyAborted gives s, which is not published yet, the entries of the segment that it replaces.
func (s *Segment) copyAborted(from *Segment) error {
	s.aborted.forget()
	if err := from.EachAborted(s.base, func(a Aborted) bool { s.AddAborted(a); return true }); err != nil {
		return err
	}
	old := &from.aborted
	old.mu.Lock()
	defer old.mu.Unlock()
	s.aborted.absent = old.absent
	s.aborted.copied = old.copied || old.filed > 0
	return nil
}

// CutAborted forgets the transactions whose markers are at offset or behind it. ErrAborted: the index is of no use, and everything has to be forgotten.
func (s *Segment) CutAborted(offset protocol.Offset) error {
	if offset <= s.base {
		s.aborted.mu.Lock()
		none := s.aborted.known && s.aborted.last < 0
		s.aborted.mu.Unlock()
		if !none {
			s.aborted.forget()
		}
		return nil
	}
	return s.aborted.cut(offset)
}

// ReplaceAborted puts what was learnt from the batches in the place of a corrupt index. What was added since stays.
func (s *Segment) ReplaceAborted(all []Aborted) {
	x := &s.aborted
	x.writing.Lock() // an append may be writing the old entries
	defer x.writing.Unlock()
	x.mu.Lock()
	defer x.mu.Unlock()
	newer := x.tail
	if x.checked != nil && x.checked.complete {
		newer = x.checked.entries // also those that were written to the file meanwhile
	}
	last := protocol.NoOffset
	if n := len(all); n > 0 {
		last = all[n-1].Last
	}
	for _, a := range newer {
		if a.Last > last {
			all, last = append(all, a), a.Last
		}
	}
	x.known, x.filed, x.more, x.last, x.tail, x.dirty = true, 0, true, last, all, true
}

// HasAborted tells whether there is, or may be, a file with transactions that were aborted.
func (s *Segment) HasAborted() bool {
	s.aborted.mu.Lock()
	defer s.aborted.mu.Unlock()
	return !s.aborted.known || s.aborted.filed > 0 || s.aborted.more
}

// HasAbortedFile is HasAborted, and also true for an empty file, which a truncation leaves.
func (s *Segment) HasAbortedFile() bool {
	x := &s.aborted
	x.mu.Lock()
	defer x.mu.Unlock()
	return !x.known || x.filed > 0 || x.more || x.exists
}

// DeleteAborted is Delete for that file. It goes when the deletion of the others is durable: records that a crash brings back would be believed to have no aborted ones among them.
func (s *Segment) DeleteAborted() (renamed []string, err error) {
	return s.deleteFiles(s.aborted.path())
}

// NoAborted says that there is no file of transactions that were aborted.
func (s *Segment) NoAborted() {
	s.aborted.mu.Lock()
	defer s.aborted.mu.Unlock()
	s.aborted.known, s.aborted.absent, s.aborted.last = true, true, protocol.NoOffset
}

// EachAborted visits the transactions that markers in this segment have aborted, from the marker at or behind from on, until visit returns false.
func (s *Segment) EachAborted(from protocol.Offset, visit func(Aborted) bool) error {
	return s.aborted.each(from, visit)
}

// SyncAborted makes all entries durable; created says that the file's name is not, yet.
func (s *Segment) SyncAborted() (created bool, err error) {
	x := &s.aborted
	x.mu.Lock()
	dirty := x.dirty
	created, x.dirty = x.filed == 0, false
	x.mu.Unlock()
	if !dirty {
		return false, nil
	}
	h, err := x.write()
	if err == nil {
		err = h.SyncData()
		h.Release()
		if vfs.DiskFull(err) {
			// The cause is not wrapped, or the caller would retry. A second sync may succeed without the entries.
			err = fmt.Errorf("the transaction index may have lost entries: %s", err.Error())
		}
	}
	if err != nil {
		x.mu.Lock()
		x.dirty = true
		x.mu.Unlock()
	}
	return created, err
}
