package log

import (
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// burstDisk is a disk that is its own barrier.
type burstDisk struct {
	*vfs.Faulty
	mem        *vfs.Mem
	barriers   int
	before     func(barrier int) error // may be nil
	unwritten  int64
	elsewhere  bool // the partitions' directories are on another file system
	confirmErr error
}

func (d *burstDisk) OpenBarrier(string) vfs.Barrier { return d }
func (d *burstDisk) Covers(string) bool             { return !d.elsewhere }
func (d *burstDisk) Unwritten() int64               { return d.unwritten }
func (d *burstDisk) Confirm(vfs.File) error         { return d.confirmErr }
func (d *burstDisk) Close() error                   { return nil }

func (d *burstDisk) Sync() error {
	d.barriers++
	if d.before != nil {
		if err := d.before(d.barriers); err != nil {
			return err
		}
	}
	d.mem.SyncEverything()
	return nil
}

// burstRig is a store with many empty logs.
type burstRig struct {
	*burstDisk
	t     *testing.T
	store *Store
	logs  []*Log
}

func newBurstRig(t *testing.T, logs int) *burstRig {
	mem := vfs.NewMem()
	r := &burstRig{t: t, burstDisk: &burstDisk{Faulty: vfs.NewFaulty(mem), mem: mem}}
	r.store = openStore(t, r.burstDisk)
	r.store.dirs[0].flusher.parallel = parallelSyncs // on any number of cores
	r.store.Begin()
	for i := range logs {
		r.logs = append(r.logs, r.open(r.store, i))
	}
	return r
}

func (r *burstRig) open(s *Store, partition int) *Log {
	l, err := s.Open(protocol.TopicPartition{Topic: "t", Partition: int32(partition)}, id0, DefaultConfig(), NopObserver{})
	if err != nil {
		r.t.Fatal(err)
	}
	return l
}

func (r *burstRig) appendToAll() {
	for _, l := range r.logs {
		mustAppend(r.t, l, records(nowMs(), "a"), 0)
	}
}

func (r *burstRig) writeToAll() {
	r.appendToAll()
	r.store.FlushDue()
}

// count counts operations from now on.
func (r *burstRig) count(ops vfs.Op, name string) *atomic.Int64 {
	var n atomic.Int64
	r.Set(vfs.Rule{Ops: ops, Path: name, Before: func() { n.Add(1) }})
	return &n
}

// survives checks that all logs are acknowledged as durable, and whole after a power cut.
func (r *burstRig) survives() {
	r.t.Helper()
	disk := r.mem.CrashClone(nil, 0)
	after := openStore(r.t, disk)
	for i, l := range r.logs {
		id, idErr := checkpoint.ReadPartition(disk, l.path())
		epochs, epochsErr := checkpoint.ReadEpochs(disk, l.path())
		if err := errors.Join(l.Err(), idErr, epochsErr); err != nil || id != id0 || len(epochs) == 0 {
			r.t.Fatalf("%s: topic id %s, epochs %v, error %v", l.tp, id, epochs, err)
		}
		if end := r.open(after, i).LogEndOffset(); end != l.LogEndOffset() || end != l.DurableEndOffset() {
			r.t.Fatalf("%s ends at %d, is durable to %d, and keeps %d", l.tp, l.LogEndOffset(), l.DurableEndOffset(), end)
		}
	}
}

func TestSyncsOfNewPartitions(t *testing.T) {
	const many = burstSyncs
	failing := func(nth int) func(*burstDisk) {
		return func(d *burstDisk) {
			d.before = func(n int) error {
				if n == nth {
					return syscall.EIO
				}
				return nil
			}
		}
	}
	for name, c := range map[string]struct {
		logs, barriers, syncsEach int
		prepare                   func(*burstDisk)
	}{
		"few":                  {burstSyncs/4 - 1, 0, 4, func(*burstDisk) {}},
		"many":                 {many, 2, 0, func(*burstDisk) {}},
		"beside a bulk writer": {many, 0, 4, func(d *burstDisk) { d.unwritten = 1 << 30 }},
		"a bulk writer starts": {many, 1, 3, func(d *burstDisk) {
			d.before = func(int) error { d.unwritten = 1 << 30; return nil }
		}},
		"on another file system":              {many, 1, 3, func(d *burstDisk) { d.elsewhere = true }},
		"foreign error in the first barrier":  {many, 1, 4, failing(1)},
		"foreign error in the second barrier": {many, 2, 3, failing(2)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // no barrier is slow
				r := newBurstRig(t, c.logs)
				c.prepare(r.burstDisk)
				syncs := r.count(vfs.OpSync|vfs.OpSyncDir, "d/t-")
				r.writeToAll()
				if r.barriers != c.barriers || int(syncs.Load()) != c.syncsEach*c.logs {
					t.Errorf("%d barriers and %d syncs, want %d and %d", r.barriers, syncs.Load(),
						c.barriers, c.syncsEach*c.logs)
				}
				r.survives()
			})
		})
	}
}

