package segment

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// filled is a segment with n batches of random sizes and times, synced, and their headers and positions.
func filled(t testing.TB, files *Files, rng *rand.Rand, n int, interval int64) (*Segment, []batch.Header, []int64) {
	t.Helper()
	if err := files.FS().MkdirAll("p"); err != nil {
		t.Fatal(err)
	}
	s, err := Create(files, "p", 100, 0)
	if err != nil {
		t.Fatal(err)
	}
	var headers []batch.Header
	var positions []int64
	b := batch.NewBuilder()
	b.BaseOffset = 100
	for range n {
		b.Reset()
		for range 1 + rng.IntN(4) {
			b.Add(1000+rng.Int64N(100_000), nil, make([]byte, rng.IntN(100)))
		}
		raw := b.Build(nil)
		var h batch.Header
		if err := batch.ParseHeader(raw, &h); err != nil {
			t.Fatal(err)
		}
		positions = append(positions, s.Size())
		headers = append(headers, h)
		if err := s.Write(raw, false); err != nil {
			t.Fatal(err)
		}
		s.Added(&h, interval)
		b.BaseOffset = h.NextOffset() + protocol.Offset(rng.IntN(2)) // gaps, as compaction leaves
	}
	return s, headers, positions
}

func finish(t testing.TB, s *Segment) {
	t.Helper()
	if err := s.Seal(0); err != nil {
		t.Fatal(err)
	}
	if err := s.SyncIndexes(); err != nil {
		t.Fatal(err)
	}
	h := s.TakeDirty()
	if err := h.SyncData(); err != nil {
		t.Fatal(err)
	}
	h.Release()
}

// asBruteForce compares every answer of the indexes with a walk over the headers.
func asBruteForce(t *testing.T, s *Segment, headers []batch.Header, positions []int64) {
	t.Helper()
	h, err := s.Acquire()
	if err != nil {
		t.Fatal(err)
	}
	defer h.Release()
	last := headers[len(headers)-1].LastOffset()
	i := 0
	for offset := s.Base(); offset <= last+1; offset++ {
		for i < len(headers) && headers[i].LastOffset() < offset {
			i++
		}
		at, ok, err := s.Find(h, offset, 0, s.Size())
		if err != nil || ok != (i < len(headers)) || ok && at != positions[i] {
			t.Fatalf("find %d: %d, %v, %v", offset, at, ok, err)
		}
	}
	if next, err := s.NextOffset(); err != nil || next != last+1 {
		t.Fatalf("next offset %d, %v; want %d", next, err, last+1)
	}
	for ts := int64(900); ts < 102_000; ts += 1009 {
		want := -1
		for i := range headers {
			if headers[i].MaxTimestamp >= ts {
				want = i
				break
			}
		}
		found, ok, err := s.FirstAtOrAfter(ts, s.Base(), 1<<20)
		if err != nil || ok != (want >= 0) {
			t.Fatalf("time %d: %v, %v", ts, ok, err)
		}
		if ok && (found.Offset < headers[want].BaseOffset || found.Offset > headers[want].LastOffset()) {
			t.Fatalf("time %d: offset %d, want one of %d-%d", ts, found.Offset, headers[want].BaseOffset, headers[want].LastOffset())
		}
	}
	for p := int64(0); p < s.Size(); p += 977 {
		at, err := s.FloorPosition(p)
		if err != nil || at.Position > p {
			t.Fatalf("floor of position %d: %+v, %v", p, at, err)
		}
	}
}

