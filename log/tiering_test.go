package log

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

func tiered(c Config, localRetentionMs int64) Config {
	c.Tiering = Tiering{Enabled: true, LocalRetentionMs: localRetentionMs, LocalRetentionBytes: -1}
	return c
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantOffsets(t *testing.T, l *Log, logStart, localStart, end protocol.Offset) {
	t.Helper()
	got := []protocol.Offset{l.LogStartOffset(), l.LocalStartOffset(), l.LogEndOffset()}
	if want := []protocol.Offset{logStart, localStart, end}; !slices.Equal(got, want) || l.Err() != nil {
		t.Fatalf("log start, local start and log end are %v (%v), want %v", got, l.Err(), want)
	}
}

// partlyTiered returns a log with the offsets 0 to 9 in the bucket only, and 10 to 14 on disk. Each record
// has a segment, and its offset is its leader epoch.
func partlyTiered(t *testing.T, s *Store) (*Log, Config) {
	t.Helper()
	c := tiered(DefaultConfig(), -1)
	c.SegmentBytes, c.Tiering.LocalRetentionBytes = 100, 0
	l := openLog(t, s, c, NopObserver{})
	for epoch := range protocol.LeaderEpoch(15) {
		mustAppend(t, l, records(nowMs(), "v"), epoch)
	}
	noError(t, errors.Join(l.Flush(), l.SetTierState(TierState{End: 10})))
	s.retain()
	wantOffsets(t, l, 0, 10, 15)
	return l, c
}

func TestLocalRetentionFreesAnIdleLogWithoutWaitingForThePeriodicCheck(t *testing.T) {
	for name, timestamp := range map[string]time.Duration{"current": 0, "in the future": 30 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := openStore(t, vfs.NewMem())
				defer run(s)()
				l := openLog(t, s, tiered(DefaultConfig(), 5000), NopObserver{})
				mustAppend(t, l, records(time.Now().Add(timestamp).UnixMilli(), "a", "b"), 3)
				noError(t, l.SetTierState(TierState{End: 2}))
				time.Sleep(4 * time.Second)
				wantOffsets(t, l, 0, 0, 2)
				time.Sleep(8 * time.Second)
				wantOffsets(t, l, 0, 2, 2)
				if l.Size() != 0 || !slices.Equal(l.LeaderEpochs(), []checkpoint.Epoch{{Epoch: 3}}) {
					t.Errorf("%d bytes are left, and the epochs are %v", l.Size(), l.LeaderEpochs())
				}
			})
		})
	}
}

func TestAnEmptiedTieredLogKeepsTheEpochsFromTheLastTieredRecordOn(t *testing.T) {
	disk, c := vfs.NewMem(), tiered(DefaultConfig(), -1)
	s := openStore(t, disk)
	l := openLog(t, s, c, NopObserver{})
	for epoch := range protocol.LeaderEpoch(3) {
		mustAppend(t, l, records(1000, "a", "b"), epoch)
	}
	noError(t, l.SetTierState(TierState{End: 4}))
	noError(t, l.AdvanceLogStart(6))
	noError(t, l.Flush())
	noError(t, s.Close())

	l = openLog(t, openStore(t, disk), c, NopObserver{})
	noError(t, l.Follow(3))
	wantEpochs := func(want ...checkpoint.Epoch) {
		t.Helper()
		if got := l.LeaderEpochs(); !slices.Equal(got, want) {
			t.Errorf("epochs %v, want %v", got, want)
		}
	}
	wantEpochs(checkpoint.Epoch{Epoch: 1, Start: 3}, checkpoint.Epoch{Epoch: 2, Start: 4})
	noError(t, l.Truncate(4))
	wantEpochs(checkpoint.Epoch{Epoch: 1, Start: 3})
	l.SetConfig(DefaultConfig())
	wantEpochs(checkpoint.Epoch{Epoch: 1, Start: 4})
}

