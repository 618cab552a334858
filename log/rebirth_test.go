package log

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"ottla/log/vfs"
	"ottla/protocol"
)

var id9 = protocol.TopicID{9}

// reborn deletes l and opens another topic's log under its name.
func reborn(t *testing.T, s *Store, l *Log, c Config) *Log {
	t.Helper()
	if err := s.Delete(l); err != nil {
		t.Fatal(err)
	}
	next, err := s.Open(tp0, id9, c, NopObserver{})
	if err != nil {
		t.Fatal(err)
	}
	return next
}

func mustFlush(t *testing.T, l *Log) {
	t.Helper()
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
}

// TestCheckpointsOfADeletedTopic: what they say is not of the topic that gets its name.
func TestCheckpointsOfADeletedTopic(t *testing.T) {
	for _, flushed := range []bool{false, true} {
		t.Run(fmt.Sprint("flushed=", flushed), func(t *testing.T) {
			mem := vfs.NewMem()
			s := openStore(t, mem)
			l := openLog(t, s, DefaultConfig(), NopObserver{})
			for range 100 {
				mustAppend(t, l, records(nowMs(), "old"), 0)
			}
			mustFlush(t, l)
			if err := errors.Join(l.AdvanceLogStart(50), l.dir().checkpoint()); err != nil {
				t.Fatal(err)
			}
			l = reborn(t, s, l, DefaultConfig())
			mustAppend(t, l, records(nowMs(), "new"), 0)
			if flushed {
				mustFlush(t, l)
			}
			s = openStore(t, mem.CrashClone(nil, 1)) // a killed process
			l, err := s.Open(tp0, id9, DefaultConfig(), NopObserver{})
			if err != nil {
				t.Fatal(err)
			}
			if start, end := l.LogStartOffset(), l.LogEndOffset(); l.Err() != nil || start != 0 || end != 1 {
				t.Fatalf("[%d, %d), %v", start, end, l.Err())
			}
		})
	}
}

// TestFlushAfterDelete: a flush that comes too late vouches for nothing.
func TestFlushAfterDelete(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	old := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, old, records(nowMs(), "old"), 0)
	l := reborn(t, s, old, DefaultConfig())
	old.dir().flusher.groupCommit()
	if s.dirs[0].manifest.has(tp0) {
		t.Fatal("the manifest has a deleted folder")
	}
	mustAppend(t, l, records(nowMs(), "new"), 0)
	mustFlush(t, l)
}

// TestLoadAfterDelete: who still has a deleted log in hand does not touch the folder of the next one.
func TestLoadAfterDelete(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	old := openLog(t, s, DefaultConfig(), NopObserver{})
	l := reborn(t, s, old, DefaultConfig())
	mustAppend(t, l, records(nowMs(), "new"), 0)
	if end := old.LogEndOffset(); end != 0 || len(*old.segments.Load()) != 0 {
		t.Fatalf("the deleted log ends at %d", end)
	}
}

// TestNoDescriptors: running out of them is an error for the caller, and no damage.
func TestNoDescriptors(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "a"), 0)
	mustFlush(t, l)

	faulty := vfs.NewFaulty(mem.CrashClone(nil, 1))
	s = openStore(t, faulty)
	l = openLog(t, s, DefaultConfig(), NopObserver{})
	var info AppendInfo
	for _, op := range []vfs.Op{vfs.OpReadDir, vfs.OpOpen} {
		s.dirs[0].start()
		faulty.Set(vfs.Rule{Ops: op, Path: "t-0", Err: syscall.EMFILE})
		if err := l.Append(records(nowMs(), "b"), AppendOptions{}, &info); err == nil {
			t.Fatal("appended without a descriptor")
		}
	}
	faulty.Set()
	mustAppend(t, l, records(nowMs(), "b"), 0)
	faulty.Set(vfs.Rule{Ops: vfs.OpCreate, Path: "leader-epoch-checkpoint", Err: syscall.EMFILE})
	mustAppend(t, l, records(nowMs(), "c"), 1)
	if err := l.Flush(); err == nil {
		t.Fatal("flushed without a descriptor")
	}
	faulty.Set()
	mustFlush(t, l)
	if got := fmt.Sprint(readAll(t, l, 0, 3, 1<<20)); got != "[0@0 a 1@0 b 2@1 c]" {
		t.Fatal(got)
	}
}