// The time of a batch's only record is in the header: it is found without what the record inflates to.
func TestTheTimeOfASingleRecordNeedsNoInflating(t *testing.T) {
	mem := vfs.NewMem()
	if err := mem.MkdirAll("p"); err != nil {
		t.Fatal(err)
	}
	s, err := Create(NewFiles(mem, 2), "p", 7, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	b := batch.NewBuilder()
	b.Codec = batch.Zstd
	for i := range int64(3) {
		b.Reset()
		b.BaseOffset = 7 + protocol.Offset(i)
		b.Add(1000+i, nil, make([]byte, 1<<20))
		raw := b.Build(nil)
		var h batch.Header
		if err := batch.ParseHeader(raw, &h); err != nil {
			t.Fatal(err)
		}
		if err := s.Write(raw, false); err != nil {
			t.Fatal(err)
		}
		s.Added(&h, 0)
	}
	const most = 10
	if found, ok, err := s.FirstAtOrAfter(1001, 7, most); err != nil || !ok || found.Offset != 8 || found.Timestamp != 1001 {
		t.Errorf("time 1001: %+v, %v, %v", found, ok, err)
	}
	if found, ok, err := s.Latest(most); err != nil || !ok || found.Offset != 9 {
		t.Errorf("latest: %+v, %v, %v", found, ok, err)
	}
}

func TestIndexesAnswerAsBruteForce(t *testing.T) {
	for _, interval := range []int64{0, 300, 4096} {
		t.Run(fmt.Sprint(interval), func(t *testing.T) {
			mem := vfs.NewMem()
			files := NewFiles(mem, 2)
			s, headers, positions := filled(t, files, rand.New(rand.NewPCG(1, uint64(interval))), 1500, interval)
			asBruteForce(t, s, headers, positions)
			finish(t, s)
			asBruteForce(t, s, headers, positions)
			s.Close()
			found := Found(files, "p", 100, s.Size(), 0)
			asBruteForce(t, found, headers, positions)
			if files.Open() > 2 {
				t.Errorf("%d files are open", files.Open())
			}
		})
	}
}

// TestDamagedIndexes flips bits in index files: answers stay right, because an entry is believed only if its batch bears it out.
func TestDamagedIndexes(t *testing.T) {
	mem := vfs.NewMem()
	files := NewFiles(mem, 8)
	rng := rand.New(rand.NewPCG(2, 2))
	s, headers, positions := filled(t, files, rng, 200, 200)
	finish(t, s)
	s.Close()
	for range 60 {
		name := s.offsets.path()
		if rng.IntN(2) == 0 {
			name = s.times.path()
		}
		f, err := mem.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		size, _ := f.Size()
		var b [1]byte
		at := rng.Int64N(size)
		if _, err := f.ReadAt(b[:], at); err != nil {
			t.Fatal(err)
		}
		old := b[0]
		b[0] ^= 1 << rng.IntN(8)
		if _, err := f.WriteAt(b[:], at); err != nil {
			t.Fatal(err)
		}
		found := Found(files, "p", 100, s.Size(), 0)
		h, err := found.Acquire()
		if err != nil {
			t.Fatal(err)
		}
		for i := range headers {
			got, ok, err := found.Find(h, headers[i].BaseOffset, 0, s.Size())
			if err != nil || !ok || got != positions[i] {
				t.Fatalf("%s, byte %d: find %d: %d, %v, %v; want %d", name, at, headers[i].BaseOffset, got, ok, err, positions[i])
			}
		}
		h.Release()
		found.Close()
		b[0] = old
		if _, err := f.WriteAt(b[:], at); err != nil {
			t.Fatal(err)
		}
		_ = f.Close()
	}
}

// TestReadersOutliveTheSegment: what is pinned stays readable when the segment is cut or deleted, and nobody else gets at it.
func TestReadersOutliveTheSegment(t *testing.T) {
	files := NewFiles(vfs.NewMem(), 8)
	s, headers, positions := filled(t, files, rand.New(rand.NewPCG(3, 3)), 50, 200)
	finish(t, s)
	h, err := s.Acquire()
	if err != nil {
		t.Fatal(err)
	}
	cut, err := s.Prefix(positions[10], 200, 0)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, batch.HeaderSize)
	if _, err := h.ReadAt(b, positions[40]); err != nil {
		t.Fatal(err)
	}
	var head batch.Header
	if err := batch.ParseHeader(b, &head); err != nil || head.BaseOffset != headers[40].BaseOffset {
		t.Fatal(head.BaseOffset, err)
	}
	h.Release()
	asBruteForce(t, s, headers, positions) // until it is closed
	s.Close()
	if _, err := s.Acquire(); err != ErrGone {
		t.Fatalf("acquire: %v", err)
	}
	asBruteForce(t, cut, headers[:10], positions[:10])
	if _, err := cut.Delete(); err != nil {
		t.Fatal(err)
	}
	if files.Open() != 0 {
		t.Errorf("%d files are open", files.Open())
	}
}

