package log

import (
	"strings"
	"sync/atomic"
	"testing"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// crowd is a store with more logs than a shutdown writes indexes and snapshots for.
type crowd struct {
	t     *testing.T
	mem   *vfs.Mem
	disk  *vfs.Faulty
	store *Store
	logs  []*Log
}

func openCrowd(t *testing.T, mem *vfs.Mem) *crowd {
	t.Helper()
	c := &crowd{t: t, mem: mem, disk: vfs.NewFaulty(mem)}
	c.store = openStore(t, c.disk)
	for n := range int32(fullSeals + 44) {
		l, err := c.store.Open(protocol.TopicPartition{Topic: "t", Partition: n}, id0, DefaultConfig(), NopObserver{})
		c.must(err)
		c.logs = append(c.logs, l)
	}
	return c
}

func (c *crowd) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// sequenced is a batch of one record from an idempotent producer.
func sequenced(sequence int32, timestamp int64) []byte {
	b := batch.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = 7, 0, protocol.Sequence(sequence)
	b.Add(timestamp, nil, []byte("x"))
	return b.Build(nil)
}

// produce appends one record to every log, and makes it durable in the log's own files.
func (c *crowd) produce(sequence int32, timestamp int64) {
	c.t.Helper()
	for _, l := range c.logs {
		mustAppend(c.t, l, sequenced(sequence, timestamp), 0)
		c.must(l.Flush())
	}
}

// restart shuts down, cuts the power and starts again. It returns how many files the shutdown
// created or synced in the partitions' directories.
func (c *crowd) restart() (next *crowd, operations int64) {
	c.t.Helper()
	var count atomic.Int64
	c.disk.Set(vfs.Rule{Ops: vfs.OpCreate | vfs.OpSync | vfs.OpSyncDir, Path: "d/t-", Before: func() { count.Add(1) }})
	c.must(c.store.Close())
	next = openCrowd(c.t, c.mem.CrashClone(nil, 0))
	if !next.store.dirs[0].clean {
		c.t.Fatal("the shutdown was not clean")
	}
	return next, count.Load()
}

// check demands that every log loads without recovery, ends at end, has its largest timestamp at
// the offset newest, and recognises a retry of its last batch.
func (c *crowd) check(end, newest protocol.Offset) {
	c.t.Helper()
	for _, l := range c.logs {
		if got := l.DurableEndOffset(); got != end || !l.appending.unchanged {
			c.t.Fatalf("%s is durable up to %d, want %d; loaded without recovery: %v", l.tp, got, end, l.appending.unchanged)
		}
		if found, ok, err := l.MaxTimestamp(end); err != nil || !ok || found.Offset != newest {
			c.t.Fatalf("%s has its largest timestamp at %+v (%v, %v), want offset %d", l.tp, found, ok, err, newest)
		}
		if info := mustAppend(c.t, l, sequenced(int32(end-1), 1), 0); !info.Duplicate || info.BaseOffset != end-1 {
			c.t.Fatalf("%s answers a retry with %+v", l.tp, info)
		}
	}
}

func (c *crowd) has(name string) bool {
	_, err := c.mem.Stat(name)
	return err == nil
}

func TestShutdownWritesNothingForManySmallLogs(t *testing.T) {
	c := openCrowd(t, vfs.NewMem())
	for round := range int32(3) {
		c.produce(round, nowMs()+int64(round))
		var operations int64
		if c, operations = c.restart(); operations != 0 {
			t.Fatalf("shutdown %d created or synced %d files of %d partitions", round, operations, len(c.logs))
		}
		c.check(protocol.Offset(round+1), protocol.Offset(round))
	}
}

func TestShutdownWritesNothingForManyLogsThatWereOnlyRead(t *testing.T) {
	c := openCrowd(t, vfs.NewMem())
	c.produce(0, nowMs())
	c.store.dirs[0].fullSeals = len(c.logs)
	c, _ = c.restart()
	for _, l := range c.logs {
		_, err := l.BeginEpoch(1)
		c.must(err)
	}
	c, operations := c.restart()
	if operations != 0 || !c.has("d/t-0/00000000000000000000.timeindex") {
		t.Fatalf("the shutdown created or synced %d files, or removed a current index", operations)
	}
	c.check(1, 0)
}

// A time index of an earlier shutdown looks complete if the last batch is not the newest.
func TestShutdownRemovesOutdatedIndexesDurably(t *testing.T) {
	now := nowMs()
	c := openCrowd(t, vfs.NewMem())
	c.produce(0, now)
	c.store.dirs[0].fullSeals = len(c.logs)
	c, _ = c.restart()
	c.produce(1, now+10)
	c.produce(2, now-10)
	c, operations := c.restart()
	if operations != int64(len(c.logs)) {
		t.Errorf("the shutdown created or synced %d files, want one sync for each of %d logs", operations, len(c.logs))
	}
	c.check(3, 1)
}

func TestShutdownKeepsFilesThatAreCostlyToRebuild(t *testing.T) {
	c := openCrowd(t, vfs.NewMem())
	c.produce(0, nowMs())
	mustAppend(t, c.logs[0], records(nowMs(), strings.Repeat("x", maxRebuildBytes)), 0)
	c, _ = c.restart()
	for name, want := range map[string]bool{
		"d/t-0/00000000000000000000.timeindex": true,
		"d/t-0/00000000000000000002.snapshot":  true,
		"d/t-1/00000000000000000000.timeindex": false,
		"d/t-1/00000000000000000001.snapshot":  false,
	} {
		if c.has(name) != want {
			t.Errorf("%s exists: %v, want %v", name, !want, want)
		}
	}
}

func TestTransactionsSurviveAShutdownOfManyLogs(t *testing.T) {
	c := openCrowd(t, vfs.NewMem())
	c.produce(0, nowMs())
	var info AppendInfo
	for _, producer := range []protocol.ProducerID{8, 9} {
		b := batch.NewBuilder()
		b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, producer, 0, 0
		b.Add(nowMs(), nil, []byte("x"))
		c.must(c.logs[0].Append(b.Build(nil), AppendOptions{Unverified: true}, &info))
	}
	c.must(c.logs[0].EndTransaction(TransactionEnd{ProducerID: 8}, 0, &info))
	c, _ = c.restart()
	if !c.has("d/t-0/00000000000000000004.snapshot") || c.has("d/t-1/00000000000000000001.snapshot") {
		t.Fatal("the shutdown must write a snapshot of the log with transactions, and of no other")
	}
	var r Range
	aborted, err := c.logs[0].ReadCommitted(0, 4, mib, true, &r)
	if err != nil || len(aborted) != 1 || aborted[0].ProducerID != 8 {
		t.Errorf("aborted transactions: %v, %v", aborted, err)
	}
	if stable := c.logs[0].LastStable(4); stable != 2 {
		t.Errorf("the last stable offset is %d, but producer 9 has a transaction open from 2", stable)
	}
}

// The shutdown removes the redo log, so it must first sync what only the redo log has.
func TestShutdownOfManyLogsSyncsRecordsAndEpochsOfTheRedoLog(t *testing.T) {
	c := openCrowd(t, vfs.NewMem())
	c.produce(0, nowMs())
	for _, l := range c.logs {
		var info AppendInfo
		c.must(l.Append(sequenced(1, nowMs()+10), AppendOptions{Epoch: 1, AckAfterFlush: true}, &info))
		l.RequestFlush()
	}
	c.store.FlushDue()
	if !c.logs[0].pending.deferredEpochs {
		t.Fatal("the flush did not use the redo log")
	}
	c, _ = c.restart()
	v, err := Verify(c.mem.CrashClone(nil, 0), "d")
	c.must(err)
	if found := v.All(); len(found) > 0 {
		t.Errorf("%d findings, the first: %+v", len(found), found[0])
	}
	for _, l := range c.logs {
		if epoch, end := l.EpochEnd(0); epoch != 0 || end != 1 || l.DurableEndOffset() != 2 {
			t.Fatalf("%s: epoch %d ends at %d, the log at %d", l.tp, epoch, end, l.DurableEndOffset())
		}
	}
}