// TestFullDiskBesideTheRecords: Flush says so when what lies beside the records does not fit, and the log goes on when there is room again.
func TestFullDiskBesideTheRecords(t *testing.T) {
	for _, rule := range []vfs.Rule{
		{Ops: vfs.OpWrite, Path: "ottla.folders", Short: 7},
		{Ops: vfs.OpWrite, Path: "partition.metadata"},
		{Ops: vfs.OpWrite, Path: "leader-epoch-checkpoint"},
	} {
		t.Run(rule.Path, func(t *testing.T) {
			mem := vfs.NewMem()
			faulty := vfs.NewFaulty(mem)
			s := openStore(t, faulty)
			s.dirs[0].start()
			l := openLog(t, s, DefaultConfig(), NopObserver{})
			mustAppend(t, l, records(nowMs(), "a"), 3)
			rule.Err = syscall.ENOSPC
			faulty.Set(rule)
			if err := l.Flush(); !errors.Is(err, syscall.ENOSPC) || l.DurableEndOffset() != 0 {
				t.Fatalf("%v; durable up to %d", err, l.DurableEndOffset())
			}
			faulty.Set()
			mustFlush(t, l)
			if got, _ := recoveredFrom(t, mem.CrashClone(nil, 0)); got != 1 {
				t.Fatalf("a power cut leaves %d records", got)
			}
		})
	}
}

// recoveredFrom opens the log again and gives its end.
func recoveredFrom(t *testing.T, mem *vfs.Mem) (protocol.Offset, *Log) {
	t.Helper()
	l := openLog(t, openStore(t, mem), DefaultConfig(), NopObserver{})
	return l.LogEndOffset(), l
}

// TestFlushPassesBy: a flush that found the token taken comes again, whatever it was for.
func TestFlushPassesBy(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	c := DefaultConfig()
	c.Durable, c.FlushMessages = false, 1
	l := openLog(t, s, c, NopObserver{})
	mustAppend(t, l, records(nowMs(), "a"), 0)
	l.lockIO()
	l.dir().flusher.groupCommit()
	l.unlockIO()
	l.dir().flusher.groupCommit()
	if got := l.DurableEndOffset(); got != 1 {
		t.Fatalf("durable up to %d", got)
	}
}

// TestDescriptorsOfManyWriters: partitions that are written to hold files open until their next flush, and beyond it no more than the bound.
func TestDescriptorsOfManyWriters(t *testing.T) {
	const logs, bound = 40, 8
	s, err := OpenStore(StoreOptions{FS: vfs.NewMem(), Dirs: []string{"d"}, Logger: quiet, OpenFiles: bound})
	if err != nil {
		t.Fatal(err)
	}
	c := DefaultConfig()
	c.IndexIntervalBytes = 0
	var all []*Log
	for n := range int32(logs) {
		l, err := s.Open(protocol.TopicPartition{Topic: "t", Partition: n}, id0, c, NopObserver{})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, l)
	}
	for range 2 {
		for _, l := range all {
			for range 600 {
				mustAppend(t, l, records(nowMs(), "a"), 0)
			}
			mustFlush(t, l)
		}
	}
	if n := s.files.Open(); n > bound+1 {
		t.Fatalf("%d files are open, the bound is %d", n, bound)
	}
}

// TestATopicWhoseFolderWasTaken can be deleted and made again.
func TestATopicWhoseFolderWasTaken(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "a"), 0)
	mustFlush(t, l)
	if err := errors.Join(mem.RemoveAll("d/t-0"), s.Delete(l)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Open(tp0, protocol.TopicID{2}, DefaultConfig(), NopObserver{}); err != nil {
		t.Error(err)
	}
}

func TestAnInterruptedDeletionLeavesNoGapInACompactedLog(t *testing.T) {
	retain := func(t *testing.T, s *Store, l *Log) {
		if err := l.AdvanceLogStart(5); err != nil {
			t.Fatal(err)
		}
		if s.Retain(); len(l.Bases()) != 1 {
			t.Fatalf("retention has left the segments %v", l.Bases())
		}
	}
	for name, before := range map[string]func(*testing.T, *Store, *Log){
		"after retention": retain,
		"offline after retention": func(t *testing.T, s *Store, l *Log) {
			retain(t, s, l)
			l.status.offline.Store(new(error(ErrCorrupt)))
		},
		"after rolls without a flush": func(t *testing.T, s *Store, l *Log) {
			for range 3 {
				mustAppend(t, l, records(nowMs(), "one segment each"), 0)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			disk := vfs.NewFaulty(mem)
			s, c := openStore(t, disk), DefaultConfig()
			c.Compact, c.SegmentBytes = true, 100
			l := openLog(t, s, c, NopObserver{})
			for range 6 {
				mustAppend(t, l, records(nowMs(), "one segment each"), 0)
			}
			mustFlush(t, l)
			before(t, s, l)
			disk.Set(vfs.Rule{Ops: vfs.OpRename | vfs.OpRemove, Path: "t-0", Err: syscall.ENOSPC, Since: true})
			if s.Delete(l) == nil {
				t.Fatal("the deletion was not interrupted")
			}
			for seed := range uint64(20) {
				back := openLog(t, openStore(t, mem.CrashClone(rand.New(rand.NewPCG(seed, 0)), 0.5)), c, NopObserver{})
				start, end := back.LogStartOffset(), back.LogEndOffset()
				if got := readAll(t, back, start, end, 1<<20); len(got) != int(end-start) {
					t.Errorf("seed %d: from offset %d to %d the log has %q", seed, start, end, got)
				}
			}
		})
	}
}

