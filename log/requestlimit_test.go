package log

import (
	"errors"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"ottla/log/redo"
	"ottla/log/vfs"
)

func (r *modelRun) write(times int, files, bytes int64, took time.Duration) {
	for range times {
		r.wrote(writeSample{files: files, bytes: bytes, took: took}, r.now)
	}
}

func TestOnlyRepeatedSlowWritesOfManyFilesShowALimitOnRequests(t *testing.T) {
	for name, c := range map[string]struct {
		times        int
		files, bytes int64
		took         time.Duration
		want         bool
	}{
		"500 IOPS":           {slowSamples, 60, 4e6, 100 * time.Millisecond, true},
		"3,000 IOPS":         {100, 96, 1.5e6, 32 * time.Millisecond, false},
		"bandwidth is short": {100, 48, 12e6, 130 * time.Millisecond, false},
		"large writes":       {100, 48, 48e6, 600 * time.Millisecond, false},
		"a long round trip":  {100, 4, 1e5, 10 * time.Millisecond, false},
		"stalls":             {slowSamples - 1, 60, 4e6, time.Second, false},
	} {
		r := newModelRun()
		for range 2 {
			r.write(1, 96, 1.5e6, 32*time.Millisecond)
			r.write(c.times, c.files, c.bytes, c.took)
		}
		if got := r.lacksRequests(r.now); got != c.want {
			t.Errorf("%s: the disk lacks requests: %v", name, got)
		}
	}
}

func TestRareStallsDoNotAddUpToALimitOnRequests(t *testing.T) {
	r := newModelRun()
	for range slowSamples {
		r.now += time.Minute
		r.write(1, 60, 4e6, time.Second)
	}
	if r.lacksRequests(r.now) {
		t.Error("the disk lacks requests")
	}
}

func TestADiskThatLacksRequestsKeepsTheRedoLogForAWhile(t *testing.T) {
	r, load := newModelRun(), flushes{60, queued}
	if r.play(time.Second, load, load) == 0 {
		t.Fatal("a congested directory keeps the redo log")
	}
	r.write(slowSamples, 60, 4e6, 100*time.Millisecond)
	steady := flushes{60, 3400 * time.Microsecond}
	during := r.play(longestHold/2, steady, load) + r.play(requestHold-time.Second, load, load)
	if after := r.play(2*time.Second, load, load); during > 0 || after == 0 {
		t.Errorf("the redo log is bypassed for %.2f of the hold, and %.2f of the time after it", during, after)
	}
}

func TestLowBandwidthIsNotMistakenForALimitOnRequestsForLong(t *testing.T) {
	r := newModelRun()
	r.write(slowSamples, 60, 4e6, 100*time.Millisecond)
	if share := r.play(time.Minute, flushes{20, queued}, flushes{33, queued}); share < 0.8 {
		t.Errorf("the redo log is bypassed for %.2f of the time", share)
	}
}

// logWithFewRequests has one durable record.
func logWithFewRequests(t *testing.T, disk vfs.FS) *Log {
	t.Helper()
	l := openLog(t, openStore(t, disk), DefaultConfig(), NopObserver{})
	l.dir().store.PinDisk(true, false)
	l.dir().disk.fewRequests.Store(true)
	mustAppend(t, l, records(nowMs(), "first"), 0)
	mustFlush(t, l)
	return l
}

func TestABatchInSeveralRedoEntriesSurvivesWholeOrNotAtAll(t *testing.T) {
	mem, dice := vfs.NewMem(), rand.New(rand.NewPCG(1, 2))
	disk := vfs.NewFaulty(mem)
	l := logWithFewRequests(t, disk)
	cutPower := func() {
		for _, survive := range []float64{0, 0.3, 0.6, 0.9, 1} {
			if end := restarted(t, mem.CrashClone(dice, survive)); end < l.DurableEndOffset() || end > l.LogEndOffset() {
				t.Errorf("the log ends at %d, want %d to %d", end, l.DurableEndOffset(), l.LogEndOffset())
			}
		}
	}
	disk.Set(vfs.Rule{Ops: vfs.OpSync, Path: "ottla.redo", Before: cutPower})
	bytes := 0
	for _, size := range []int{redo.MaxBytes, 500_000, 10, 300_000} {
		bytes += len(appendAwaited(t, l, size, false))
		commit(t, l)
		cutPower()
	}
	if size := l.dir().redo.file.Size(); size < int64(bytes) {
		t.Errorf("the redo log has %d of %d bytes", size, bytes)
	}

	// Only the first frame reaches the disk.
	disk.Set(vfs.Rule{Ops: vfs.OpWrite, Path: "ottla.redo", Err: syscall.EIO, Short: vfs.Half})
	torn := l.LoadedSize()
	appendAwaited(t, l, 300_000, false)
	l.RequestFlush()
	l.dir().store.FlushDue()
	crashed, last := mem.CrashClone(nil, 1), int64(0)
	err := redo.Replay(crashed, l.dir().path, func(e redo.Entry) error {
		last = e.Position
		return nil
	})
	if err != nil || last != torn {
		t.Fatalf("the last entry is at %d (%v), want %d", last, err, torn)
	}
	file, err := crashed.Open(l.active().Name())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(file.Truncate(torn), file.Close()); err != nil {
		t.Fatal(err)
	}
	if end := restarted(t, crashed); end != 5 {
		t.Errorf("the log ends at %d after a torn batch, want 5", end)
	}
}

func TestATruncationVoidsRedoEntriesOfRecordsThatWereReadOnlyInPart(t *testing.T) {
	mem := vfs.NewMem()
	disk := vfs.NewFaulty(mem)
	l := logWithFewRequests(t, disk)
	for range 2 {
		mustAppend(t, l, records(nowMs(), strings.Repeat("x", 100_000)), 0)
	}
	disk.Set(vfs.Rule{Ops: vfs.OpRead, Path: ".log", Nth: 2, Err: syscall.EIO})
	commit(t, l)
	if size := l.dir().redo.file.Size(); size < redo.MaxBytes || size >= 200_000 {
		t.Fatalf("the redo log has %d bytes, want one entry", size)
	}
	if err := l.Truncate(1); err != nil {
		t.Fatal(err)
	}
	if end := restarted(t, mem.CrashClone(nil, 0)); end != 1 {
		t.Errorf("the log ends at %d, but was truncated to 1", end)
	}
}
