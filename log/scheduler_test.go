package log

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/log/vfs"
)

// runningLog returns a log with a durable record, in a store that runs until the test ends.
func runningLog(t *testing.T, disk vfs.FS) (*Log, *Metrics) {
	t.Helper()
	l, metrics := openMeasuredLog(t, disk, "d")
	t.Cleanup(run(l.dir().store))
	mustAppend(t, l, records(nowMs(), "first"), 0)
	mustFlush(t, l)
	time.Sleep(time.Second)
	return l, metrics
}

func schedulerWithProducers(t *testing.T) *scheduler {
	l, _ := runningLog(t, vfs.NewMem())
	s := l.dir().disk
	s.mu.Lock()
	defer s.mu.Unlock()
	s.model.lastFlush = math.MaxInt64
	return s
}

func TestClassesShareTheTurnsAndLeaveProducersAThird(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := schedulerWithProducers(t), time.Now()
		var counts [workClasses]atomic.Int64
		var workers sync.WaitGroup
		for _, class := range []workClass{fetchWork, fetchWork, fetchWork, fetchWork, maintenanceWork} {
			workers.Go(func() {
				for time.Since(began) < 6*time.Second {
					s.inTurn(class, func() int64 { time.Sleep(4 * time.Millisecond); return leastPiece })
					counts[class].Add(1)
				}
			})
		}
		workers.Wait()
		for _, class := range []workClass{fetchWork, maintenanceWork} {
			if count := counts[class].Load(); count < 490 || count > 510 {
				t.Errorf("class %d had %d turns, want 500", class, count)
			}
		}
	})
}

func TestAStalledTurnDelaysOthersOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began, stall := schedulerWithProducers(t), time.Now(), make(chan int64)
		defer close(stall)
		go s.inTurn(writeBackWork, func() int64 { return <-stall })
		synctest.Wait()
		for range 10 {
			s.inTurn(fetchWork, func() int64 { return 0 })
		}
		if waited := time.Since(began); waited != turnLease {
			t.Errorf("the reads have waited for %v", waited)
		}
	})
}

func TestADiskWithoutProducersRunsSeveralTurnsWithoutRest(t *testing.T) {
	m := turns{restUntil: time.Hour}
	for i := range idleTurns + 1 {
		if wait := m.begin(time.Second, false); (wait > 0) != (i == idleTurns) {
			t.Errorf("turn %d waits for %v", i, wait)
		}
	}
}

func TestOnlyARestThatWasTooLongShortensTheNextOne(t *testing.T) {
	const rest = 2 * timerSlack
	var m turns
	turnAt := func(now time.Duration) (wait time.Duration) {
		if wait := m.begin(now, true); wait != 0 {
			t.Fatalf("the turn at %v waits for %v", now, wait)
		}
		m.end(now, now, rest)
		return m.begin(now, true)
	}
	if wait := turnAt(time.Second); wait != rest {
		t.Errorf("after idle time the rest is %v, want %v", wait, rest)
	}
	if wait := turnAt(time.Second + rest + timerSlack); wait != rest-timerSlack {
		t.Errorf("after a late timer the rest is %v, want %v", wait, rest-timerSlack)
	}
}

// gatedDisk holds up the syncs of files until its gate, if it has one, is closed.
type gatedDisk struct {
	vfs.FS
	gate *atomic.Pointer[chan struct{}]
}

func (d gatedDisk) Create(name string) (vfs.File, error) {
	f, err := d.FS.Create(name)
	return gatedFile{f, d.gate}, err
}

type gatedFile struct {
	vfs.File
	gate *atomic.Pointer[chan struct{}]
}

func (f gatedFile) SyncData() error {
	if gate := f.gate.Load(); gate != nil {
		<-*gate
	}
	return f.File.SyncData()
}

func TestBackgroundWorkDoesNotSpeedUpDuringAStalledFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, gate := gatedDisk{vfs.NewMem(), new(atomic.Pointer[chan struct{}])}, make(chan struct{})
		l, _ := runningLog(t, disk)
		disk.gate.Store(&gate)
		mustAppend(t, l, records(nowMs(), "second"), 0)
		l.RequestFlush()
		time.Sleep(2 * idleTime)
		if l.DurableEndOffset() == l.LogEndOffset() {
			t.Error("the flush has not stalled")
		}
		if !l.dir().disk.hasProducers() {
			t.Error("the disk counts as idle during the flush")
		}
		close(gate)
		time.Sleep(2 * idleTime)
		if l.dir().disk.hasProducers() {
			t.Error("the disk still counts as having producers")
		}
	})
}

