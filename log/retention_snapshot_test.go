package log

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/log/vfs"
	"ottla/protocol"
)

// logWithBatchOfProducer returns a log whose only segment has one durable batch of an idempotent producer.
func logWithBatchOfProducer(t *testing.T, fsys vfs.FS, c Config, timestamp int64) (*Store, *Log) {
	t.Helper()
	s := openStore(t, fsys)
	l := openLog(t, s, c, NopObserver{})
	mustAppend(t, l, sequenced(0, timestamp), 0)
	mustFlush(t, l)
	return s, l
}

// killBeforeSnapshotSync rolls a log, and kills the process while the producer snapshot is only in the page cache.
func killBeforeSnapshotSync(t *testing.T, disk *vfs.Mem, isStartCheckpointed bool) {
	t.Helper()
	_, l := logWithBatchOfProducer(t, disk, DefaultConfig(), nowMs())
	noError(t, errors.Join(l.Roll(), l.Flush()))
	if isStartCheckpointed {
		noError(t, l.AdvanceLogStart(1))
	}
	noError(t, errors.Join(l.dir().checkpointNow(), disk.Remove(snapshotFiles{l}.name(1)), l.syncDir()))
	unsynced, err := disk.Create(snapshotFiles{l}.name(1))
	noError(t, err)
	_, err = unsynced.WriteAt(l.producers.AppendSnapshot(nil), 0)
	noError(t, err)
	disk.Kill()
}

func wantSegments(t *testing.T, l *Log, want int) {
	t.Helper()
	noError(t, l.ensureLoaded())
	if got := len(l.Bases()); got != want {
		t.Fatalf("the log has %d segments, want %d", got, want)
	}
}

func wantProducerAfterPowerCut(t *testing.T, disk *vfs.Mem, l *Log) {
	t.Helper()
	wantSegments(t, l, 1)
	noError(t, disk.SyncDir(l.path())) // the deletion is durable
	wantRetryRecognized(t, disk)
}

// wantRetryRecognized cuts the power, and checks that a retry of the deleted batch is not appended again.
func wantRetryRecognized(t *testing.T, disk *vfs.Mem) {
	t.Helper()
	_, _, back := crashAndOpen(t, disk, DefaultConfig())
	wantRetryIgnored(t, back, sequenced(0, nowMs()), 1)
}

func wantRetryIgnored(t *testing.T, l *Log, retry []byte, wantEnd protocol.Offset) {
	t.Helper()
	var info AppendInfo
	noError(t, l.Append(retry, AppendOptions{}, &info))
	if end := l.LogEndOffset(); end != wantEnd {
		t.Errorf("the log ends at %d after a retry, want %d", end, wantEnd)
	}
}

func TestRetentionSyncsTheSnapshotOfItsOwnRollBeforeItDeletes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := DefaultConfig()
		c.RetentionMs = 1000
		disk := vfs.NewMem()
		s, l := logWithBatchOfProducer(t, disk, c, nowMs())
		defer closeStore(t, s)
		time.Sleep(2 * time.Second)
		s.retain()
		wantProducerAfterPowerCut(t, disk, l)
	})
}

func TestRetentionSyncsTheSnapshotOfAKilledProcessBeforeItDeletes(t *testing.T) {
	disk := vfs.NewMem()
	killBeforeSnapshotSync(t, disk, false)
	s := openStore(t, disk)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	noError(t, l.AdvanceLogStart(1))
	s.retain()
	wantProducerAfterPowerCut(t, disk, l)
}

func TestATruncationAfterRetentionKeepsTheProducersOfDeletedSegments(t *testing.T) {
	kills := map[string]func(*testing.T, *vfs.Mem){
		"the snapshot is in the page cache": func(t *testing.T, disk *vfs.Mem) { killBeforeSnapshotSync(t, disk, false) },
		"the snapshot is missing": func(t *testing.T, disk *vfs.Mem) {
			_, l := logWithBatchOfProducer(t, disk, DefaultConfig(), nowMs())
			noError(t, errors.Join(l.Roll(), l.Flush(), disk.Remove(snapshotFiles{l}.name(1)), l.syncDir()))
			disk.Kill()
		},
	}
	for name, kill := range kills {
		for _, cutsPowerFirst := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, power cut first: %t", name, cutsPowerFirst), func(t *testing.T) {
				disk := vfs.NewMem()
				kill(t, disk)
				s := openStore(t, disk)
				l := openLog(t, s, DefaultConfig(), NopObserver{})
				mustAppend(t, l, records(nowMs(), "truncated"), 0)
				mustFlush(t, l)
				noError(t, l.AdvanceLogStart(1))
				s.retain()
				if cutsPowerFirst {
					noError(t, disk.SyncDir(l.path()))
					disk, _, l = crashAndOpen(t, disk, DefaultConfig())
				}
				noError(t, l.Truncate(1))
				wantProducerAfterPowerCut(t, disk, l)
			})
		}
	}
}

