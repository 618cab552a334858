package log

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/vfs"
)

// mender counts what a log tells of damage, if it knows any when asked then, as a broker does.
type mender struct {
	watcher
	told atomic.Int32
}

func (m *mender) Corrupted(l *Log) {
	if l.Corruption() != nil {
		m.told.Add(1)
	}
}

// TestScrubReadsTheActiveSegment: damage there begins another segment, so that what is sound is served on.
func TestScrubReadsTheActiveSegment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, want := filled(t, 50, indexed(), 50)
		s, m := scrubStore(t, mem), &mender{}
		l := openLog(t, s, indexed(), m)
		if l.LogEndOffset() != 50 || l.Corruption() != nil {
			t.Fatal(l.Corruption())
		}
		b := bytesOf(t, mem, segmentZero)
		b[len(b)/2] ^= 1
		f, err := mem.Open(segmentZero)
		if err == nil {
			_, err = f.WriteAt(b, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		stop := run(s)
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		defer stop()
		bad := l.corruption.ranges()
		if len(bad) != 1 || l.Err() != nil || !errors.Is(l.Corruption(), ErrCorrupt) || m.told.Load() == 0 {
			t.Fatalf("%+v, %v, %v, told %d times", bad, l.Err(), l.Corruption(), m.told.Load())
		}
		checkAround(t, "damaged", l, bad[0], want)
		if mustAppend(t, l, records(1, "goes on"), 9).BaseOffset != 50 {
			t.Error("the log does not go on")
		}
	})
}

// TestScrubMissesFiles: an open file can be read and written long after somebody has deleted or cut it.
func TestScrubMissesFiles(t *testing.T) {
	for name, harm := range map[string]func(fs vfs.FS) error{
		"deleted": func(fs vfs.FS) error { return fs.Remove(segmentZero) },
		"cut": func(fs vfs.FS) error {
			f, err := fs.Open(segmentZero)
			if err == nil {
				err = f.Truncate(100)
			}
			return err
		},
		"folder": func(fs vfs.FS) error { return fs.RemoveAll("d/t-0") },
	} {
		synctest.Test(t, func(t *testing.T) {
			mem, _ := filled(t, 50, indexed(), 50)
			s, m := scrubStore(t, mem), &mender{}
			l := openLog(t, s, indexed(), m)
			if l.LogEndOffset() != 50 {
				t.Fatal(l.Err())
			}
			stop := run(s)
			defer stop()
			if err := harm(mem); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Minute)
			synctest.Wait()
			if !errors.Is(l.Corruption(), ErrCorrupt) && !errors.Is(l.Corruption(), errLost) || len(m.offline) != 1 {
				t.Errorf("%s: %v, offline %v", name, l.Corruption(), m.offline)
			}
		})
	}
}

