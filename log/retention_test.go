package log

import (
	"math"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/vfs"
)

// old is a time that any retention is over for.
const old = 1000

// TestRetentionBesideAppends: what is appended between the look at the segments and the end of a flush is not removed with them, also if its segment is full by then.
func TestRetentionBesideAppends(t *testing.T) {
	for _, more := range []int{1, 6} {
		s := openStore(t, vfs.NewMem())
		c := DefaultConfig()
		c.SegmentBytes, c.SegmentMs = 300, math.MaxInt64
		l := openLog(t, s, c, NopObserver{})
		mustAppend(t, l, records(old, "old"), 0)
		mustFlush(t, l)
		backdate(l)
		end, segs := l.end.Load(), *l.segments.Load()
		if n, err := (retention{l}).expired(segs, l.config.Load(), NotHeld); n != 1 || err != nil {
			t.Fatal(n, err)
		}
		for range more {
			mustAppend(t, l, records(nowMs(), "new"), 0)
		}
		if gone, err := (retention{l}).startAfter(segs, 1, end); len(gone) > 0 || l.LogStartOffset() > 0 || err != nil {
			t.Errorf("%d new records: %d segments go, the log starts at %d, %v", more, len(gone), l.LogStartOffset(), err)
		}
	}
}

// TestRetentionOfRecordsInTheRedoLog: until the new log start is durable a power cut may bring the old one back, and the records have to be there then.
func TestRetentionOfRecordsInTheRedoLog(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(old, "a"), 0)
	mustFlush(t, l)
	mustAppend(t, l, records(old, "b"), 0)
	l.RequestFlush()
	s.FlushDue()
	s.Checkpoint()
	backdate(l)
	if segs, err := (retention{l}).advance(); err != nil || len(segs) != 1 {
		t.Fatal(segs, err)
	}
	s.Retire()
	s.Retire()
	if end := restarted(t, mem.CrashClone(nil, 0)); end != 2 {
		t.Errorf("the log ends at %d", end)
	}
}

// TestRetentionWaitsForTheCheckpoint: files that go before it would be missed after a crash.
func TestRetentionWaitsForTheCheckpoint(t *testing.T) {
	for _, errno := range []error{syscall.EMFILE, syscall.EIO} {
		mem := vfs.NewMem()
		broken := vfs.NewFaulty(mem)
		s := openStore(t, broken)
		c := DefaultConfig()
		c.SegmentBytes = 300
		l := openLog(t, s, c, NopObserver{})
		fill(t, l, 20, 20)
		s.Checkpoint()
		if err := l.AdvanceLogStart(l.Bases()[2]); err != nil {
			t.Fatal(err)
		}
		broken.Set(vfs.Rule{Ops: vfs.OpCreate, Path: "checkpoint", Err: errno})
		s.Retain()
		broken.Set()
		if again := openLog(t, openStore(t, mem.CrashClone(nil, 1)), c, NopObserver{}); again.LogEndOffset() != 20 ||
			again.Corruption() != nil {
			t.Errorf("%v: the log ends at %d, %v", errno, again.LogEndOffset(), again.Corruption())
		}
		if s.Retain(); errno == syscall.EMFILE && l.Bases()[0] != l.LogStartOffset() {
			t.Errorf("the log starts at %d, its files at %d", l.LogStartOffset(), l.Bases()[0])
		}
	}
}

// On a full disk retention does not wait for the checkpoint, unless a crash would then cost records.
func TestRetentionOnAFullDiskKeepsTheRestOfTheLog(t *testing.T) {
	for name, checkpointed := range map[string]int{"checkpoint of an empty log": 0, "checkpoint of records": 10} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			full := vfs.NewFaulty(mem)
			s := openStore(t, full)
			c := DefaultConfig()
			c.SegmentBytes = 300
			l := openLog(t, s, c, NopObserver{})
			fill(t, l, 5, 20)
			if err := l.AdvanceLogStart(5); err != nil {
				t.Fatal(err)
			}
			fill(t, l, checkpointed, 20)
			s.Retain()
			s.Checkpoint()

			full.Set(vfs.Rule{Ops: vfs.OpCreate, Path: "offset-checkpoint", Err: syscall.ENOSPC})
			fill(t, l, 20, 20)
			bases, end := l.Bases(), l.LogEndOffset()
			start := bases[len(bases)-2]
			if err := l.AdvanceLogStart(start); err != nil {
				t.Fatal(err)
			}
			s.Retain()
			if dropped := l.Bases()[0] == start; dropped != (checkpointed > 0) {
				t.Errorf("the log starts at %d, its files at %d", start, l.Bases()[0])
			}
			if err := mem.SyncDir(l.path()); err != nil {
				t.Fatal(err)
			}
			again := openLog(t, openStore(t, mem.CrashClone(nil, 1)), c, NopObserver{})
			if again.LogEndOffset() != end || again.LogStartOffset() > start {
				t.Errorf("after a crash the log has offsets %d to %d, want at least %d to %d",
					again.LogStartOffset(), again.LogEndOffset(), start, end)
			}

			full.Set()
			if s.Retain(); l.Bases()[0] != start {
				t.Errorf("with free space again, the log starts at %d, its files at %d", start, l.Bases()[0])
			}
		})
	}
}

