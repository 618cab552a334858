package log

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"ottla/log/checkpoint"
	"ottla/log/redo"
	"ottla/log/vfs"
	"ottla/protocol"
)

// recorded appends to l and makes it durable by the redo log alone.
func recorded(t *testing.T, s *Store, l *Log, values ...string) {
	t.Helper()
	mustAppend(t, l, records(nowMs(), values...), 0)
	l.RequestFlush()
	s.FlushDue()
	if l.DurableEndOffset() != l.LogEndOffset() {
		t.Fatalf("durable up to %d of %d", l.DurableEndOffset(), l.LogEndOffset())
	}
}

// openOther opens a log that has its folder already.
func openOther(t *testing.T, s *Store, n int) *Log {
	t.Helper()
	l, err := s.Open(protocol.TopicPartition{Topic: fmt.Sprint("u", n)}, protocol.TopicID{9, byte(n)}, DefaultConfig(), NopObserver{})
	if err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, records(nowMs(), "first"), 0)
	mustFlush(t, l)
	return l
}

// restarted is the log's end after a crash that has left disk.
func restarted(t *testing.T, disk vfs.FS) protocol.Offset {
	t.Helper()
	l := openLog(t, openStore(t, disk), DefaultConfig(), NopObserver{})
	end := l.LogEndOffset()
	if l.Err() != nil {
		t.Fatal(l.Err())
	}
	return end
}

// The file of an ended generation stays until it is overwritten, which may be much later. A truncation does not void
// the records in it.
func TestAGenerationThatIsOverPutsNothingBack(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "kept"), 0)
	mustFlush(t, l)
	other := openOther(t, s, 0)
	recorded(t, s, l, "cut")
	s.Retire()
	recorded(t, s, other, "x")
	s.Retire()
	if err := l.Truncate(1); err != nil {
		t.Fatal(err)
	}
	for _, survive := range []float64{0, 1} {
		if end := restarted(t, mem.CrashClone(nil, survive)); end != 1 {
			t.Errorf("the log ends at %d, it was cut at 1", end)
		}
	}
}

func TestTheRedoLogKeepsNoRecordsOfEndedGenerations(t *testing.T) {
	for _, c := range []struct {
		name             string
		burst, afterward int // appends of 60 KB before, and in each later generation
	}{{"quiet", 0, 0}, {"idle after a burst", 50, 0}, {"slower after a burst", 50, 20}} {
		t.Run(c.name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openStore(t, mem)
			l := openLog(t, s, DefaultConfig(), NopObserver{})
			mustAppend(t, l, records(nowMs(), "first"), 0)
			mustFlush(t, l)
			fill := func(appends int) {
				for range appends {
					recorded(t, s, l, strings.Repeat("x", 60_000))
				}
			}
			hasSecret := func() bool {
				return slices.ContainsFunc(redo.Names[:], func(name string) bool {
					content, err := vfs.ReadFile(mem, l.dir().path+"/"+name, 1<<30)
					if err != nil {
						t.Fatal(err)
					}
					return bytes.Contains(content, []byte("secret"))
				})
			}
			fill(c.burst)
			recorded(t, s, l, strings.Repeat("x", 10_000)+"secret")
			if !hasSecret() {
				t.Fatal("the record has bypassed the redo log")
			}
			for range 8 {
				s.Retire()
				fill(c.afterward)
			}
			if hasSecret() {
				t.Error("the redo log still has the record")
			}
			if c.afterward == 0 && l.dir().redo.file.NeedsErasing() {
				t.Error("an idle directory goes on erasing")
			}
			recorded(t, s, l, "last")
			if end := restarted(t, mem.CrashClone(nil, 0)); end != l.LogEndOffset() {
				t.Errorf("after a power loss the log ends at %d, want %d", end, l.LogEndOffset())
			}
		})
	}
}