// TestMissingBeginning: first segments that somebody has taken while the log was not in use are damage, in all later runs too, and not what retention has deleted.
func TestMissingBeginning(t *testing.T) {
	c := indexed()
	c.SegmentBytes = 2000
	mem, want := filled(t, 200, c, 200)
	if err := mem.Remove(segmentZero); err != nil {
		t.Fatal(err)
	}
	for run := range 3 {
		s, m := openStore(t, mem), &mender{}
		l := openLog(t, s, c, m)
		if l.LogEndOffset() != 200 || l.Err() != nil || !errors.Is(l.Corruption(), ErrCorrupt) ||
			len(l.corruption.ranges()) != 1 || m.told.Load() == 0 {
			t.Fatalf("run %d: %v, %v, told %d times", run, l.Corruption(), l.corruption.ranges(), m.told.Load())
		}
		if l.LogStartOffset() != 0 {
			t.Errorf("run %d: it starts at %d: followers would delete what lies below", run, l.LogStartOffset())
		}
		checkAround(t, "missing", l, l.corruption.ranges()[0], want)
		if run == 2 {
			if err := l.AdvanceLogStart(l.Bases()[0]); err != nil || l.Corruption() != nil {
				t.Errorf("%v; what is missing was deleted: %v", err, l.Corruption())
			}
			if err := l.AdvanceLogStart(l.Bases()[1]); err != nil {
				t.Fatal(err)
			}
			if s.retain(); l.Corruption() != nil {
				t.Errorf("retention has deleted all around it: %v", l.Corruption())
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if l := openLog(t, openStore(t, mem), c, NopObserver{}); l.LogEndOffset() != 200 || l.Corruption() != nil {
		t.Error(l.Corruption())
	}
}

// TestMissingMiddle: the same of any other segment, which the scrub misses. What follows is served.
func TestMissingMiddle(t *testing.T) {
	c := indexed()
	c.SegmentBytes = 2000
	mem, want := filled(t, 200, c, 200)
	before := openLog(t, openStore(t, mem.CrashClone(nil, 1)), c, NopObserver{})
	if before.LogEndOffset() != 200 {
		t.Fatal(before.Err())
	}
	segs := *before.segments.Load()
	from, to := segs[2].Base(), segs[4].Base()
	for _, s := range segs[2:4] {
		if err := mem.Remove(s.Name()); err != nil {
			t.Fatal(err)
		}
	}
	s, m := openStore(t, mem), &mender{}
	l := openLog(t, s, c, m)
	if l.LogEndOffset() != 200 {
		t.Fatal(l.Err())
	}
	s.Scrub()
	bad := l.corruption.ranges()
	if len(bad) != 1 || bad[0].From != from || bad[0].To != to || m.told.Load() == 0 {
		t.Fatalf("%+v, told %d times; want %d to %d", bad, m.told.Load(), from, to)
	}
	checkAround(t, "missing", l, bad[0], want)
}

// TestWhatCannotBeSentIsTold: a range is read by whoever sends it, so only the next reader of the segment can hear of it.
func TestWhatCannotBeSentIsTold(t *testing.T) {
	mem, _ := filled(t, 50, indexed(), 50)
	faulty := vfs.NewFaulty(mem)
	m := &mender{}
	l := openLog(t, openStore(t, faulty), indexed(), m)
	var r Range
	if err := l.Read(0, 50, 1<<20, true, &r); err != nil {
		t.Fatal(err)
	}
	faulty.Set(vfs.Rule{Ops: vfs.OpRead, Err: syscall.EIO})
	if _, err := r.Source.ReadAt(make([]byte, 10), 0); !errors.Is(err, syscall.EIO) {
		t.Fatal(err)
	}
	r.Source.Release()
	faulty.Set()
	err := l.Read(0, 50, 1<<20, true, &r)
	if !errors.Is(err, kerr.KafkaStorageError) || l.Err() != nil || !errors.Is(l.Corruption(), syscall.EIO) ||
		m.told.Load() != 1 {
		t.Errorf("%v, %v, %v, told %d times", err, l.Err(), l.Corruption(), m.told.Load())
	}
}

// TestCheckFindsWhatNoCRCCovers: base offset and leader epoch. What it finds is not for anybody.
func TestCheckFindsWhatNoCRCCovers(t *testing.T) {
	mem, _ := filled(t, 50, indexed(), 50)
	sound := bytesOf(t, mem, segmentZero)
	var h batch.Header
	if err := batch.ParseHeader(sound, &h); err != nil {
		t.Fatal(err)
	}
	for at := -1; at < batch.HeaderSize; at++ {
		broken := mem.CrashClone(nil, 1)
		l := openLog(t, openStore(t, broken), indexed(), NopObserver{})
		if l.LogEndOffset() != 50 {
			t.Fatal(l.Err())
		}
		if at >= 0 {
			f, err := broken.Open(segmentZero)
			if err == nil {
				_, err = f.WriteAt([]byte{sound[h.Size()+at] ^ 4}, int64(h.Size()+at))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		var r Range
		err := l.Read(0, 50, 1<<20, true, &r)
		if err == nil {
			err = l.Check(0, &r, func() bool { return true })
			r.Source.Release()
		}
		if damaged := errors.Is(err, kerr.KafkaStorageError); damaged != (at >= 0) || damaged && l.Corruption() == nil {
			t.Errorf("byte %d of the second batch: %v, %v", at, err, l.Corruption())
		}
	}
}