func TestALoadKeepsDeletedSegmentsThatOnlyASnapshotBetweenRollsCovers(t *testing.T) {
	disk := vfs.NewMem()
	_, l := logWithBatchOfProducer(t, disk, DefaultConfig(), nowMs())
	noError(t, l.Roll())
	mustAppend(t, l, records(nowMs(), "deleted"), 0)
	l.mu.Lock()
	l.captureSnapshot()
	l.mu.Unlock()
	mustAppend(t, l, records(nowMs(), "kept"), 0)
	noError(t, errors.Join(l.Flush(), l.AdvanceLogStart(2), l.dir().checkpointNow()))
	noError(t, errors.Join(disk.Remove(snapshotFiles{l}.name(1)), l.syncDir()))

	_, s, l := crashAndOpen(t, disk, DefaultConfig())
	wantSegments(t, l, 2)
	mustFlush(t, l)
	s.retain()
	wantSegments(t, l, 1)
	var state producer.State
	noError(t, snapshotFiles{l}.read(1, &state))
	if state.Len() != 1 {
		t.Errorf("the rebuilt snapshot has %d producers, want 1", state.Len())
	}
}

func TestASnapshotThatAFullDiskRefusesStaysPending(t *testing.T) {
	disk := vfs.NewMem()
	killBeforeSnapshotSync(t, disk, true)
	faulty := vfs.NewFaulty(disk)
	faulty.Set(vfs.Rule{Ops: vfs.OpSync, Glob: "*.snapshot*", Err: syscall.ENOSPC})
	s := openStore(t, faulty)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	wantSegments(t, l, 2)
	mustFlush(t, l) // retention waits until the recovered records are durable
	s.retain()
	wantSegments(t, l, 1)

	faulty.Set()
	mustFlush(t, l)
	wantProducerAfterPowerCut(t, disk, l)
}

func TestRetentionKeepsSegmentsWhileNoDescriptorIsLeftForTheSnapshot(t *testing.T) {
	disk := vfs.NewMem()
	killBeforeSnapshotSync(t, disk, false)
	faulty := vfs.NewFaulty(disk)
	s := openStore(t, faulty)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	noError(t, l.AdvanceLogStart(1))
	faulty.Set(vfs.Rule{Ops: vfs.OpCreate, Glob: "*.snapshot*", Err: syscall.EMFILE})
	s.retain()
	wantSegments(t, l, 2)

	faulty.Set()
	s.retain()
	wantProducerAfterPowerCut(t, disk, l)
}

func TestRetentionDoesNotRelyOnTheFileThatTheLoadHasRead(t *testing.T) {
	disk := vfs.NewMem()
	killBeforeSnapshotSync(t, disk, false)
	s := openStore(t, disk)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	noError(t, l.AdvanceLogStart(1))
	noError(t, vfs.WriteFile(disk, snapshotFiles{l}.name(1), []byte("corrupt")))
	s.retain()
	wantProducerAfterPowerCut(t, disk, l)
}

func TestAShutdownOnAFullDiskKeepsTheOnlySnapshot(t *testing.T) {
	disk := vfs.NewMem()
	faulty := vfs.NewFaulty(disk)
	s, l := logWithBatchOfProducer(t, faulty, DefaultConfig(), nowMs())
	noError(t, errors.Join(l.Roll(), l.AdvanceLogStart(1)))
	s.retain()
	l.transactions.seen = true // a shutdown then always writes a snapshot
	faulty.Set(vfs.Rule{Ops: vfs.OpWrite, Glob: "*.snapshot*", Err: syscall.ENOSPC})
	if err := s.Close(); !vfs.DiskFull(err) {
		t.Fatalf("the shutdown has returned %v, want a full disk", err)
	}
	noError(t, disk.SyncDir(l.path())) // a removal would be durable
	wantRetryRecognized(t, disk)
}

