package log

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"ottla/log/segment"
	"ottla/log/vfs"
)

// A high watermark that was written down before a truncation is none any more: what is torn behind it is no damage.
func TestTruncationLowersTheHighWatermark(t *testing.T) {
	for name, cut := range map[string]func(l *Log) error{
		"truncate": func(l *Log) error { return l.Truncate(10) },
		"reset":    func(l *Log) error { return l.ResetTo(3) },
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			setBoot(t, mem, "A")
			s := openStore(t, mem)
			l := openLog(t, s, DefaultConfig(), NopObserver{})
			fill(t, l, 30, 30)
			if err := s.CheckpointHighWatermarks([]HighWatermark{{l, 30}}); err != nil {
				t.Fatal(err)
			}
			if err := cut(l); err != nil {
				t.Fatal(err)
			}
			end := l.LogEndOffset()
			fill(t, l, 2, 2)
			s.checkpoint()
			mustAppend(t, l, keyedBatch(1, "k", "torn"), 0)
			killed := mem.CrashClone(nil, 1)
			file := l.path() + "/" + segment.Name(l.Bases()[0], segment.LogSuffix)
			b := bytesOf(t, killed, file)
			replaceBytes(t, killed, file, b[:len(b)-5])
			again := openLog(t, openStore(t, killed), DefaultConfig(), NopObserver{})
			if got := again.LogEndOffset(); got != end+2 || again.Err() != nil {
				t.Errorf("ends at %d, want %d: %v", got, end+2, again.Err())
			}
		})
	}
}

// Of a log that is not durable a power cut may take committed records; the next kill finds no damage in that.
func TestPowerCutLowersTheHighWatermark(t *testing.T) {
	c := DefaultConfig()
	c.Durable = false
	mem := vfs.NewMem()
	setBoot(t, mem, "A")
	s := openStore(t, mem)
	l := openLog(t, s, c, NopObserver{})
	fill(t, l, 5, 5)
	for i := range 20 {
		mustAppend(t, l, keyedBatch(1, "k", fmt.Sprint(i)), 0)
	}
	if err := s.CheckpointHighWatermarks([]HighWatermark{{l, 25}}); err != nil {
		t.Fatal(err)
	}
	s.checkpoint()
	mem = mem.CrashClone(nil, 0)
	setBoot(t, mem, "B")
	s = openStore(t, mem)
	l = openLog(t, s, c, NopObserver{})
	if l.LogEndOffset() != 5 {
		t.Fatal(l.LogEndOffset(), l.Err())
	}
	s.checkpoint()
	mustAppend(t, l, keyedBatch(1, "k", "torn"), 0)
	mem = mem.CrashClone(nil, 1)
	b := bytesOf(t, mem, segmentZero)
	replaceBytes(t, mem, segmentZero, b[:len(b)-5])
	l = openLog(t, openStore(t, mem), c, NopObserver{})
	if l.LogEndOffset() != 5 || l.Err() != nil {
		t.Errorf("ends at %d: %v", l.LogEndOffset(), l.Err())
	}
}

func TestACheckpointInTheMiddleOfAResetLowersTheHighWatermark(t *testing.T) {
	mem := vfs.NewMem()
	s, l := gappedLog(t, mem)
	if err := s.CheckpointHighWatermarks([]HighWatermark{{l, l.LogEndOffset()}}); err != nil {
		t.Fatal(err)
	}
	var crashed *vfs.Mem
	err := l.withAppendsPaused(func() error {
		r := restarter{log: l, Restart: Restart{LogStart: 1, Offset: 1}}
		old := r.publish()
		l.dir().checkpoints.markDirty()
		s.checkpoint() // the periodic one, before that of the reset
		crashed = mem.CrashClone(nil, 1)
		return r.replaceFiles(old)
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := openLog(t, openStore(t, crashed), compacted(), NopObserver{}).Flush(); err != nil {
		t.Error(err)
	}
}

func TestATruncationLowersAHighWatermarkThatIsBeingWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		s := openStore(t, disk)
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		fill(t, l, 30, 30)
		truncated := make(chan error)
		disk.Set(vfs.Rule{Ops: vfs.OpRename, Path: "replication-offset-checkpoint", Nth: 1, Before: func() {
			go func() { truncated <- l.Truncate(10) }()
			synctest.Wait()
		}})
		if err := errors.Join(s.CheckpointHighWatermarks([]HighWatermark{{l, 30}}), <-truncated); err != nil {
			t.Fatal(err)
		}
		if got := l.CheckpointedHighWatermark(); got != 10 {
			t.Errorf("the checkpointed high watermark is %d, want 10", got)
		}
	})
}