// withUnsavedEpochs returns a log with two expired records in each of the epochs 0, 1 and 2. Its checkpoints
// know only the first two records, which are tiered.
func withUnsavedEpochs(t *testing.T, s *Store, c Config) *Log {
	t.Helper()
	l := openLog(t, s, c, NopObserver{})
	for epoch := range protocol.LeaderEpoch(3) {
		mustAppend(t, l, records(old, "a", "b"), epoch)
		l.RequestFlush()
		s.FlushDue()
	}
	backdate(l)
	noError(t, l.SetTierState(TierState{End: 2}))
	saved, err := checkpoint.ReadEpochs(l.dir().fs, l.path())
	if err != nil || len(saved) == 3 || l.DurableEndOffset() != 6 {
		t.Fatalf("the saved epochs are %v (%v), and the durable end is %d", saved, err, l.DurableEndOffset())
	}
	return l
}

func TestACrashDropsSavedEpochsThatMissThoseOfDeletedSegments(t *testing.T) {
	for name, want := range map[string][]checkpoint.Epoch{"empty log": nil, "later records": {{Epoch: 3, Start: 6}}} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openStore(t, mem)
			l := withUnsavedEpochs(t, s, DefaultConfig())
			s.retain() // before tiering is switched on, retention does not wait for the epochs
			wantOffsets(t, l, 6, 6, 6)
			if want != nil {
				mustAppend(t, l, records(nowMs(), "c"), 3)
				noError(t, l.active().WriteOut())
			}
			l = openLog(t, openStore(t, mem.CrashClone(nil, 1)), tiered(DefaultConfig(), -1), NopObserver{})
			wantOffsets(t, l, 6, 6, protocol.Offset(6+len(want)))
			if got := l.LeaderEpochs(); !slices.Equal(got, want) {
				t.Errorf("epochs %v, want %v", got, want)
			}
		})
	}
}

func TestAnEmptiedTieredLogKeepsItsEpochsThroughCrashes(t *testing.T) {
	c := tiered(DefaultConfig(), -1)
	want := []checkpoint.Epoch{{Epoch: 0, Start: 1}, {Epoch: 1, Start: 2}, {Epoch: 2, Start: 4}}
	for name, empty := range map[string]func(*testing.T, *Store){
		"retention": func(t *testing.T, s *Store) {
			l := withUnsavedEpochs(t, s, c)
			s.retain()
			noError(t, l.dir().fs.SyncDir(l.path())) // or the crash would bring the segment back
		},
		"restart": func(t *testing.T, s *Store) {
			noError(t, openLog(t, s, c, NopObserver{}).RestartAt(Restart{LogStart: 6, Offset: 6, Epochs: want}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			empty(t, openStore(t, mem))
			for crash := range 2 {
				disk, s, l := crashAndOpen(t, mem, c)
				wantOffsets(t, l, 6, 6, 6)
				if got := l.LeaderEpochs(); !slices.Equal(got, want) {
					t.Fatalf("after crash %d the epochs are %v, want %v", crash+1, got, want)
				}
				s.checkpoint()
				mem = disk
			}
		})
	}
}

func TestLocalRetentionKeepsWhatIsNotTiered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := openStore(t, vfs.NewMem())
		defer run(s)()
		l := openLog(t, s, tiered(DefaultConfig(), 1000), NopObserver{})
		for range 20 {
			mustAppend(t, l, records(nowMs(), "v"), 0)
			time.Sleep(time.Minute)
		}
		if bases := l.Bases(); len(bases) != 1 {
			t.Fatalf("without an upload the log was rolled: %v", bases)
		}
		noError(t, l.SetTierState(TierState{End: 19}))
		time.Sleep(time.Minute)
		wantOffsets(t, l, 0, 0, 20)
		mustAppend(t, l, records(nowMs(), "v"), 0)
		noError(t, l.SetTierState(TierState{End: 20}))
		time.Sleep(2 * time.Second)
		wantOffsets(t, l, 0, 20, 21)
	})
}

func TestReadsBelowTheLocalStart(t *testing.T) {
	l, _ := partlyTiered(t, openStore(t, vfs.NewMem()))
	noError(t, l.AdvanceLogStart(4))
	for from, want := range map[protocol.Offset]error{
		3: kerr.OffsetOutOfRange, 4: kerr.OffsetMovedToTieredStorage, 9: kerr.OffsetMovedToTieredStorage,
	} {
		var r Range
		_, aborted := l.AbortedBetween(from, 15)
		if err := l.Read(from, 15, mib, true, &r); !errors.Is(err, want) || !errors.Is(aborted, want) {
			t.Errorf("offset %d: %v and %v, want %v", from, err, aborted, want)
		}
	}
	if found, ok, err := l.OffsetForTimestamp(0, 15); err != nil || !ok || found.Offset != 10 {
		t.Errorf("the search found %+v, %v", found, err)
	}
}