// The records of new epochs are durable without a sync of the checkpoint, and no crash loses the epochs' start offsets.
func TestNewEpochsWaitForTheGeneration(t *testing.T) {
	mem := vfs.NewMem()
	setBoot(t, mem, "A")
	disk := vfs.NewFaulty(mem)
	s := openStore(t, disk)
	l := openLog(t, s, indexed(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "first"), 0)
	mustFlush(t, l)
	written := 0
	counted := vfs.Rule{Ops: vfs.OpRename, Path: checkpoint.EpochsName, Before: func() { written++ }}
	disk.Set(counted)
	const epochs = 3
	for e := range protocol.LeaderEpoch(epochs) {
		mustAppend(t, l, records(nowMs(), strings.Repeat("x", 5000)), e+1) // each has an index entry, from which recovery could go on
		l.RequestFlush()
		s.FlushDue()
	}
	check := func(when string, wantWritten int, wantPoint protocol.Offset) {
		t.Helper()
		s.Checkpoint()
		point, _ := l.dir().checkpoints.recoveryPoint(l.tp)
		if written != wantWritten || point != wantPoint || l.DurableEndOffset() != epochs+1 {
			t.Errorf("%s: epochs were written %d times, the recovery point is %d, durable up to %d", when, written, point, l.DurableEndOffset())
		}
		for _, survive := range []float64{0, 1} {
			crashed := mem.CrashClone(nil, survive)
			if survive == 0 {
				setBoot(t, crashed, "B")
			}
			l := openLog(t, openStore(t, crashed), indexed(), NopObserver{})
			for e := range protocol.LeaderEpoch(epochs + 1) {
				if got, end := l.EpochEnd(e); got != e || end != protocol.Offset(e+1) {
					t.Errorf("%s, %v survives: epoch %d ends at %d of %d: %v", when, survive, e, end, got, l.Err())
				}
			}
		}
	}
	check("during the lap", 0, 1)
	disk.Set(vfs.Rule{Ops: vfs.OpCreate, Path: checkpoint.EpochsName, Err: syscall.EMFILE})
	s.Retire()
	check("without descriptors", 0, 1)
	disk.Set(counted)
	s.Retire()
	check("after it", 1, epochs+1)
}

// TestAFullDiskAtASyncIsAFailure: what a sync has not written may be gone, whatever its error.
func TestAFullDiskAtASyncIsAFailure(t *testing.T) {
	for _, where := range []string{"ottla.redo", "t-0"} {
		broken := vfs.NewFaulty(vfs.NewMem())
		s := openStore(t, broken)
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		mustAppend(t, l, records(nowMs(), "a"), 0)
		mustFlush(t, l)
		recorded(t, s, l, "b")
		mustAppend(t, l, records(nowMs(), "c"), 0)
		broken.Set(vfs.Rule{Ops: vfs.OpSync, Path: where, Err: syscall.ENOSPC})
		if where == "t-0" {
			if err := l.Truncate(2); err == nil {
				t.Error("it was truncated")
			}
		}
		l.RequestFlush()
		s.FlushDue()
		broken.Set()
		l.RequestFlush()
		s.FlushDue()
		if l.dir().err() == nil || l.durable.Load() == 3 {
			t.Errorf("%s: %v, durable up to %d", where, l.dir().err(), l.durable.Load())
		}
	}
}

// TestAPassThatMeetsAFullDisk: frames before the one that had no room are in the redo log, and are void when their logs are cut.
func TestAPassThatMeetsAFullDisk(t *testing.T) {
	mem := vfs.NewMem()
	broken := vfs.NewFaulty(mem)
	s := openStore(t, broken)
	s.Serial()
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "kept"), 0)
	mustFlush(t, l)
	logs := []*Log{l}
	for n := range 8 {
		logs = append(logs, openOther(t, s, n))
	}
	recorded(t, s, logs[1], "x")
	for _, l := range logs {
		mustAppend(t, l, records(nowMs(), string(make([]byte, 60_000))), 0)
		l.RequestFlush()
	}
	broken.Set(vfs.Rule{Ops: vfs.OpWrite, Path: "ottla.redo", Nth: 2, Since: true, Err: syscall.ENOSPC})
	s.FlushDue()
	broken.Set()
	if l.DurableEndOffset() != 2 {
		t.Fatalf("durable up to %d, %v", l.DurableEndOffset(), l.Err())
	}
	if err := l.Truncate(1); err != nil {
		t.Fatal(err)
	}
	if end := restarted(t, mem.CrashClone(nil, 1)); end != 1 {
		t.Errorf("the log ends at %d, it was cut at 1", end)
	}
}

