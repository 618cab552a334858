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
		old := records(0, strings.Repeat("b", redoBytes)) // too much for the redo log
		batch.Place(old, 1, 0)
		var info AppendInfo
		if err := a.Append(old, AppendOptions{Origin: Replica, Lag: Returning}, &info); err != nil {
			t.Fatal(err)
		}
		a.RequestFlush()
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

func TestTheDiskRestsAfterOldRecords(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		lag        Lag
		took, rest time.Duration
	}{
		{Returning, ms, 2 * ms},      // a fast disk has a third of its time taken
		{Returning, 2 * ms, 2 * ms},  // or what returnRate needs
		{Returning, 10 * ms, 5 * ms}, // a slow one two thirds
		{Returning, time.Minute, 20 * ms},
		{Losing, ms, ms / 2},
		{Moving, 10 * ms, 40 * ms},
		{Moving, time.Minute, 100 * ms},
	} {
		if rest := c.lag.rest(1e6, c.took); rest != c.rest {
			t.Errorf("lag %d, a megabyte in %v: %v of rest, want %v", c.lag, c.took, rest, c.rest)
		}
	}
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
	l.dir().flusher.touch(l, urgent)
	s.Pass()
	if syncs > 0 {
		t.Errorf("%d syncs of the log's own files", syncs)
	}
}
