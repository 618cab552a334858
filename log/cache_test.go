package log

import (
	"bytes"
	"strings"
	"syscall"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

func openMeasuredLog(t *testing.T, fsys vfs.FS, dir string) (*Log, *Metrics) {
	t.Helper()
	m := NewMetrics(prometheus.NewRegistry())
	s, err := OpenStore(StoreOptions{FS: fsys, Dirs: []string{dir}, Logger: quiet, Metrics: m})
	if err != nil {
		t.Fatal(err)
	}
	return openLog(t, s, DefaultConfig(), NopObserver{}), m
}

func closeStore(t *testing.T, s *Store) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}

// replicate appends one record of about so many bytes as a follower, and returns its batch.
func replicate(t *testing.T, l *Log, size int, standby bool) []byte {
	t.Helper()
	end := l.LogEndOffset()
	raw := records(nowMs(), strings.Repeat(string(rune('a'+end)), size))
	batch.Place(raw, end, 0)
	o := AppendOptions{Origin: Replica, Awaited: true, Standby: standby}
	if err := l.Append(raw, o, new(AppendInfo)); err != nil {
		t.Fatal(err)
	}
	return raw
}

func TestOnlyLargeAppendsWithoutConsumersAreDirect(t *testing.T) {
	for name, c := range map[string]struct {
		size            int
		standby, direct bool
	}{
		"large":             {leastDirectBytes, true, true},
		"small":             {leastDirectBytes / 2, true, false},
		"with consumers":    {leastDirectBytes, false, false},
		"beyond the buffer": {vfs.HugePage, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			l, m := openMeasuredLog(t, mem, "d")
			for range 3 {
				replicate(t, l, c.size, c.standby)
				mustFlush(t, l)
			}
			if direct := testutil.ToFloat64(m.directBytes); direct > float64(2*c.size) != c.direct {
				t.Errorf("%v bytes were written directly", direct)
			}
			if end := restarted(t, mem.CrashClone(nil, 0)); end != 3 {
				t.Errorf("after a power loss the log ends at %d, want 3", end)
			}
		})
	}
}

// On a file system without direct I/O this tests the fallback.
func TestDirectWritesLeaveExactlyTheBatchesInTheFile(t *testing.T) {
	l, _ := openMeasuredLog(t, vfs.OS{}, t.TempDir())
	t.Cleanup(func() { closeStore(t, l.dir().store) })
	var want []byte
	for _, size := range []int{leastDirectBytes, 100, leastDirectBytes + 1234, 1 << 20, 5000} {
		want = append(want, replicate(t, l, size, true)...)
		mustFlush(t, l)
		if got, err := vfs.ReadFile(vfs.OS{}, l.active().Name(), 8<<20); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("the file has %d bytes, want the %d of the batches (%v)", len(got), len(want), err)
		}
	}
}

func TestAFailedDirectWriteAcknowledgesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		rule             vfs.Rule
		flushes, offline bool
	}{
		"no descriptor": {rule: vfs.Rule{Ops: vfs.OpOpen, Err: syscall.EMFILE}, flushes: true},
		"refused":       {rule: vfs.Rule{Ops: vfs.OpWrite, Err: syscall.EINVAL}, flushes: true},
		"full disk":     {rule: vfs.Rule{Ops: vfs.OpWrite, Err: syscall.ENOSPC, Short: vfs.Half}},
		"torn":          {rule: vfs.Rule{Ops: vfs.OpWrite, Err: syscall.EIO, Short: vfs.Half}, offline: true},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			disk := vfs.NewFaulty(mem)
			l, _ := openMeasuredLog(t, disk, "d")
			replicate(t, l, 100, true)
			mustFlush(t, l)
			replicate(t, l, leastDirectBytes, true)
			c.rule.Glob, c.rule.Nth = "*.log", 1
			disk.Set(c.rule)
			err := l.Flush()
			if (err == nil) != c.flushes || (l.durable.Load() == 2) != c.flushes || (l.Err() != nil) != c.offline {
				t.Fatalf("flush: %v; durable up to %d; offline: %v", err, l.durable.Load(), l.Err())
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
