package log

import (
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"

	"ottla/log/batch"
	"ottla/log/vfs"
)

var compactedBytes = flag.Int64("compacted", 200e6, "bytes of the log that BenchmarkCompaction compacts; 2e9 is a million keys")

// BenchmarkCompaction compacts a log of records of 1,000 bytes in which every key stands twice, on the disk of TMPDIR or in the folder OTTLA_BENCH_DIR. "MB-more" is the memory that the process has beyond what it had before.
func BenchmarkCompaction(b *testing.B) {
	for _, codec := range []batch.Codec{batch.None, batch.LZ4, batch.Zstd} {
		b.Run(codec.String(), func(b *testing.B) {
			b.SetBytes(*compactedBytes)
			var most uint64
			for range b.N {
				b.StopTimer()
				s, l := logToCompact(b, codec)
				debug.FreeOSMemory()
				before, stop := mapped(), make(chan struct{})
				peak := make(chan uint64)
				go func() { peak <- highest(stop) }()
				b.StartTimer()
				if c := cleanNow(b, s); len(c.quarantined) > 0 {
					b.Fatal(l.cleaning.failure.Load().Err)
				}
				b.StopTimer()
				close(stop)
				most = max(most, <-peak-before)
				if err := s.Delete(l); err != nil {
					b.Fatal(err)
				}
				s.RemoveDue()
				if err := s.Close(); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(most)/1e6, "MB-more")
		})
	}
}

func logToCompact(b *testing.B, codec batch.Codec) (*Store, *Log) {
	dir := os.Getenv("OTTLA_BENCH_DIR")
	if dir == "" {
		dir = b.TempDir()
	}
	dir, err := os.MkdirTemp(dir, "compaction")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = os.RemoveAll(dir) })
	s := openStore(b, vfs.OS{}, dir)
	c := DefaultConfig()
	c.Compact, c.Delete, c.FileDeleteDelayMs = true, false, 0
	l := openLog(b, s, c, NopObserver{})
	const size = 1000
	keys := int(*compactedBytes / size / 2)
	rng := rand.New(rand.NewPCG(1, 1))
	value := make([]byte, size-24)
	builder := batch.NewBuilder()
	builder.Codec = codec
	var raw []byte
	for i := range 2 * keys {
		for j := 0; j < len(value); j += 16 { // half random, half zero, as in integration/bench
			binary.LittleEndian.PutUint64(value[j:], rng.Uint64())
		}
		builder.Add(nowMs(), fmt.Appendf(nil, "key-%08d", i/2*[]int{7919, 104729}[i%2]%keys), value)
		if i%16 == 15 || i == 2*keys-1 {
			raw = builder.Build(raw[:0])
			mustAppend(b, l, raw, 0)
			builder.Reset()
		}
	}
	l.mu.Lock()
	_, err = l.roll(l.LogEndOffset(), &c, nowMs())
	l.mu.Unlock()
	if err == nil {
		err = l.Flush()
	}
	if err != nil {
		b.Fatal(err)
	}
	return s, l
}

// mapped is the memory that the runtime has and has not given back.
func mapped() uint64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64() - samples[1].Value.Uint64()
}

func highest(stop <-chan struct{}) (most uint64) {
	for {
		most = max(most, mapped())
		select {
		case <-stop:
			return most
		case <-time.After(5 * time.Millisecond):
		}
	}
}