func TestATruncationRestoresProducersFromTheSnapshotThatAFullDiskHasRefused(t *testing.T) {
	faulty := vfs.NewFaulty(vfs.NewMem())
	s, l := logWithBatchOfProducer(t, faulty, DefaultConfig(), nowMs())
	faulty.Set(vfs.Rule{Ops: vfs.OpWrite, Glob: "*.snapshot*", Err: syscall.ENOSPC})
	noError(t, l.Roll())
	mustAppend(t, l, records(nowMs(), "truncated"), 0)
	noError(t, l.AdvanceLogStart(1))
	s.retain()
	wantSegments(t, l, 1)

	faulty.Set()
	noError(t, l.Truncate(1))
	wantRetryIgnored(t, l, sequenced(0, nowMs()), 1)
}

func keyedBatchOfProducer() []byte {
	b := batch.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence = 7, 0, 0
	b.Add(nowMs(), []byte("producer"), []byte("value"))
	return b.Build(nil)
}

// compactableLog has segments at offsets 0, 2 and 3. The first begins with a batch of an idempotent producer, and ends
// with one that compaction removes. The first two are too large to be merged.
func compactableLog(t *testing.T, disk *vfs.Mem) (*Store, *Log, Config) {
	t.Helper()
	c := compacted()
	c.Delete, c.SegmentBytes = true, 1000
	s := openStore(t, disk)
	l := openLog(t, s, c, NopObserver{})
	mustAppend(t, l, keyedBatchOfProducer(), 0)
	for range 2 {
		mustAppend(t, l, keyedBatch(nowMs(), "replaced", strings.Repeat("v", 600)), 0)
		noError(t, l.Roll())
	}
	mustAppend(t, l, keyedBatch(nowMs(), "last", "value"), 0)
	mustFlush(t, l)
	return s, l, c
}

func TestRetentionLooksAgainIfCompactionHasReplacedAnExpiredSegment(t *testing.T) {
	disk := vfs.NewMem()
	s, l, _ := compactableLog(t, disk)
	noError(t, errors.Join(disk.Remove(snapshotFiles{l}.name(3)), l.AdvanceLogStart(3)))
	old, err := retention{l}.advance()
	noError(t, err)
	cleanNow(t, s)
	if (retention{l}).prepareSnapshot(old) {
		t.Fatal("retention may delete the segments without the snapshot after them")
	}

	s.retain()
	wantSegments(t, l, 1)
	noError(t, l.Truncate(3))
	wantRetryIgnored(t, l, keyedBatchOfProducer(), 3)
}

func TestALoadKeepsACompactedSegmentThatNoSnapshotCovers(t *testing.T) {
	disk := vfs.NewMem()
	s, l, c := compactableLog(t, disk)
	cleanNow(t, s)
	noError(t, errors.Join(l.AdvanceLogStart(2), l.dir().checkpointNow(), disk.Remove(snapshotFiles{l}.name(2)), l.syncDir()))

	_, s, l = crashAndOpen(t, disk, c)
	wantSegments(t, l, 3)
	mustFlush(t, l)
	s.retain()
	noError(t, l.Truncate(2))
	wantRetryIgnored(t, l, keyedBatchOfProducer(), 2)
}

func TestALoadEndsATransactionWhoseMarkerRetentionHasDeleted(t *testing.T) {
	disk := vfs.NewMem()
	c := compacted()
	c.Delete = true
	l := openLog(t, openStore(t, disk), c, NopObserver{})
	b := batch.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = 7, 0, 0, true
	b.Add(nowMs(), []byte("key"), []byte("aborted"))
	var info AppendInfo
	noError(t, errors.Join(l.Append(b.Build(nil), AppendOptions{Unverified: true}, &info), l.Roll()))
	noError(t, errors.Join(l.EndTransaction(TransactionEnd{ProducerID: 7}, 0, &info), l.Roll()))
	mustAppend(t, l, keyedBatch(nowMs(), "key", "value"), 0)
	noError(t, errors.Join(l.Flush(), l.AdvanceLogStart(2), l.dir().checkpointNow()))
	// A full disk has refused the snapshots, and a power cut keeps the later of two deletions.
	noError(t, errors.Join(disk.Remove(snapshotFiles{l}.name(1)), disk.Remove(snapshotFiles{l}.name(2))))
	noError(t, errors.Join(disk.Remove((*l.segments.Load())[1].Name()), l.syncDir()))

	for _, segments := range []int{2, 1} { // the second load reads the snapshot that retention has rebuilt
		var s *Store
		disk, s, l = crashAndOpen(t, disk, c)
		wantSegments(t, l, segments)
		if stable := l.LastStable(3); stable != 3 {
			t.Fatalf("with %d segments the last stable offset is %d, want 3", segments, stable)
		}
		mustFlush(t, l)
		s.retain()
		noError(t, disk.SyncDir(l.path()))
	}
}
