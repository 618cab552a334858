package log

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"ottla/log/vfs"
	"ottla/protocol"
)

const renamedRecords = 60

// logToRename has a log start offset, a high watermark, and records that only the redo log makes durable.
func logToRename(t *testing.T, disk vfs.FS) (s *Store, content []string) {
	s = twoDirectories(t, disk)
	l := openLog(t, s, smallSegments(), NopObserver{})
	for n := range renamedRecords {
		mustAppend(t, l, records(0, fmt.Sprint("record ", n)), protocol.LeaderEpoch(n/29))
		l.RequestInlineFlush()
		s.RunFlush()
	}
	if err := errors.Join(l.AdvanceLogStart(3), s.CheckpointHighWatermarks([]HighWatermark{{l, 50}})); err != nil {
		t.Fatal(err)
	}
	s.Checkpoint()
	if l.DurableEndOffset() != renamedRecords || !l.dir().redo.has(l) {
		t.Fatal("the redo log lacks the last records")
	}
	return s, readAll(t, l, 3, renamedRecords, 1<<20)
}

func expectRenamed(t *testing.T, s *Store, name string, content []string) {
	t.Helper()
	id := protocol.TopicID{1}
	if err := s.Rename(map[protocol.TopicID]string{id: name}); err != nil {
		t.Fatal(err)
	}
	if f := s.PartitionDirs(); len(f) != 1 || f[0].Topic != name || f[0].Missing {
		t.Fatalf("directories %+v", f)
	}
	l, err := s.Open(protocol.TopicPartition{Topic: name}, id, smallSegments(), NopObserver{})
	if err != nil {
		t.Fatal(err)
	}
	if l.LogStartOffset() != 3 || l.CheckpointedHighWatermark() != 50 || l.LatestEpoch() != 2 ||
		!slices.Equal(readAll(t, l, 3, renamedRecords, 1<<20), content) {
		t.Fatalf("%d to %d, committed %d, epoch %d",
			l.LogStartOffset(), l.LogEndOffset(), l.CheckpointedHighWatermark(), l.LatestEpoch())
	}
	mustAppend(t, l, records(0, "next"), 3)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

const changingOps = ^(vfs.OpRead | vfs.OpSize | vfs.OpOpen | vfs.OpSpace)

func TestARenameSurvivesEveryCrashWhicheverNameIsWantedThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, rng := vfs.NewMem(), rand.New(rand.NewPCG(1, 2))
		faulty := vfs.NewFaulty(mem)
		s, content := logToRename(t, faulty)
		var crashes []*vfs.Mem
		faulty.Set(vfs.Rule{Ops: changingOps, Before: func() {
			for _, share := range []float64{0, 0.5, 1} {
				crashes = append(crashes, mem.CrashClone(rng, share))
			}
		}})
		if err := s.Rename(map[protocol.TopicID]string{{1}: "hidden"}); err != nil {
			t.Fatal(err)
		}
		faulty.Set()
		for _, disk := range append(crashes, mem.CrashClone(rng, 0)) {
			for _, name := range []string{"t", "hidden", "third"} {
				expectRenamed(t, twoDirectories(t, disk.CrashClone(rng, 1)), name, content)
			}
		}
		expectRenamed(t, s, "t", content)
	})
}

func TestARenameGoesOnAfterAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for nth, failed := 1, true; failed; nth++ {
			faulty := vfs.NewFaulty(vfs.NewMem())
			s, content := logToRename(t, faulty)
			faulty.Set(vfs.Rule{Ops: vfs.OpCreate | vfs.OpWrite | vfs.OpRename, Nth: nth, Since: true, Err: syscall.ENOSPC})
			failed = s.Rename(map[protocol.TopicID]string{{1}: "hidden"}) != nil
			faulty.Set()
			expectRenamed(t, s, "hidden", content)
		}
	})
}
