package log

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ottla/log/vfs"
	"ottla/protocol"
)

// BenchmarkSerialFlush measures the work that one goroutine does for a whole log directory, in passes as large as
// those of a busy machine. Its metrics are that goroutine's CPU seconds per GB, without waits for the disk.
func BenchmarkSerialFlush(b *testing.B) {
	for _, c := range []struct{ logs, kib int }{{500, 16}, {500, 96}, {16, 512}} {
		b.Run(fmt.Sprintf("%d logs of %d KiB", c.logs, c.kib), func(b *testing.B) {
			s, logs := openBenchLogs(b, c.logs)
			batch, redo := records(nowMs(), strings.Repeat("v", c.kib<<10)), s.dirs[0].redo
			var passes, generations time.Duration
			for b.Loop() {
				for _, l := range logs {
					clear(batch[:8]) // the base offset of the last append
					if err := l.Append(batch, AppendOptions{AckAfterFlush: true}, new(AppendInfo)); err != nil {
						b.Fatal(err)
					}
				}
				passes += threadTime(b, s.FlushDue)
				s.WritePieces()
				if len(redo.previous) > 0 {
					generations += threadTime(b, s.Retire)
				}
			}
			gb := float64(b.N*c.logs*len(batch)) / 1e9
			b.ReportMetric(passes.Seconds()/gb, "flusher-s/GB")
			b.ReportMetric(generations.Seconds()/gb, "generations-s/GB")
		})
	}
}

// openBenchLogs returns logs that have their files, in a store with a node's memory.
func openBenchLogs(b *testing.B, count int) (s *Store, logs []*Log) {
	s, err := OpenStore(StoreOptions{FS: vfs.OS{}, Dirs: []string{b.TempDir()}, Logger: quiet, DirectBytes: 128 << 20})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := s.Close(); err != nil {
			b.Error(err)
		}
	})
	s.Begin()
	for i := range int32(count) {
		l, err := s.Open(protocol.TopicPartition{Topic: "t", Partition: i}, id0, DefaultConfig(), NopObserver{})
		if err != nil {
			b.Fatal(err)
		}
		mustAppend(b, l, records(nowMs(), "first"), 0)
		logs = append(logs, l)
	}
	s.FlushDue()
	return s, logs
}

// threadTime returns the CPU time of f, without that of the goroutines that it starts.
func threadTime(b *testing.B, f func()) time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	now := func() time.Duration {
		var t unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
			b.Fatal(err)
		}
		return time.Duration(t.Nano())
	}
	began := now()
	f()
	return now() - began
}
