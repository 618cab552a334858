package log

import (
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/vfs"
)

// awaited appends a record that nobody is told of before it is durable, and makes it so by the redo log.
func awaited(t *testing.T, s *Store, l *Log, value string) {
	t.Helper()
	var info AppendInfo
	if err := l.Append(records(nowMs(), value), AppendOptions{AckAfterFlush: true}, &info); err != nil {
		t.Fatal(err)
	}
	l.RequestFlush()
	s.FlushDue()
	if l.DurableEndOffset() != l.LogEndOffset() {
		t.Fatalf("durable up to %d of %d", l.DurableEndOffset(), l.LogEndOffset())
	}
}

func fileSize(t *testing.T, fsys vfs.FS, l *Log) int64 {
	t.Helper()
	info, err := fsys.Stat(l.active().Name())
	if err != nil {
		t.Fatal(err)
	}
	return info.Size()
}

// TestAwaitedRecordsMayBeInMemoryAlone: consumers read them, a killed process has them in its redo log, and whatever else is appended takes them into the file.
func TestAwaitedRecordsMayBeInMemoryAlone(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "first"), 0)
	mustFlush(t, l)
	before := fileSize(t, mem, l)
	awaited(t, s, l, "a")
	awaited(t, s, l, "b")
	if size := fileSize(t, mem, l); size != before {
		t.Fatalf("the file has grown from %d to %d bytes", before, size)
	}
	if got, want := readAll(t, l, 0, 3, 1<<20), []string{"0@0 first", "1@0 a", "2@0 b"}; !slices.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}
	if (logScrub{log: l}).checkFiles(); l.Err() != nil {
		t.Errorf("a file is taken for cut short: %v", l.Err())
	}
	for _, survive := range []float64{0, 1} {
		if end := restarted(t, mem.CrashClone(rand.New(rand.NewPCG(1, 2)), survive)); end != 3 {
			t.Errorf("with %v of what was not synced the log ends at %d, want 3", survive, end)
		}
	}
	mustAppend(t, l, records(nowMs(), "told of at once"), 0)
	if size := fileSize(t, mem, l); size != l.active().Size() {
		t.Errorf("the file has %d of %d bytes", size, l.active().Size())
	}
	awaited(t, s, l, "c")
	c := DefaultConfig()
	c.Durable = false
	if l.SetConfig(c); fileSize(t, mem, l) != l.active().Size() {
		t.Error("records are in memory alone of a topic that promises no more than the page cache")
	}
}

// TestAFullDiskLeavesAwaitedRecordsInMemory: they are durable in the redo log, which is kept until the file can take them.
func TestAFullDiskLeavesAwaitedRecordsInMemory(t *testing.T) {
	mem := vfs.NewMem()
	broken := vfs.NewFaulty(mem)
	s := openStore(t, broken)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "first"), 0)
	mustFlush(t, l)
	awaited(t, s, l, "a")
	broken.Set(vfs.Rule{Ops: vfs.OpWrite, Path: "t-0", Since: true, Err: syscall.ENOSPC})
	s.Retire()
	var info AppendInfo
	if err := l.Append(records(nowMs(), "b"), AppendOptions{}, &info); err == nil {
		t.Error("a full disk has taken a record")
	}
	if err := l.Flush(); err == nil {
		t.Error("a flush has written to a full disk")
	}
	if l.Err() != nil {
		t.Fatalf("offline: %v", l.Err())
	}
	if end := restarted(t, mem.CrashClone(rand.New(rand.NewPCG(1, 2)), 0)); end != 2 {
		t.Errorf("after a crash on the full disk the log ends at %d, want 2", end)
	}
	broken.Set()
	mustFlush(t, l)
	if size := fileSize(t, mem, l); size != l.active().Size() {
		t.Errorf("the file has %d of %d bytes", size, l.active().Size())
	}
	if got, want := readAll(t, l, 0, 2, 1<<20), []string{"0@0 first", "1@0 a"}; !slices.Equal(got, want) {
		t.Errorf("read %q, want %q", got, want)
	}
}

// TestAwaitedRecordsComeToTheirFile: soon, without anything else that is written, as tools read the files of a running node.
func TestAwaitedRecordsComeToTheirFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		s := openStore(t, mem)
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		defer run(s)()
		mustAppend(t, l, records(nowMs(), "first"), 0)
		mustFlush(t, l)
		for _, value := range []string{"a", "b"} {
			awaited(t, s, l, value)
			if fileSize(t, mem, l) == l.active().Size() {
				t.Fatal("nothing has waited")
			}
			time.Sleep(writeOutDelay)
			synctest.Wait()
			if size := fileSize(t, mem, l); size != l.active().Size() {
				t.Errorf("the file has %d of %d bytes", size, l.active().Size())
			}
		}
	})
}

// TestWritingOutGoesBesideEverything: it is time for that while a log is cut, or deleted.
func TestWritingOutGoesBesideEverything(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "first"), 0)
	mustFlush(t, l)
	var writing sync.WaitGroup
	ended := make(chan struct{})
	writing.Go(func() {
		for {
			select {
			case <-ended:
				return
			default:
				l.writeOut()
			}
		}
	})
	for range 50 {
		awaited(t, s, l, "cut")
		if err := l.Truncate(1); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Delete(l); err != nil {
		t.Fatal(err)
	}
	close(ended)
	writing.Wait()
}