func TestARemoteVolumeKeepsRecordsInThePageCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, metrics := openMeasuredLog(t, vfs.NewMem(), "d")
		l.dir().disk.model.probed(time.Millisecond)
		if writesDirectly(t, l, metrics) {
			t.Error("records have bypassed the page cache")
		}
	})
}

func TestAScarceDiskGetsOnlyTinyAppendsTwice(t *testing.T) {
	l, _ := openMeasuredLog(t, vfs.NewMem(), "d")
	l.dir().store.PinDisk(true, true)
	for _, size := range []int{1, 16 << 10, 1000} {
		appendAwaited(t, l, size, false)
		commit(t, l)
	}
	if size := l.dir().redo.file.Size(); size < 1000 || size > 2000 {
		t.Errorf("the redo log has %d bytes, want only the append of 1,000", size)
	}
}

func TestTheWriteBackKeepsUpAndWritesProducerSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := runningLog(t, vfs.NewMem())
		setRoundTrip(l, time.Millisecond) // PinDisk would leave out the pauses
		for l.LoadedSize() < snapshotBytes {
			appendAwaited(t, l, 100_000, false)
			time.Sleep(2 * flushDelay)
			if left := l.redoOnly(); left > behindPiece {
				t.Fatalf("%d of %d bytes are only in the redo log", left, l.LoadedSize())
			}
		}
		time.Sleep(longestSpacing) // the snapshot follows the last piece's pause
		if offsets, err := (snapshotFiles{l}).offsets(); err != nil || len(offsets) != 1 || offsets[0] != l.LogEndOffset() {
			t.Errorf("snapshots at %v (%v), want one at %d", offsets, err, l.LogEndOffset())
		}
	})
}

func TestSpaceThatWasReservedBeforeACrashIsGivenBack(t *testing.T) {
	disk := vfs.NewMem()
	l, _ := openMeasuredLog(t, disk, "d")
	appendAwaited(t, l, 100_000, false)
	commit(t, l)

	after, trimmed := vfs.NewFaulty(disk.CrashClone(nil, 0)), false
	l, _ = openMeasuredLog(t, after, "d")
	end := l.LogEndOffset()
	after.Set(vfs.Rule{Ops: vfs.OpTruncate, Path: ".log", Before: func() { trimmed = true }})
	closeStore(t, l.dir().store)
	if end != 1 || !trimmed {
		t.Errorf("the log ends at %d; its segment was trimmed: %v", end, trimmed)
	}
}

func TestPrefetchingResumesAfterThePageCacheHasKeptNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, _ := openMeasuredLog(t, vfs.NewMem(), "d")
		p := &l.dir().disk.prefetcher
		for !p.useless() {
			p.readInVain()
		}
		time.Sleep(time.Minute)
		if p.useless() {
			t.Error("the prefetcher stays off")
		}
		p.readInVain()
		if !p.useless() {
			t.Error("the prefetcher stays on after another failure")
		}
	})
}

func setRoundTrip(l *Log, took time.Duration) {
	s := l.dir().disk
	s.mu.Lock()
	defer s.mu.Unlock()
	s.model.probed(took)
	s.publish()
}

func TestOnlySyncsThatReachAVolumeRateIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		l, metrics := openMeasuredLog(t, disk, "d")
		var rated []float64
		metrics.fsync = observedHistogram{observed: &rated}
		sync := func(name string, took time.Duration) {
			disk.Set(vfs.Rule{Ops: vfs.OpSync, Before: func() { time.Sleep(took) }})
			defer disk.Set()
			if err := vfs.WriteFile(l.dir().fs, name, []byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		sync("d/local", 100*time.Microsecond)
		setRoundTrip(l, 4*time.Millisecond)
		sync("d/shared", 200*time.Microsecond)
		sync("d-other", 300*time.Microsecond)
		sync("d/remote", 12*time.Millisecond)
		if want := []float64{0.0001, 0.0003, 0.012}; !slices.Equal(rated, want) {
			t.Errorf("the histogram has %v, want %v", rated, want)
		}
	})
}

type observedHistogram struct {
	prometheus.Histogram
	observed *[]float64
}

func (h observedHistogram) Observe(seconds float64) { *h.observed = append(*h.observed, seconds) }
