package log

import (
	"bytes"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"ottla/log/vfs"
	"ottla/protocol"
)

// openBusyLog returns a log that counts as busy from its first append.
func openBusyLog(t *testing.T, fsys vfs.FS, dir string) (*Log, *Metrics) {
	t.Helper()
	l, m := openMeasuredLog(t, fsys, dir)
	l.dir().store.direct.busyBytes = 0
	return l, m
}

func TestDirectWritesSurviveAPowerLossAndAKill(t *testing.T) {
	for name, size := range map[string]int{"in pieces": 16_000, "by the flush": 2 * redoBytes, "over a slab": 3 << 20} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			l, m := openBusyLog(t, mem, "d")
			for l.LogEndOffset() < 3 || l.LoadedSize() < 3*behindPiece {
				appendAwaited(t, l, size, size > 1<<20) // only a follower takes so large a batch
				commit(t, l)
				l.dir().store.WritePieces()
			}
			if direct := testutil.ToFloat64(m.directBytes); direct < float64(l.LoadedSize())*0.9 {
				t.Errorf("%v of %d bytes were written directly", direct, l.LoadedSize())
			}
			for _, survive := range []float64{0, 1} {
				if end := restarted(t, mem.CrashClone(nil, survive)); end != l.LogEndOffset() {
					t.Errorf("the log ends at %d, want %d", end, l.LogEndOffset())
				}
			}
		})
	}
}

// On a file system without direct I/O this tests the fallback.
func TestDirectWritesLeaveExactlyTheBatchesInTheFile(t *testing.T) {
	l, _ := openBusyLog(t, vfs.OS{}, t.TempDir())
	t.Cleanup(func() { closeStore(t, l.dir().store) })
	var want []byte
	for i, size := range []int{leastDirectBytes, 100, redoBytes + 1234, 1_000_000, 5000, 300_000} {
		want = append(want, appendAwaited(t, l, size, i%2 == 0)...)
		commit(t, l)
		l.dir().redo.writeOut()
		if got, err := vfs.ReadFile(vfs.OS{}, l.active().Name(), 8<<20); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("the file has %d bytes, want the %d of the batches (%v)", len(got), len(want), err)
		}
	}
}

func TestAFailedDirectWriteAcknowledgesNothing(t *testing.T) {
	flushes := map[string]func(*Log){
		"flush": func(l *Log) { _ = l.Flush() }, // the durable end tells the result
		"pass":  func(l *Log) { l.RequestFlush(); l.dir().store.FlushDue() },
	}
	for name, c := range map[string]struct {
		rule             vfs.Rule
		flushes, offline bool
	}{
		"no descriptor": {rule: vfs.Rule{Ops: vfs.OpOpen, Err: syscall.EMFILE, Nth: 1}, flushes: true},
		"refused":       {rule: vfs.Rule{Ops: vfs.OpWrite, Err: syscall.EINVAL, Nth: 2}, flushes: true},
		"full disk":     {rule: vfs.Rule{Ops: vfs.OpWrite, Err: syscall.ENOSPC, Short: vfs.Half, Nth: 2}},
		"torn":          {rule: vfs.Rule{Ops: vfs.OpWrite, Err: syscall.EIO, Short: vfs.Half, Nth: 2}, offline: true},
		"torn head":     {rule: vfs.Rule{Ops: vfs.OpWrite, Err: syscall.EIO, Short: vfs.Half, Nth: 1}, offline: true},
	} {
		for by, flush := range flushes {
			t.Run(name+" in a "+by, func(t *testing.T) {
				mem := vfs.NewMem()
				disk := vfs.NewFaulty(mem)
				l, _ := openBusyLog(t, disk, "d")
				appendAwaited(t, l, 100, true)
				mustFlush(t, l)
				appendAwaited(t, l, 2*redoBytes, true)
				c.rule.Glob = "*.log" // the first write completes a block in the page cache, and the second is direct
				disk.Set(c.rule)
				if flush(l); (l.durable.Load() == 2) != c.flushes || (l.Err() != nil) != c.offline {
					t.Fatalf("durable up to %d; offline: %v", l.durable.Load(), l.Err())
				}
				want := protocol.Offset(1)
				if !c.offline {
					mustFlush(t, l)
					want = 2
				}
				for _, survive := range []float64{0, 1} {
					if end := restarted(t, mem.CrashClone(nil, survive)); end != want {
						t.Errorf("after a power loss the log ends at %d, want %d", end, want)
					}
				}
			})
		}
	}
}

func TestAFailedPieceLosesNoAcknowledgedRecord(t *testing.T) {
	for _, cause := range []syscall.Errno{syscall.ENOSPC, syscall.EIO} {
		mem := vfs.NewMem()
		disk := vfs.NewFaulty(mem)
		l, _ := openBusyLog(t, disk, "d")
		for l.LoadedSize() < behindPiece {
			appendAwaited(t, l, 50_000, false)
			commit(t, l)
		}
		disk.Set(vfs.Rule{Ops: vfs.OpWrite, Glob: "*.log", Err: cause, Short: vfs.Half, Nth: 2})
		if l.dir().store.WritePieces(); (l.Err() != nil) != (cause == syscall.EIO) {
			t.Errorf("%v: offline: %v", cause, l.Err())
		}
		l.dir().store.Retire()
		for _, survive := range []float64{0, 1} {
			if end := restarted(t, mem.CrashClone(nil, survive)); end != protocol.Offset(l.durable.Load()) {
				t.Errorf("%v: the log ends at %d, want %d", cause, end, l.durable.Load())
			}
		}
	}
}