// TestShortenInPlace: the file is cut, nothing is copied, and the indexes are those of what is left. Who still reads what would go keeps it.
// The bubble keeps a slow machine from using up CutOff's millisecond of patience.
func TestShortenInPlace(t *testing.T) { synctest.Test(t, testShortenInPlace) }

func testShortenInPlace(t *testing.T) {
	for _, read := range []bool{false, true} {
		files := NewFiles(vfs.NewMem(), 8)
		s, headers, positions := filled(t, files, rand.New(rand.NewPCG(3, 3)), 50, 200)
		reader, err := s.Acquire()
		if err != nil {
			t.Fatal(err)
		}
		if !read {
			reader.Release()
		}
		cut, err := s.Shorten(positions[30], 200, 0)
		if err != nil {
			t.Fatal(err)
		}
		s.Close()
		asBruteForce(t, cut, headers[:30], positions[:30])
		if done, err := cut.CutOff(); done == read || err != nil {
			t.Fatalf("a reader, %v: cut, %v, %v", read, done, err)
		}
		size, err := cut.FileSize()
		if err != nil || (size == positions[30]) == read {
			t.Errorf("a reader, %v: the file has %d bytes, the segment %d: %v", read, size, positions[30], err)
		}
		if read {
			reader.Release()
		}
		asBruteForce(t, cut, headers[:30], positions[:30])
	}
}

// TestFilesNeverCloseWhatIsDirty: the bound gives way.
func TestFilesNeverCloseWhatIsDirty(t *testing.T) {
	mem := vfs.NewMem()
	files := NewFiles(mem, 1)
	var all []*Segment
	for base := range protocol.Offset(5) {
		s, err := Create(files, ".", base*10, 0)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	files.CloseIdle()
	files.CloseIdle()
	if files.Open() != 5 {
		t.Fatalf("%d open, 5 are dirty", files.Open())
	}
	for _, s := range all {
		s.TakeDirty().Release()
	}
	files.CloseIdle() // used since the last time
	files.CloseIdle()
	if files.Open() != 0 {
		t.Fatalf("%d open", files.Open())
	}
}

func TestNames(t *testing.T) {
	for name, want := range map[string]protocol.Offset{"00000000000000000042.log": 42, "09223372036854775807.index": 1<<63 - 1, "42.log": -1, "0000000000000000004x.log": -1, "09223372036854775808.log": -1, "00000000000000000042": -1, "-0000000000000000042.log": -1} {
		base, _, ok := ParseName(name)
		if ok != (want >= 0) || ok && base != want {
			t.Errorf("%s: %d, %v", name, base, ok)
		}
	}
	if n := Name(42, LogSuffix); n != "00000000000000000042.log" {
		t.Error(n)
	}
}

// Blocks that were put by for appends are given back, also if the file was synced and closed since.
func TestSealGivesRoomBack(t *testing.T) {
	disk := vfs.NewFaulty(vfs.NewMem())
	files := NewFiles(disk, 10)
	files.WriteBehind(vfs.NewBehind(1, 1024, 1024))
	s, _, _ := filled(t, files, nil, 0, 0)
	if err := errors.Join(s.Write([]byte("a"), true), s.WriteOut()); err != nil {
		t.Fatal(err)
	}
	s.TakeDirty().Release()
	for files.Open() > 0 {
		files.CloseIdle()
	}
	trimmed := false
	disk.Set(vfs.Rule{Ops: vfs.OpTruncate, Before: func() { trimmed = true }})
	if err := s.Seal(0); err != nil || !trimmed {
		t.Errorf("trimmed: %v, %v", trimmed, err)
	}
}