func TestTheTieredEndIsNotBelievedAfterARestart(t *testing.T) {
	mem := vfs.NewMem()
	s := openStore(t, mem)
	l, c := partlyTiered(t, s)
	noError(t, errors.Join(l.SetTierState(TierState{End: 14}), s.Close()))
	if v, err := Verify(mem, "d"); err != nil || v.Partitions[0].State() != "sound" {
		t.Errorf("verify: %+v, %v", v, err)
	}
	s = openStore(t, mem)
	l = openLog(t, s, c, NopObserver{})
	s.retain()
	wantOffsets(t, l, 0, 10, 15)
	if got := l.TierState(); got != (TierState{End: 10}) {
		t.Errorf("the tier state is %+v", got)
	}
}

func TestSwitchingTieringOffRaisesTheLogStart(t *testing.T) {
	for _, while := range []string{"running", "stopped"} {
		t.Run(while, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openStore(t, mem)
			l, c := partlyTiered(t, s)
			if while == "running" {
				l.SetConfig(DefaultConfig())
			} else {
				noError(t, s.Close())
				s = openStore(t, mem)
				l = openLog(t, s, DefaultConfig(), NopObserver{})
			}
			noError(t, l.SetTierState(TierState{End: 12, Cleaned: 12}))
			wantOffsets(t, l, 10, 10, 15)
			if first := l.LeaderEpochs()[0]; first.Start != 10 || l.TierState() != (TierState{}) {
				t.Errorf("the first epoch is %v, and the tier state %+v", first, l.TierState())
			}
			s.checkpoint()
			if _, err := mem.Stat("d/" + localStartsName); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("the table of local start offsets is left: %v", err)
			}
			_, _, l = crashAndOpen(t, mem, c)
			wantOffsets(t, l, 10, 10, 15)
		})
	}
}

func TestLostLocalFilesNeverRaiseTheLogStart(t *testing.T) {
	for name, localStart := range map[string]protocol.Offset{
		localStartsName: 0, checkpoint.LogStarts: 10, "t-0/" + segment.Name(10, segment.LogSuffix): 10,
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openStore(t, mem)
			_, c := partlyTiered(t, s)
			noError(t, errors.Join(s.Close(), mem.Remove("d/"+name)))
			s = openStore(t, mem)
			c.Tiering.LocalRetentionBytes = -1
			l := openLog(t, s, c, NopObserver{})
			wantOffsets(t, l, 0, localStart, 15)
			if missing := errors.Is(l.Corruption(), ErrCorrupt); missing != (name != checkpoint.LogStarts) {
				t.Errorf("damage: %v", l.Corruption())
			}
			// The bucket has the missing records, so the log is whole again.
			noError(t, l.SetTierState(TierState{End: 11}))
			s.retain()
			noError(t, l.Corruption())
			wantOffsets(t, l, 0, l.Bases()[0], 15)
		})
	}
}

func TestLosingAllCheckpointsKeepsTheLogStartLow(t *testing.T) {
	for _, other := range []string{checkpoint.LogStarts, checkpoint.RecoveryPoints} {
		t.Run(other, func(t *testing.T) {
			mem := vfs.NewMem()
			s := openStore(t, mem)
			_, c := partlyTiered(t, s)
			noError(t, errors.Join(s.Close(), mem.Remove("d/"+localStartsName), mem.Remove("d/"+other)))
			wantOffsets(t, openLog(t, openStore(t, mem), c, NopObserver{}), 0, 10, 15)
		})
	}
}

func TestMaxTimestampIgnoresRecordsBelowTheLocalStart(t *testing.T) {
	l := openLog(t, openStore(t, vfs.NewMem()), tiered(DefaultConfig(), -1), NopObserver{})
	for _, ts := range []int64{10, 90, 30, 50, 50, 20} {
		mustAppend(t, l, records(ts, "v"), 0)
	}
	for cleaned, want := range []protocol.Offset{1, 1, 3, 3, 4, 5} {
		noError(t, l.SetTierState(TierState{End: 5, Cleaned: protocol.Offset(cleaned)}))
		if found, ok, err := l.MaxTimestamp(6); err != nil || !ok || found.Offset != want {
			t.Errorf("local start %d: found %+v, %v, want offset %d", cleaned, found, err, want)
		}
	}
}