func TestAMoveInTheMiddleOfAnotherLogsResetLowersTheHighWatermarkFirst(t *testing.T) {
	mem := vfs.NewMem()
	disk := vfs.NewFaulty(mem)
	s, l := gappedLog(t, disk)
	if err := s.CheckpointHighWatermarks([]HighWatermark{{l, l.LogEndOffset()}}); err != nil {
		t.Fatal(err)
	}
	arriving := openLog(t, openStore(t, vfs.NewMem()), DefaultConfig(), NopObserver{})
	arriving.tp.Topic = "arriving"
	var crashes []*vfs.Mem
	disk.Set(vfs.Rule{Ops: vfs.OpRename, Before: func() { crashes = append(crashes, mem.CrashClone(nil, 1)) }})
	err := l.withAppendsPaused(func() error {
		r := restarter{log: l, Restart: Restart{LogStart: 1, Offset: 1}}
		old := r.publish()
		return errors.Join(l.dir().adopt(arriving), r.replaceFiles(old))
	})
	if err != nil || len(crashes) == 0 {
		t.Fatal(err, len(crashes))
	}
	for i, crashed := range crashes {
		if err := openLog(t, openStore(t, crashed), compacted(), NopObserver{}).Flush(); err != nil {
			t.Errorf("crash %d: %v", i, err)
		}
	}
}

func TestALoadDuringACheckpointLowersTheHighWatermarkBeforeTheLogIsTrusted(t *testing.T) {
	c := DefaultConfig()
	c.Durable = false
	mem := vfs.NewMem()
	setBoot(t, mem, "A")
	s := openStore(t, mem)
	l := openLog(t, s, c, NopObserver{})
	fill(t, l, 5, 5)
	mustAppend(t, l, keyedBatch(1, "k", "lost"), 0)
	if err := s.CheckpointHighWatermarks([]HighWatermark{{l, 6}}); err != nil {
		t.Fatal(err)
	}
	s.checkpoint()
	mem = mem.CrashClone(nil, 0)
	setBoot(t, mem, "B")
	disk := vfs.NewFaulty(mem)
	s = openStore(t, disk)
	l = openLog(t, s, c, NopObserver{})
	l.dir().start()
	disk.Set(vfs.Rule{Ops: vfs.OpRename, Path: "recovery-point", Nth: 1, Before: func() {
		mustAppend(t, l, keyedBatch(1, "k", "torn"), 0)
	}})
	if err := l.dir().checkpointNow(); err != nil {
		t.Fatal(err)
	}
	mem = mem.CrashClone(nil, 1)
	b := bytesOf(t, mem, segmentZero)
	replaceBytes(t, mem, segmentZero, b[:len(b)-5])
	if l = openLog(t, openStore(t, mem), c, NopObserver{}); l.LogEndOffset() != 5 || l.Err() != nil {
		t.Errorf("ends at %d: %v", l.LogEndOffset(), l.Err())
	}
}

func TestALogThatGoesOfflineDuringItsTruncationKeepsItsFiles(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	fill(t, l, 30, 30)
	s.checkpoint()
	err := l.withAppendsPaused(func() error {
		l.fail(errors.New("a reader has failed"))
		return truncation{l}.run(10)
	})
	if err == nil || l.dir().err() != nil {
		t.Errorf("truncation: %v; log directory: %v", err, l.dir().err())
	}
	l = openLog(t, openStore(t, mem.CrashClone(nil, 1)), DefaultConfig(), NopObserver{})
	if l.LogEndOffset() != 30 || l.Err() != nil {
		t.Errorf("ends at %d: %v", l.LogEndOffset(), l.Err())
	}
}
