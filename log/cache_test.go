package log

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

// appendAwaited appends one record of about so many bytes, as a leader or as a follower without consumers,
// and returns its batch.
func appendAwaited(t *testing.T, l *Log, size int, standby bool) []byte {
	t.Helper()
	end := l.LogEndOffset()
	raw := records(nowMs(), strings.Repeat(string(rune('a'+end%26)), size))
	o := AppendOptions{AckAfterFlush: true}
	if standby {
		batch.Place(raw, end, 0)
		o.Origin, o.Standby = Replica, true
	}
	if err := l.Append(raw, o, new(AppendInfo)); err != nil {
		t.Fatal(err)
	}
	return raw
}

func commit(t *testing.T, l *Log) {
	t.Helper()
	l.RequestFlush()
	l.dir().store.FlushDue()
	if l.DurableEndOffset() != l.LogEndOffset() {
		t.Fatalf("durable up to %d of %d", l.DurableEndOffset(), l.LogEndOffset())
	}
}

// writesDirectly appends 2 MB to a leader at once, and tells whether any of it bypasses the page cache.
func writesDirectly(t *testing.T, l *Log, m *Metrics) bool {
	t.Helper()
	before := testutil.ToFloat64(m.directBytes)
	for range 10 {
		appendAwaited(t, l, 200_000, false)
		commit(t, l)
	}
	return testutil.ToFloat64(m.directBytes) > before
}

// readOne returns the batch at an offset, and whether it came from memory.
func readOne(t *testing.T, l *Log, at protocol.Offset) (raw []byte, fromMemory bool) {
	t.Helper()
	var r Range
	if err := l.Read(at, at+1, 1, true, &r); err != nil {
		t.Fatal(err)
	}
	defer r.Source.Release()
	raw = make([]byte, r.Size)
	if _, err := r.Source.ReadAt(raw, r.Position); err != nil {
		t.Fatal(err)
	}
	return raw, r.Source.Buffered(r.Position)
}

func TestOnlyABusyLogBypassesThePageCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, m := openMeasuredLog(t, vfs.NewMem(), "d")
		for range 10 {
			appendAwaited(t, l, 200_000, false)
			commit(t, l)
			time.Sleep(300 * time.Millisecond)
		}
		if direct := testutil.ToFloat64(m.directBytes); direct > 0 || l.dir().store.files.ReleaseIdle() {
			t.Errorf("a lightly loaded log wrote %v bytes directly, or took memory for it", direct)
		}
		if !writesDirectly(t, l, m) {
			t.Error("a busy log writes through the page cache")
		}
	})
}

func TestLogsThatAreReadAgainKeepThePageCache(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"compacted":   func(c *Config) { c.Compact = true },
		"tiered":      func(c *Config) { c.Tiering.Enabled = true },
		"not durable": func(c *Config) { c.Durable = false },
	} {
		t.Run(name, func(t *testing.T) {
			l, m := openMeasuredLog(t, vfs.NewMem(), "d")
			c := DefaultConfig()
			change(&c)
			if l.SetConfig(c); writesDirectly(t, l, m) {
				t.Error("the log bypasses the page cache")
			}
		})
	}
}

func TestTheTailServesLiveConsumersAndALaggingOneBringsThePageCacheBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, m := openMeasuredLog(t, vfs.NewMem(), "d")
		for l.LoadedSize() < 2*maxTailBytes {
			want := appendAwaited(t, l, 500_000, false)
			commit(t, l)
			got, fromMemory := readOne(t, l, l.LogEndOffset()-1)
			if !bytes.Equal(got, want) || !fromMemory && l.LoadedSize() > 2*busyBytes {
				t.Fatalf("at %d bytes a live consumer reads %d of %d; from memory: %v",
					l.LoadedSize(), len(got), len(want), fromMemory)
			}
		}
		if !writesDirectly(t, l, m) {
			t.Error("a live consumer has ended the direct writes")
		}
		if _, fromMemory := readOne(t, l, 10); fromMemory {
			t.Errorf("the tail is longer than %d bytes", maxTailBytes)
		}
		if writesDirectly(t, l, m) {
			t.Error("the log bypasses the page cache although a consumer is behind")
		}
		if time.Sleep(readerMs * time.Millisecond); !writesDirectly(t, l, m) {
			t.Error("the log keeps the page cache after the consumer has gone")
		}
	})
}

func TestAConsumerThatIsALittleBehindDoesNotBringThePageCacheBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, m := openMeasuredLog(t, vfs.NewMem(), "d")
		c := DefaultConfig()
		c.SegmentBytes = 3 << 20
		l.SetConfig(c)
		for end := range protocol.Offset(50) { // across the change to direct writes, and several rolls
			appendAwaited(t, l, 200_000, false)
			commit(t, l)
			readOne(t, l, max(end-3, 0))
		}
		if !writesDirectly(t, l, m) {
			t.Error("the log writes through the page cache")
		}
	})
}

func TestAnAppendThatIsWrittenAtOnceKeepsTheTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, m := openMeasuredLog(t, vfs.NewMem(), "d")
		for range 10 {
			at, want := l.LogEndOffset(), appendAwaited(t, l, 300_000, false)
			commit(t, l)
			mustAppend(t, l, records(nowMs(), "like a transaction marker"), 0)
			if got, _ := readOne(t, l, at); !bytes.Equal(got, want) {
				t.Fatalf("offset %d has other bytes", at)
			}
		}
		if !writesDirectly(t, l, m) {
			t.Error("a live consumer has ended the direct writes")
		}
	})
}

func TestManyLiveReadersBringThePageCacheBack(t *testing.T) {
	for readers, direct := range map[int]bool{maxTailReaders: true, maxTailReaders + 1: false} {
		synctest.Test(t, func(t *testing.T) {
			l, m := openMeasuredLog(t, vfs.NewMem(), "d")
			for end := range protocol.Offset(25) {
				appendAwaited(t, l, 200_000, false)
				mustAppend(t, l, records(nowMs(), strings.Repeat("acks=1", 30_000)), 0)
				commit(t, l)
				for range readers {
					readOne(t, l, 2*end)
					readOne(t, l, 2*end+1)
				}
				time.Sleep(100 * time.Millisecond)
			}
			if got := writesDirectly(t, l, m); got != direct {
				t.Errorf("with %d readers the log writes directly: %v", readers, got)
			}
		})
	}
}

func TestALogWithoutReadersKeepsNoTail(t *testing.T) {
	for _, standby := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l, m := openMeasuredLog(t, vfs.NewMem(), "d")
			for range 5 {
				appendAwaited(t, l, 1_000_000, standby)
				commit(t, l)
			}
			if _, fromMemory := readOne(t, l, 4); fromMemory || testutil.ToFloat64(m.directBytes) < 3<<20 {
				t.Errorf("%v bytes were written directly; in memory: %v", testutil.ToFloat64(m.directBytes), fromMemory)
			}
		})
	}
}

func TestAnIdleStoreKeepsNoMemoryForDirectWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, m := openMeasuredLog(t, vfs.NewMem(), "d")
		s := l.dir().store
		defer run(s)()
		for range 2 { // the second time the timer has stopped before
			if !writesDirectly(t, l, m) {
				t.Fatal("nothing was written directly")
			}
			time.Sleep(4*releaseInterval + time.Millisecond)
			if s.files.ReleaseIdle() {
				t.Error("memory or a descriptor is still in use")
			}
		}
	})
}