func TestBurstIsRetriedWithoutSpaceOrDescriptors(t *testing.T) { synctest.Test(t, burstIsRetried) }

func burstIsRetried(t *testing.T) {
	for _, op := range []vfs.Op{vfs.OpCreate, vfs.OpWrite, vfs.OpRename} {
		for _, err := range []error{syscall.ENOSPC, syscall.EMFILE} {
			for _, file := range []string{checkpoint.PartitionName, checkpoint.EpochsName} {
				r := newBurstRig(t, burstSyncs/4)
				r.Set(vfs.Rule{Ops: op, Path: "t-0/" + file, Err: err})
				r.writeToAll()
				if r.barriers != 2 || r.logs[0].DurableEndOffset() != 0 || r.logs[1].DurableEndOffset() != 1 {
					t.Fatalf("operation %d on %s, %v: only the first log should wait", op, file, err)
				}
				r.Set()
				r.store.FlushDue()
				r.survives()
			}
		}
	}
}

func TestWriteErrorOfASegmentFailsABurst(t *testing.T) {
	r := newBurstRig(t, burstSyncs)
	r.confirmErr = syscall.EIO
	r.writeToAll()
	for _, l := range r.logs {
		if l.DurableEndOffset() != 0 || !errors.Is(l.Err(), syscall.EIO) {
			t.Fatalf("%s is durable to %d, error %v", l.tp, l.DurableEndOffset(), l.Err())
		}
	}
}

func TestSlowBarrierIsNotRepeatedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newBurstRig(t, burstSyncs)
		r.writeToAll()
		r.barriers = 0
		r.before = func(int) error { time.Sleep(time.Second); return nil }
		for _, want := range []int{1, 1, 2} {
			r.writeToAll()
			r.store.Retire()
			r.survives()
			if r.barriers != want {
				t.Fatalf("%d barriers, want %d", r.barriers, want)
			}
			time.Sleep(barrierRest * time.Second / 2)
		}
	})
}

func TestEpochThatBeginsDuringABurstIsSavedLater(t *testing.T) {
	r := newBurstRig(t, burstSyncs)
	l := r.logs[0]
	r.before = func(int) error { mustAppend(t, l, records(nowMs(), "b"), 1); return nil }
	r.writeToAll()
	mustFlush(t, l)
	if epochs, err := checkpoint.ReadEpochs(r.mem.CrashClone(nil, 0), l.path()); len(epochs) != 2 {
		t.Errorf("epochs %v, error %v", epochs, err)
	}
}

func TestLogsChangeWhileAGenerationEnds(t *testing.T) {
	for name, change := range map[string]func(*Log) error{
		"append":   func(*Log) error { return nil },
		"truncate": func(l *Log) error { return l.Truncate(1) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newBurstRig(t, 1)
				r.writeToAll()
				r.writeToAll()
				var w flush
				d := r.logs[0].beginRetire(&w)
				w.syncUnlocked((*segment.Handle).SyncData)
				if err := change(r.logs[0]); err != nil {
					t.Fatal(err)
				}
				r.appendToAll()
				w.endRetire(d)
				r.store.FlushDue()
				r.survives()
				r.store.Retire()
				r.survives()
			})
		})
	}
}

func TestTruncationDoesNotWaitForTheEndOfAGeneration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newBurstRig(t, burstSyncs)
		r.writeToAll()
		r.writeToAll()
		r.before = func(int) error { return r.logs[0].Truncate(1) }
		began := time.Now()
		r.store.Retire()
		if end := r.logs[0].LogEndOffset(); end != 1 || time.Since(began) > 0 {
			t.Errorf("the log ends at %d after %v", end, time.Since(began))
		}
		r.survives()
	})
}

func TestFailedSyncAtTheEndOfAGenerationFailsTheDirectoryAtOnce(t *testing.T) {
	r := newBurstRig(t, 1)
	r.writeToAll()
	r.writeToAll()
	var w flush
	r.logs[0].beginRetire(&w)
	w.syncUnlocked(func(*segment.Handle) error { return syscall.EIO })
	if err := r.logs[0].Truncate(1); !errors.Is(err, syscall.EIO) {
		t.Errorf("a truncation before the generation has ended: %v", err)
	}
}

func TestSlowBarrierEndsItsBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newBurstRig(t, burstSyncs)
		r.before = func(int) error { time.Sleep(time.Second); return nil }
		r.writeToAll()
		r.survives()
		if r.barriers != 1 {
			t.Errorf("%d barriers, want 1", r.barriers)
		}
	})
}

func TestEndOfAGenerationDoesNotDelayAcknowledgements(t *testing.T) {
	r := newBurstRig(t, 3)
	r.store.Serial()
	r.writeToAll()
	r.writeToAll()
	r.Set(vfs.Rule{Ops: vfs.OpSync, Glob: "*.log", Nth: 2, After: func() {
		r.writeToAll()
		r.survives()
	}})
	r.store.Retire()
	r.store.Retire()
	r.survives()
	if l := r.logs[0]; l.LogEndOffset() != 3 || l.pinsFile() {
		t.Errorf("the log ends at %d; its file is pinned: %v", l.LogEndOffset(), l.pinsFile())
	}
}

func TestFailedSyncAtTheEndOfAGenerationKeepsTheRedoLog(t *testing.T) {
	for _, logs := range []int{retireGroup + 8, burstSyncs} {
		t.Run(fmt.Sprint(logs), func(t *testing.T) {
			r := newBurstRig(t, logs)
			r.writeToAll()
			r.writeToAll()
			r.before = func(int) error { return syscall.EIO }
			r.Set(vfs.Rule{Ops: vfs.OpSync, Glob: "t-0/*.log", Nth: 1, Err: syscall.EIO})
			r.store.Retire()
			r.store.Retire()
			if end := restarted(t, r.mem.CrashClone(nil, 0)); end != 2 || !errors.Is(r.logs[1].Err(), syscall.EIO) {
				t.Errorf("the log ends at %d after a power cut; error %v", end, r.logs[1].Err())
			}
		})
	}
}

func TestRedoLogAcknowledgesBeforeOtherLogsAreSynced(t *testing.T) {
	r := newBurstRig(t, 2)
	old := r.logs[1]
	mustAppend(t, old, records(nowMs(), "a"), 0)
	r.store.FlushDue()
	var durable protocol.Offset
	r.Set(vfs.Rule{Ops: vfs.OpSync, Glob: "t-0/*.log", Before: func() { durable = old.DurableEndOffset() }})
	r.writeToAll()
	if durable != 2 {
		t.Errorf("durable to %d while another log was being synced", durable)
	}
	r.survives()
}

func TestNewPartitionsOwnCheckpointEntryIsNotRewritten(t *testing.T) {
	r := newBurstRig(t, 2)
	r.appendToAll()
	if err := r.logs[0].dir().checkpointNow(); err != nil {
		t.Fatal(err)
	}
	writes := r.count(vfs.OpCreate, "offset-checkpoint")
	r.store.FlushDue()
	if writes.Load() != 0 {
		t.Errorf("%d checkpoint files were written", writes.Load())
	}
	r.survives()
}

func TestRecoveryKeepsAnUnchangedEpochCheckpoint(t *testing.T) {
	r := newBurstRig(t, 1)
	r.writeToAll()
	r.mem.Kill()
	r.store = openStore(t, r.burstDisk)
	r.logs[0] = r.open(r.store, 0)
	writes := r.count(vfs.OpCreate, checkpoint.EpochsName)
	r.writeToAll()
	if writes.Load() != 0 {
		t.Error("the checkpoint was written again")
	}
	r.survives()
}

func TestScrubberRestsBetweenBatchesOfLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newBurstRig(t, 3*scrubBatch)
		r.writeToAll()
		listed := r.count(vfs.OpReadDir, "d/t-")
		go r.store.scrubber.checkDue(t.Context())
		for batches := range int64(3) {
			synctest.Wait()
			if listed.Load() != (batches+1)*scrubBatch {
				t.Errorf("%d logs checked after %d rests", listed.Load(), batches)
			}
			time.Sleep(scrubRest)
		}
	})
}

func TestSettleFlushesDirectoriesSideBySide(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		s := openStore(t, disk, "a", "b")
		s.Begin()
		defer run(s)()
		synctest.Wait()
		r := &burstRig{t: t}
		r.logs = []*Log{r.open(s, 0), r.open(s, 1)}
		release := make(chan struct{})
		defer close(release)
		disk.Set(vfs.Rule{Ops: vfs.OpSync, Path: "a/t-", Before: func() { <-release }})
		r.appendToAll()
		for _, l := range r.logs {
			l.RequestInlineFlush()
		}
		go s.RunFlush()
		synctest.Wait()
		if durable := r.logs[0].DurableEndOffset() + r.logs[1].DurableEndOffset(); durable != 1 {
			t.Errorf("%d logs are durable while the first disk hangs", durable)
		}
	})
}