// TestAFailedDirectoryKeepsItsRedoLog: it has the only copy of what the files' own syncs have lost.
func TestAFailedDirectoryKeepsItsRedoLog(t *testing.T) {
	mem := vfs.NewMem()
	broken := vfs.NewFaulty(mem)
	s := openStore(t, broken)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "a"), 0)
	mustFlush(t, l)
	recorded(t, s, l, "b")
	broken.Set(vfs.Rule{Ops: vfs.OpSync, Path: "t-0", Err: syscall.EIO})
	s.Retire()
	broken.Set()
	for range 3 {
		s.Retire()
	}
	if end := restarted(t, mem.CrashClone(nil, 0)); end != 2 {
		t.Errorf("the log ends at %d, not 2", end)
	}
}

// TestDeletionOnAFullDisk: topics are deleted to make room, so that may not need any.
func TestDeletionOnAFullDisk(t *testing.T) {
	broken := vfs.NewFaulty(vfs.NewMem())
	s := openStore(t, broken)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "a"), 0)
	mustFlush(t, l)
	recorded(t, s, l, "b")
	s.Retire()
	broken.Set(vfs.Rule{Ops: vfs.OpCreate | vfs.OpAllocate, Path: "ottla.redo", Err: syscall.ENOSPC})
	if err := s.Delete(l); err != nil {
		t.Error(err)
	}
}

func TestDeletionNeedsNoRedoLogThatAFullDiskHasRefused(t *testing.T) {
	full := vfs.NewFaulty(vfs.NewMem())
	s := openStore(t, full)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	full.Set(vfs.Rule{Ops: vfs.OpAllocate, Path: "ottla.redo", Err: syscall.ENOSPC})
	for range 2 {
		appendAwaited(t, l, 1, false)
		commit(t, l)
	}
	if err := s.Delete(l); err != nil {
		t.Error(err)
	}
}

// TestARedoLogOfBeforeACleanStop is of a version that knows none, or of Apache Kafka: its stop was clean, so nothing is missing.
func TestARedoLogOfBeforeACleanStop(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "a"), 0)
	mustFlush(t, l)
	recorded(t, s, l, "b")
	left := mem.CrashClone(nil, 1)
	old := map[string][]byte{}
	for _, name := range redo.Names {
		if b, ok := left.Durable("d/" + name); ok {
			old[name] = slices.Clone(b)
			if err := left.Remove("d/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	s = openStore(t, left)
	l = openLog(t, s, DefaultConfig(), NopObserver{})
	if err := errors.Join(l.Truncate(1), s.Close()); err != nil {
		t.Fatal(err)
	}
	for name, b := range old {
		if err := vfs.WriteFile(left, "d/"+name, b); err != nil {
			t.Fatal(err)
		}
	}
	if end := restarted(t, left); end != 1 {
		t.Errorf("the log ends at %d, not 1", end)
	}
}

// TestRecordsThatCannotBeRead are left to their own file, whose sync tells what is wrong; the directory goes on.
func TestRecordsThatCannotBeRead(t *testing.T) {
	mem := vfs.NewMem()
	broken := vfs.NewFaulty(mem)
	s := openStore(t, broken)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "a"), 0)
	mustFlush(t, l)
	broken.Set(vfs.Rule{Ops: vfs.OpRead, Path: "t-0", Err: syscall.EIO})
	recorded(t, s, l, "b")
	broken.Set()
	if err := l.Err(); err != nil {
		t.Error(err)
	}
	if end := restarted(t, mem.CrashClone(nil, 0)); end != 2 {
		t.Errorf("the log ends at %d, not 2", end)
	}
}