func TestRetentionOnAFullDiskAfterHalfOfTheFirstCheckpoint(t *testing.T) {
	mem := vfs.NewMem()
	full := vfs.NewFaulty(mem)
	s := openStore(t, full)
	c := DefaultConfig()
	c.SegmentBytes = 300
	l := openLog(t, s, c, NopObserver{})
	fill(t, l, 5, 20)
	noError(t, l.AdvanceLogStart(5))
	full.Set(vfs.Rule{Ops: vfs.OpSyncDir, Nth: 2, Err: syscall.ENOSPC}) // after the rename of the recovery points
	if len(s.checkpoint()) == 0 {
		t.Fatal("the checkpoint succeeded")
	}

	full.Set(vfs.Rule{Ops: vfs.OpCreate, Path: "offset-checkpoint", Err: syscall.ENOSPC})
	fill(t, l, 20, 20)
	noError(t, l.AdvanceLogStart(20))
	s.Retain()
	noError(t, mem.SyncDir(l.path()))
	if end := openLog(t, openStore(t, mem.CrashClone(nil, 1)), c, NopObserver{}).LogEndOffset(); end != 25 {
		t.Errorf("after a crash the log ends at %d, want 25", end)
	}
}

// TestRetentionLeavesTheNextTopicAlone: its folder has the names of the one that was deleted meanwhile.
func TestRetentionLeavesTheNextTopicAlone(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(old, "old"), 0)
	mustFlush(t, l)
	backdate(l)
	segs, err := (retention{l}).advance()
	if err != nil || len(segs) != 1 {
		t.Fatal(segs, err)
	}
	if err := s.Delete(l); err != nil {
		t.Fatal(err)
	}
	next := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, next, records(old, "new"), 0)
	mustFlush(t, next)
	retention{l}.drop(segs, false)
	if end := restarted(t, mem.CrashClone(nil, 1)); end != 1 {
		t.Errorf("the next log ends at %d", end)
	}
}

func TestRecordsWithoutATimestampAgeFromTheLastWrite(t *testing.T) {
	for name, first := range map[string]int64{"alone": -1, "after an old timestamp": old} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := DefaultConfig()
				c.RetentionMs = 1000
				l := openLog(t, openStore(t, vfs.NewMem()), c, NopObserver{})
				expired := func() int {
					n, err := (retention{l}).expired(*l.segments.Load(), l.config.Load(), NotHeld)
					if err != nil {
						t.Fatal(err)
					}
					return n
				}
				mustAppend(t, l, records(first, "a"), 0)
				time.Sleep(2 * time.Second)
				mustAppend(t, l, records(-1, "b"), 0)
				mustFlush(t, l)
				if expired() != 0 {
					t.Error("a new record has expired")
				}
				time.Sleep(2 * time.Second)
				if expired() != 1 {
					t.Error("the segment does not expire")
				}
			})
		})
	}
}

func TestAnUnreadableSegmentExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, c := vfs.NewFaulty(vfs.NewMem()), DefaultConfig()
		c.RetentionMs, c.SegmentBytes = 1000, 100
		l := openLog(t, openStore(t, disk), c, NopObserver{})
		for range 3 {
			mustAppend(t, l, records(old, "a"), 0)
		}
		mustFlush(t, l)
		time.Sleep(2 * time.Second)
		disk.Set(vfs.Rule{Ops: vfs.OpOpen | vfs.OpRead, Err: syscall.EIO})
		defer disk.Set()
		if n, err := (retention{l}).expired(*l.segments.Load(), l.config.Load(), NotHeld); n != 3 || err != nil {
			t.Errorf("%d segments have expired: %v", n, err)
		}
	})
}
