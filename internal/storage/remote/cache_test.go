package remote

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/protocol"
)

const latency = 30 * time.Millisecond

func one(from protocol.Offset) log.ReadOptions {
	return log.ReadOptions{From: from, MaxBytes: 1, AtLeastOne: true}
}

func TestConcurrentReadersShareOneGet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addFull(5, 10, 100)
		f.delay(latency)
		c := f.run(Options{Bytes: 1 << 28})
		var readers sync.WaitGroup
		for range 20 {
			readers.Go(func() { f.consume(c, 0, func() {}) })
		}
		readers.Wait()
		if gets := f.bucket.Count(bucket.OpGet); gets != 5 {
			t.Fatalf("%d requests for 5 small objects", gets)
		}
	})
}

func TestMemoryStaysWithinTheLimit(t *testing.T) {
	f := newFixture(t)
	f.addFull(3, 8, quarterBlock)
	f.addFull(4, 2, 1000)
	f.addFull(1, 1, 5<<20)
	f.delay(latency)
	for _, limit := range []int64{1, 6 << 20, 13 << 20} {
		synctest.Test(t, func(t *testing.T) {
			f.t = t
			c := f.run(Options{Bytes: limit})
			bound := max(limit, 5<<20+20_000) // the largest batch is loaded alone
			var readers sync.WaitGroup
			for i := range protocol.Offset(8) {
				readers.Go(func() {
					f.consume(c, 4*i, func() {
						time.Sleep(10 * time.Millisecond) // the response pins its block
						if m := c.charged(); m.total > bound {
							t.Errorf("a cache of %d bytes holds %d", limit, m.total)
						}
					})
				})
			}
			readers.Wait()
			time.Sleep(idleTime + time.Second)
			if m := c.charged(); m != (memory{limit: limit}) || !c.empty() {
				t.Fatalf("an idle cache holds %+v", m)
			}
		})
	}
}

func TestPinnedBlocksCountUntilTheyAreReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addFull(2, 1, 1000)
		c := f.run(Options{Bytes: 1})
		first, err := f.read(c, one(0), 2)
		must(t, err)
		pending, ok := errors.AsType[*log.PendingError](c.Read(f.partition, f.ranges, one(1), 2, new(log.ReadResult)))
		time.Sleep(2 * reserveTime)
		if gets := f.bucket.Count(bucket.OpGet); !ok || gets != 1 {
			t.Fatalf("pending: %t, after %d requests", ok, gets)
		}
		if h := header(sent(&first)); h.BaseOffset != 0 {
			t.Fatalf("the pinned block has offset %d", h.BaseOffset)
		}
		<-pending.Ready
		if gets := f.bucket.Count(bucket.OpGet); gets != 2 {
			t.Fatalf("%d requests after the release", gets)
		}
	})
}

func TestReaderThatLeavesBlocksNobodyForLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addFull(2, 1, 1000)
		c, start := f.run(Options{Bytes: 1}), time.Now()
		if err := c.Read(f.partition, f.ranges, one(0), 2, new(log.ReadResult)); err == nil {
			t.Fatal("the first read did not wait")
		}
		f.consume(c, 1, func() {})
		if waited := time.Since(start); waited < reserveTime || waited > reserveTime+time.Second {
			t.Fatalf("waited %v for a reservation of %v", waited, reserveTime)
		}
	})
}

func TestReadAheadHidesLatency(t *testing.T) {
	for name, fill := range map[string]func(*fixture){
		"blocks":        func(f *fixture) { f.addFull(8, 5, object.BlockSize/2) },
		"small objects": func(f *fixture) { f.addFull(200, 3, 100) },
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			fill(f)
			f.delay(latency)
			c, start := f.run(Options{Bytes: 1 << 28}), time.Now()
			f.consume(c, 0, func() {})
			gets, rounds := f.bucket.Count(bucket.OpGet), int(time.Since(start)/latency)
			// The window needs a few round trips to open, and then each loads a whole window.
			want := map[string]int{"blocks": 48, "small objects": 200}[name]
			if gets != want || rounds > 7+gets/maxWindow {
				t.Errorf("%s: %d requests in %d round trips", name, gets, rounds)
			}
		})
	}
}

func TestSlowReaderKeepsASmallWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addFull(30, 3, 100)
		f.delay(latency)
		c, read := f.run(Options{Bytes: 1 << 28}), 0
		f.consume(c, 0, func() {
			time.Sleep(8 * time.Second)
			if read++; f.bucket.Count(bucket.OpGet) > min(read/3+3, 30) {
				t.Fatalf("%d requests after %d batches", f.bucket.Count(bucket.OpGet), read)
			}
		})
	})
}

func TestSingleLookupReadsNothingAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addFull(5, 10, 100)
		out, err := f.read(f.run(Options{Bytes: 1 << 28}), one(13), f.end())
		must(t, err)
		sent(&out)
		synctest.Wait()
		if gets := f.bucket.Count(bucket.OpGet); gets != 1 {
			t.Fatalf("%d requests", gets)
		}
	})
}

func TestStalledReadAheadLeavesRequestsForDemandedBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addFull(3*maxLoads, 1, 100)
		f.bucket.Before(func(ctx context.Context, call buckettest.Call) error {
			if _, id, _, _ := object.ParseKey(call.Key); id.Sequence%3 != 0 {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		c := f.run(Options{Bytes: 1 << 28})
		for from := protocol.Offset(0); from < f.end(); from += 3 {
			out, err := f.read(c, one(from), f.end())
			must(t, err)
			sent(&out)
		}
		synctest.Wait()
		if ahead := f.bucket.Count(bucket.OpGet) - maxLoads; ahead != maxLoadsAhead {
			t.Fatalf("read-ahead has %d requests", ahead)
		}
	})
}

func TestFetchRateIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addFull(40, 1, 100_000)
		c, start := f.run(Options{Bytes: 1 << 28, BytesPerSecond: 200_000}), time.Now()
		f.consume(c, 0, func() {})
		if took := time.Since(start); took < 18*time.Second || took > 20*time.Second {
			t.Fatalf("4 MB at 200 kB/s took %v", took)
		}
		c.SetLimits(1, 0)
		start = time.Now()
		f.consume(c, 0, func() {})
		if took := time.Since(start); took > 0 {
			t.Fatalf("without a limit it took %v", took)
		}
	})
}

func TestMissingOrCorruptObjectIsAnErrorThatNamesIt(t *testing.T) {
	f := newFixture(t)
	f.addFull(1, 2, 100)
	f.addFull(1, 5, quarterBlock)
	for i := range f.ranges {
		key, good := f.key(i), f.bucket.Bytes(f.key(i))
		flip := func(at int) func() {
			return func() {
				bad := f.bucket.Bytes(key)
				bad[at] ^= 1
				f.bucket.Set(key, bad)
			}
		}
		for name, test := range map[string]struct {
			damage func()
			want   error
		}{
			"missing":     {func() { f.bucket.Remove(key) }, bucket.ErrNotFound},
			"truncated":   {func() { f.bucket.Set(key, good[:len(good)-1]) }, object.ErrCorrupt},
			"base offset": {flip(7), object.ErrCorrupt},
			"footer":      {flip(len(good) - 20), object.ErrCorrupt},
		} {
			synctest.Test(t, func(t *testing.T) {
				f.t = t
				test.damage()
				c, o := f.run(Options{Bytes: 1 << 28}), one(f.ranges[i].Base)
				_, err := f.read(c, o, f.end())
				if !errors.Is(err, test.want) || !errors.Is(err, kerr.KafkaStorageError) ||
					!strings.Contains(err.Error(), key) {
					t.Fatalf("%s: %v", name, err)
				}
				if failures := c.Failures(); len(failures) != 1 || failures[0].Key != key {
					t.Fatalf("%s: failures %+v", name, failures)
				}
				f.bucket.Set(key, good)
				time.Sleep(failureTime)
				out, err := f.read(c, o, f.end())
				if err != nil || len(sent(&out)) == 0 || len(c.Failures()) > 0 {
					t.Fatalf("%s, after the repair: %v, failures %+v", name, err, c.Failures())
				}
			})
		}
	}
}

func TestOffsetOutsideTheObjectsIsAnError(t *testing.T) {
	f := newFixture(t)
	f.addFull(2, 2, 10)
	c := NewCache(Options{Bucket: f.bucket})
	defer c.Close()
	for _, from := range []protocol.Offset{1, 4} {
		err := c.Read(f.partition, f.ranges[1:], one(from), 10, new(log.ReadResult))
		if _, pending := errors.AsType[*log.PendingError](err); pending || !errors.Is(err, kerr.KafkaStorageError) {
			t.Errorf("offset %d: %v", from, err)
		}
	}
}

func TestFailedReadAheadIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addFull(2, 1, 10)
		f.bucket.Before(func(context.Context, buckettest.Call) error {
			if f.bucket.Count(bucket.OpGet) == 2 {
				return errors.New("slow down")
			}
			return nil
		})
		f.consume(f.run(Options{Bytes: 1 << 20}), 0, synctest.Wait)
		if gets := f.bucket.Count(bucket.OpGet); gets != 3 {
			t.Fatalf("%d requests", gets)
		}
	})
}

func TestCloseWakesReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.addFull(2, 1, 10)
		defer f.bucket.Stall()()
		c := f.run(Options{Bytes: 1})
		var readers sync.WaitGroup
		for from := range f.end() { // one is being loaded, and one is queued
			readers.Go(func() {
				if _, err := f.read(c, one(from), f.end()); !errors.Is(err, errClosed) {
					t.Errorf("offset %d: %v", from, err)
				}
			})
		}
		synctest.Wait()
		c.Close()
		readers.Wait()
	})
}

// BenchmarkDownload compares one consumer with 16 parallel requests, at 30 ms for each request.
func BenchmarkDownload(b *testing.B) {
	const objects, blocks = 16, 16
	f := newFixture(b)
	f.addFull(objects, 4*blocks, quarterBlock)
	f.delay(latency)
	b.Run("consumer", func(b *testing.B) {
		b.SetBytes(objects * f.ranges[0].DataSize)
		for b.Loop() {
			c := NewCache(Options{Bucket: f.bucket, Bytes: 256 << 20})
			f.consume(c, 0, func() {})
			c.Close()
		}
	})
	b.Run("parallel", func(b *testing.B) {
		b.SetBytes(objects * f.ranges[0].DataSize)
		for b.Loop() {
			var downloads sync.WaitGroup
			for i := range objects {
				downloads.Go(func() {
					buf := make([]byte, f.ranges[i].DataSize/blocks)
					for block := range int64(blocks) {
						if err := f.bucket.Get(b.Context(), f.key(i), block*int64(len(buf)), buf); err != nil {
							b.Error(err)
						}
					}
				})
			}
			downloads.Wait()
		}
	})
}