// TestAnOfflineLogIsSynced: what the redo log alone has of a log that goes offline is in the log's own file before the redo log forgets it.
func TestAnOfflineLogIsSynced(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(0, "a"), 0)
	mustFlush(t, l)
	mustAppend(t, l, records(0, "b"), 0)
	s.FlushDue()
	if !l.dir().redo.has(l) || l.durable.Load() != 2 {
		t.Fatal("the redo log has nothing")
	}
	l.fail(syscall.EIO)
	l.dir().flusher.schedule(l, urgent)
	s.FlushDue()
	s.Retire()
	s.Retire()
	if end := openLog(t, openStore(t, mem.CrashClone(nil, 0)), DefaultConfig(), NopObserver{}).LogEndOffset(); end != 2 {
		t.Errorf("the log ends at %d", end)
	}
}

// TestAFailedSyncOfAnOfflineLogIsAFailure: what it has lost of the redo log may be other logs' records.
func TestAFailedSyncOfAnOfflineLogIsAFailure(t *testing.T) {
	broken := vfs.NewFaulty(vfs.NewMem())
	s := openStore(t, broken)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "a"), 0)
	mustFlush(t, l)
	mustAppend(t, l, records(nowMs(), "b"), 0)
	l.RequestFlush()
	broken.Set(vfs.Rule{Ops: vfs.OpSync, Path: "ottla.redo", Before: func() { l.fail(ErrCorrupt) }, Err: syscall.EIO})
	s.FlushDue()
	if l.dir().err() == nil {
		t.Error("the directory is online")
	}
}

func TestAGenerationOfManyLogsIsLongerWhileTheDiskHasSpace(t *testing.T) {
	for _, c := range []struct {
		name        string
		logs        int
		spare       int64
		generations uint64
	}{{"one log", 1, 1 << 40, 1}, {"many logs", 8, 1 << 40, 0}, {"many logs, little space", 8, 1000, 1}} {
		t.Run(c.name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openStore(t, mem)
			l := openLog(t, s, DefaultConfig(), NopObserver{})
			mustAppend(t, l, records(nowMs(), "first"), 0)
			mustFlush(t, l)
			d := l.dir()
			d.redo.usualBytes = generationBytesPerLog
			first := d.redo.file.Generation()
			for i := range c.logs - 1 {
				recorded(t, s, openOther(t, s, i), "x")
			}
			for range 8 {
				d.space.left.Store(1 << 40)
				mustAppend(t, l, records(nowMs(), strings.Repeat("v", generationBytesPerLog/5)), 0)
				d.space.left.Store(c.spare)
				l.RequestFlush()
				s.FlushDue()
			}
			if got := d.redo.file.Generation() - first; got != c.generations {
				t.Errorf("%d generations have ended, want %d", got, c.generations)
			}
			if end := restarted(t, mem.CrashClone(nil, 0)); end != 9 {
				t.Errorf("after a power loss the log ends at %d, want 9", end)
			}
		})
	}
}

func TestALargePassSyncsOnlyTheRedoLogWhileTheDiskHasSpace(t *testing.T) {
	const logs, logBytes = 30, 100_000
	for spare, ownSyncs := range map[int64]int64{1 << 40: 0, 1000: logs - commitBytes/logBytes - 1} {
		mem := vfs.NewMem()
		disk := vfs.NewFaulty(mem)
		s := openStore(t, disk)
		var all []*Log
		for i := range logs - 1 {
			all = append(all, openOther(t, s, i))
		}
		last := openLog(t, s, DefaultConfig(), NopObserver{})
		recorded(t, s, last, "first")
		recorded(t, s, last, "second")
		for _, l := range append(all, last) {
			mustAppend(t, l, records(nowMs(), strings.Repeat("v", logBytes)), 0)
		}
		var syncs atomic.Int64
		disk.Set(vfs.Rule{Ops: vfs.OpSync, Path: ".log", Before: func() { syncs.Add(1) }})
		last.dir().space.left.Store(spare)
		last.RequestFlush()
		s.FlushDue()
		if syncs.Load() != ownSyncs {
			t.Errorf("with %d spare bytes, %d logs have synced their own file, want %d", spare, syncs.Load(), ownSyncs)
		}
		if end := restarted(t, mem.CrashClone(nil, 0)); end != 3 {
			t.Errorf("with %d spare bytes, the log ends at %d after a power loss, want 3", spare, end)
		}
	}
}