func TestATieredLogMovesToAnotherDirectory(t *testing.T) {
	mem := vfs.NewMem()
	s := twoDirectories(t, mem)
	l, c := partlyTiered(t, s)
	ids := s.Directories()
	mustMove(t, s, l, ids[1-slices.Index(ids, l.DirectoryID())])
	l = openLog(t, openStore(t, mem.CrashClone(nil, 0), "first", "second"), c, NopObserver{})
	wantOffsets(t, l, 0, 10, 15)
	if epochs := l.LeaderEpochs(); len(epochs) != 15 || l.Corruption() != nil {
		t.Errorf("the epochs are %v, damage: %v", epochs, l.Corruption())
	}
}

func TestRestartKeepsATransactionThatBeganInTheBucket(t *testing.T) {
	b := batch.NewBuilder()
	b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, 7, 0, 0
	b.Add(nowMs(), nil, []byte("x"))
	sent := b.Build(nil)
	var h batch.Header
	noError(t, batch.ParseHeader(sent, &h))
	h.BaseOffset = 90
	var state producer.State
	state.Applied(&h, nowMs())
	at := Restart{
		LogStart: 20, Offset: 100, Producers: state.AppendSnapshot(nil),
		Epochs: []checkpoint.Epoch{{Epoch: 1}, {Epoch: 4, Start: 50}, {Epoch: 5, Start: 100}},
	}
	mem, c := vfs.NewMem(), tiered(DefaultConfig(), 0)
	noError(t, openLog(t, openStore(t, mem), c, NopObserver{}).RestartAt(at))

	mem, s, l := crashAndOpen(t, mem, c)
	wantOffsets(t, l, 20, 100, 100)
	want := []checkpoint.Epoch{{Epoch: 1, Start: 20}, {Epoch: 4, Start: 50}}
	if got := l.LeaderEpochs(); !slices.Equal(got, want) || l.LastStable(100) != 90 {
		t.Fatalf("the epochs are %v, and the last stable offset is %d", got, l.LastStable(100))
	}
	if info := mustAppend(t, l, sent, 5); !info.Duplicate || info.BaseOffset != 90 {
		t.Errorf("the retry was answered with %+v", info)
	}
	var info AppendInfo
	noError(t, errors.Join(l.EndTransaction(TransactionEnd{ProducerID: 7}, 5, &info), s.Close()))
	if v, err := Verify(mem, "d"); err != nil || v.Partitions[0].State() != "sound" {
		t.Errorf("verify: %+v, %v", v, err)
	}

	_, _, l = crashAndOpen(t, mem, c)
	aborted, err := l.AbortedBetween(100, 101)
	if err != nil || !slices.Equal(aborted, []segment.Aborted{{ProducerID: 7, First: 90, Last: 100, LastStable: 101}}) {
		t.Errorf("the aborted transactions are %+v, %v", aborted, err)
	}
}

// A shutdown writes the snapshot at the log end again, and it is all that a log without records has.
func TestAFailedShutdownKeepsTheOnlyProducerSnapshot(t *testing.T) {
	var state producer.State
	state.Applied(&batch.Header{BaseOffset: 3, Count: 1, ProducerID: 7}, nowMs())
	mem, c := vfs.NewMem(), tiered(DefaultConfig(), 0)
	disk := &failingSnapshots{FS: mem}
	s := openStore(t, disk)
	noError(t, openLog(t, s, c, NopObserver{}).RestartAt(Restart{Offset: 5, Producers: state.AppendSnapshot(nil)}))
	disk.failing = true
	if err := s.Close(); err == nil {
		t.Fatal("the shutdown wrote no snapshot")
	}
	l := openLog(t, openStore(t, mem.CrashClone(nil, 1)), c, NopObserver{})
	if wantOffsets(t, l, 0, 5, 5); l.producers.Len() != 1 {
		t.Error("the producer is forgotten")
	}
}

