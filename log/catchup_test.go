package log

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// TestOldRecordsHoldUpNobodysFlush: the disk is busy with what a replica that was away has fetched, and what a producer waits for is durable meanwhile.
func TestOldRecordsHoldUpNobodysFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		s := openStore(t, disk)
		stop := run(s)
		defer stop()
		behind, near := newDurableSignal(), newDurableSignal()
		a := openLog(t, s, DefaultConfig(), behind)
		b, err := s.Open(protocol.TopicPartition{Topic: "u"}, protocol.TopicID{2}, DefaultConfig(), near)
		if err != nil {
			t.Fatal(err)
		}
		mustAppend(t, a, records(0, "a"), 0)
		mustAppend(t, b, records(0, "a"), 0)
		<-behind.reached
		<-near.reached

		busy, free := make(chan struct{}), make(chan struct{})
		var once sync.Once
		disk.Set(vfs.Rule{Ops: vfs.OpSync, Path: "t-0/", Before: func() { once.Do(func() { close(busy) }); <-free }})
		fetchOld(t, a, Returning)
		<-busy
		mustAppend(t, b, records(0, "b"), 0)
		b.RequestFlush()
		select {
		case <-near.reached:
		case <-time.After(time.Minute):
			t.Error("the other log waits")
		}
		close(free)
		<-behind.reached
	})
}

// TestWhoReturnsDoesNotWaitForAMoveToRest: its flush comes before one of the move that was asked for earlier.
func TestWhoReturnsDoesNotWaitForAMoveToRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		s := openStore(t, disk)
		defer run(s)()
		moved, returned := newDurableSignal(), newDurableSignal()
		moving := openLog(t, s, DefaultConfig(), moved)
		returning, err := s.Open(protocol.TopicPartition{Topic: "u"}, protocol.TopicID{2}, DefaultConfig(), returned)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		disk.Set(vfs.Rule{Ops: vfs.OpSync, Path: "t-0/", Before: func() { time.Sleep(time.Millisecond) }})
		fetchOld(t, moving, Moving)
		<-moved.reached
		fetchOld(t, moving, Moving)
		fetchOld(t, returning, Returning)
		if <-returned.reached; moving.DurableEndOffset() > 1 {
			t.Error("the move came first")
		}
		<-moved.reached
	})
}

// fetchOld appends an old record, too much for the redo log, and asks for its flush.
func fetchOld(t *testing.T, l *Log, g Lag) {
	t.Helper()
	old := records(0, strings.Repeat("b", redoBytes))
	batch.Place(old, l.LogEndOffset(), 0)
	if err := l.Append(old, AppendOptions{Origin: Replica, Lag: g}, &AppendInfo{}); err != nil {
		t.Fatal(err)
	}
	l.RequestFlush()
}

// TestWhatIsDurableIsNotSyncedAgain: a log that was queued once more before a pass had its records has nothing for the next one.
func TestWhatIsDurableIsNotSyncedAgain(t *testing.T) {
	disk := vfs.NewFaulty(vfs.NewMem())
	s := openStore(t, disk)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(nowMs(), "first"), 0)
	mustFlush(t, l)
	recorded(t, s, l, "x")
	syncs := 0
	disk.Set(vfs.Rule{Ops: vfs.OpSync, Path: "t-0/", Before: func() { syncs++ }})
	l.dir().flusher.schedule(l, urgent)
	s.FlushDue()
	if syncs > 0 {
		t.Errorf("%d syncs of the log's own files", syncs)
	}
}