func TestALogThatWasFlushedWhileEmptyKeepsAPrefixAfterAPowerLoss(t *testing.T) {
	mem, c := vfs.NewMem(), DefaultConfig()
	c.SegmentBytes = 100
	s := openStore(t, mem)
	l := openLog(t, s, c, NopObserver{})
	mustAppend(t, l, records(nowMs(), "lost"), 0)
	if err := mem.Remove(l.active().Name()); err != nil { // as by a crash that leaves the directory
		t.Fatal(err)
	}
	mem = mem.CrashClone(nil, 1)
	l = openLog(t, openStore(t, mem), c, NopObserver{})
	mustFlush(t, l)
	for range 3 {
		mustAppend(t, l, records(nowMs(), "one segment each"), 0)
	}
	for seed := range uint64(40) {
		back := openLog(t, openStore(t, mem.CrashClone(rand.New(rand.NewPCG(seed, 0)), 0.5)), c, NopObserver{})
		if start := back.LogStartOffset(); start != 0 {
			t.Errorf("seed %d: the log starts at %d", seed, start)
		}
	}
}

func TestALogThatWasMovedWhileEmptyKeepsAPrefixAfterAPowerLoss(t *testing.T) {
	mem, c := vfs.NewMem(), DefaultConfig()
	c.SegmentBytes = 100
	s := twoDirectories(t, mem)
	l := openLog(t, s, c, NopObserver{})
	for _, d := range s.Directories() {
		if d != l.DirectoryID() {
			mustMove(t, s, l, d)
			break
		}
	}
	l.dir().checkpoints.markDirty() // as by any other log of the directory
	s.Checkpoint()
	for range 3 {
		mustAppend(t, l, records(nowMs(), "one segment each"), 0)
	}
	for seed := range uint64(40) {
		after := mem.CrashClone(rand.New(rand.NewPCG(seed, 0)), 0.5)
		back := openLog(t, openStore(t, after, "first", "second"), c, NopObserver{})
		if start := back.LogStartOffset(); start != 0 {
			t.Errorf("seed %d: the log starts at %d", seed, start)
		}
	}
}

func TestALogWhoseDirectoryCannotBeOpenedIsDeleted(t *testing.T) {
	mem := vfs.NewMem()
	l := openLog(t, openStore(t, mem), DefaultConfig(), NopObserver{})
	fill(t, l, 1, 1)
	disk := vfs.NewFaulty(mem.CrashClone(nil, 0))
	s := openStore(t, disk)
	disk.Set(vfs.Rule{Ops: vfs.OpReadDir | vfs.OpSyncDir, Glob: "t-0", Err: syscall.EACCES})
	l = openLog(t, s, DefaultConfig(), NopObserver{})
	if l.Flush() == nil {
		t.Fatal("the log was loaded")
	}
	if err := errors.Join(s.Delete(l), l.dir().err()); err != nil {
		t.Error(err)
	}
}

func TestTheDeletionOfAnOfflineLogStopsAtAFailedSync(t *testing.T) {
	disk := vfs.NewFaulty(vfs.NewMem())
	s, l := gappedLog(t, disk)
	l.status.offline.Store(new(error(ErrCorrupt)))
	disk.Set(vfs.Rule{Ops: vfs.OpSyncDir, Glob: "t-0", Err: syscall.EIO})
	if err := s.Delete(l); err == nil || !l.dir().manifest.has(l.tp) {
		t.Errorf("the manifest has forgotten the log, or the deletion succeeded: %v", err)
	}
}

func TestAnInterruptedResetDoesNotMakeCompactionLookLikeDamage(t *testing.T) {
	for _, to := range []protocol.Offset{0, 1} {
		mem := vfs.NewMem()
		disk := vfs.NewFaulty(mem)
		s, l := gappedLog(t, disk)
		if err := s.CheckpointHighWatermarks([]HighWatermark{{l, l.LogEndOffset()}}); err != nil {
			t.Fatal(err)
		}
		var crashes []*vfs.Mem
		disk.Set(vfs.Rule{Ops: vfs.OpRename, Before: func() { crashes = append(crashes, mem.CrashClone(nil, 1)) }})
		if err := l.ResetTo(to); err != nil || len(crashes) == 0 {
			t.Fatal(err, len(crashes))
		}
		for i, crashed := range crashes {
			if err := openLog(t, openStore(t, crashed), compacted(), NopObserver{}).Flush(); err != nil {
				t.Errorf("reset to %d, crash %d: %v", to, i, err)
			}
		}
	}
}