func TestALackOfDescriptorsKeepsTheOnlyProducerSnapshot(t *testing.T) {
	var state producer.State
	state.Applied(&batch.Header{BaseOffset: 3, Count: 1, ProducerID: 7}, nowMs())
	mem, c := vfs.NewMem(), tiered(DefaultConfig(), 0)
	l := openLog(t, openStore(t, mem), c, NopObserver{})
	noError(t, l.RestartAt(Restart{Offset: 5, Producers: state.AppendSnapshot(nil)}))
	disk := &failingSnapshots{FS: mem.CrashClone(nil, 1), failing: true}
	l = openLog(t, openStore(t, disk), c, NopObserver{})
	if err := l.Flush(); !errors.Is(err, syscall.EMFILE) {
		t.Fatalf("the log was loaded without its snapshot: %v", err)
	}
	disk.failing = false
	if wantOffsets(t, l, 0, 5, 5); l.producers.Len() != 1 {
		t.Error("the producer is forgotten")
	}
}

// failingSnapshots has no descriptor to read a producer snapshot, and fails after it has created one.
type failingSnapshots struct {
	vfs.FS
	failing bool
}

func (f *failingSnapshots) Create(name string) (vfs.File, error) {
	file, err := f.FS.Create(name)
	if err == nil && f.failing && strings.Contains(name, segment.SnapshotSuffix) {
		return nil, errors.Join(errors.New("the disk has failed"), file.Close())
	}
	return file, err
}

func (f *failingSnapshots) OpenReadOnly(name string) (vfs.File, error) {
	if f.failing && strings.Contains(name, segment.SnapshotSuffix) {
		return nil, syscall.EMFILE
	}
	return f.FS.OpenReadOnly(name)
}

func TestInvalidRestartsChangeNothing(t *testing.T) {
	l, _ := partlyTiered(t, openStore(t, vfs.NewMem()))
	if err := l.RestartAt(Restart{LogStart: 30, Offset: 20}); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("offsets out of order: %v", err)
	}
	if err := l.RestartAt(Restart{Offset: 20, Producers: []byte("junk")}); !errors.Is(err, kerr.CorruptMessage) {
		t.Errorf("corrupt snapshot: %v", err)
	}
	wantOffsets(t, l, 0, 10, 15)
	l.SetConfig(DefaultConfig())
	if err := l.RestartAt(Restart{Offset: 20}); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("log that is not tiered: %v", err)
	}
	wantOffsets(t, l, 10, 10, 15)
}

func TestTheLocalCleanerPausesWhileALogIsTiered(t *testing.T) {
	s, c := openStore(t, vfs.NewMem()), compacted()
	l := openLog(t, s, tiered(c, -1), NopObserver{})
	noError(t, l.RestartAt(Restart{Offset: 1000}))
	fill(t, l, 200, 3)
	noError(t, l.Flush())
	size := l.Size()
	cleanNow(t, s)

	l.SetConfig(c)
	d, err := compaction{l, &c}.cleanable(nowMs())
	noError(t, err)
	l.SetConfig(tiered(c, -1)) // after the cleaner has chosen the log
	if _, err := (compaction{log: l}).clean(t.Context(), d, mib, s.pace); !errors.Is(err, errCleaningOvertaken) ||
		l.Size() != size {
		t.Fatalf("a tiered log was compacted from %d to %d bytes: %v", size, l.Size(), err)
	}

	l.SetConfig(c)
	if cleanNow(t, s); l.Size() >= size || !l.MayHaveGaps() {
		t.Errorf("the log still has %d bytes", l.Size())
	}
	wantOffsets(t, l, 1000, 1000, 1200)
}

func TestBatchesOfAMemoryHandle(t *testing.T) {
	first, second := records(0, "a"), records(0, "b", "c")
	block, released := slices.Concat(first, first, second, first), 0
	want := block[len(first) : len(block)-len(first)]
	h := segment.NewMemoryHandle(block, func() { released++ }).ForReply()
	r := ReadResult{Range: Range{Source: h.Share(), Position: int64(len(first)), Size: len(want)}}
	if got, err := r.AppendBatches(nil); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d bytes, want %d: %v", len(got), len(want), err)
	}
	r.Range = Range{Source: h.Share(), Size: len(first) - 1}
	if _, err := r.AppendBatches(nil); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("an incomplete batch: %v", err)
	}
	got := make([]byte, len(want))
	if _, err := h.ReadAt(got, int64(len(first))); err != nil || !bytes.Equal(got, want) || released != 0 {
		t.Errorf("ReadAt: %v, released %d times", err, released)
	}
	if h.Release(); released != 1 {
		t.Errorf("released %d times", released)
	}
}
