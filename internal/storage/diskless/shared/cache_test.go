package shared

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/diskless/pool"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

const latency = 30 * time.Millisecond

type fixture struct {
	*testing.T
	*Cache
	store               *buckettest.Memory
	pointers, originals map[int][]byte // by partition; what is still to be read
	written             batch.SharedObject
	downloaded, claimed atomic.Int64
}

// withCache also checks that the cache stays within its size, and gives everything back when it is idle.
func withCache(t *testing.T, size int64, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, store: buckettest.NewMemory(), pointers: map[int][]byte{}, originals: map[int][]byte{}}
		f.Cache = NewCache(Options{Bucket: f.store, Bytes: size, Claim: f.claimed.Store})
		f.store.Before(func(_ context.Context, call buckettest.Call) error {
			f.downloaded.Add(call.Size)
			f.mu.Lock()
			if m := f.memory; m.spans > max(m.maxSpans, pool.Capacity(call.Size)+spanOverhead) {
				t.Errorf("the memory is %+v", m)
			}
			f.mu.Unlock()
			time.Sleep(latency)
			return nil
		})
		go f.Cache.Run(t.Context())
		test(f)
		time.Sleep(time.Minute)
		if !f.empty() || f.claimed.Load() != 0 || f.memory.ahead != 0 {
			t.Errorf("an idle cache has %d objects and the memory %+v", len(f.objects), f.memory)
		}
	})
}

// write stores an object with one batch of each partition.
func (f *fixture) write(partitions, valueBytes int) (content []byte) {
	f.written.Serial++
	for p := range partitions {
		b := batch.NewBuilder()
		b.Add(int64(p), nil, make([]byte, valueBytes))
		one, position := b.Build(nil), len(content)
		content = append(content, one...)
		batch.Place(one, protocol.Offset(f.written.Serial), 7)
		var h batch.Header
		if err := batch.ParseHeader(one, &h); err != nil {
			f.Fatal(err)
		}
		f.pointers[p] = batch.AppendPointer(f.pointers[p], h, f.written, int32(partitions*len(one)), int32(position))
		f.originals[p] = append(f.originals[p], one...)
	}
	f.store.Set(Key(f.written), content)
	return content
}

// read reads a partition to its end, or to an error.
func (f *fixture) read(partition int) error {
	stored, want := f.pointers[partition], f.originals[partition]
	for batchSize := len(want) / (len(stored) / batch.PointerSize); len(stored) > 0; {
		r, err := f.Resolve(stored, false)
		if pending, ok := errors.AsType[*log.PendingError](err); ok {
			<-pending.Ready
			continue
		} else if err != nil {
			return err
		}
		runtime.Gosched() // other readers would now overwrite a buffer that was freed too early
		if got, _ := r.Source.Memory(); !bytes.Equal(got[:r.Size], want[:r.Size]) {
			f.Errorf("partition %d has other batches than were written", partition)
		}
		r.Source.Release()
		stored, want = stored[r.Size/batchSize*batch.PointerSize:], want[r.Size:]
	}
	return nil
}

func (f *fixture) mustRead(partition int) {
	if err := f.read(partition); err != nil {
		f.Error(err)
	}
}

func (f *fixture) readAll() {
	var readers sync.WaitGroup
	for p := range f.pointers {
		readers.Go(func() { f.mustRead(p) })
	}
	readers.Wait()
	clear(f.pointers)
	clear(f.originals)
}

func (f *fixture) expectGets(want int) {
	f.Helper()
	if got := f.store.Count(bucket.OpGet); got != want {
		f.Errorf("%d GETs, want %d", got, want)
	}
}

func TestReadersOfManyPartitionsShareOneGetPerObject(t *testing.T) {
	withCache(t, 2<<20, func(f *fixture) {
		for range 12 {
			f.write(1000, 100)
			f.mustRead(500) // its pointer is committed first
			f.readAll()
		}
		f.expectGets(12 + 1)
	})
}

func TestOwnObjectsNeedNoGet(t *testing.T) {
	var held atomic.Int32
	withCache(t, 1<<20, func(f *fixture) {
		for range 10 {
			content, part := f.write(100, 1000), make([]byte, 50)
			r, err := f.Resolve(f.pointers[0], true)
			if r.Source != nil || err != nil || f.Copy(part, f.written, 9) {
				f.Errorf("an object that is not cached gives %+v, %v", r, err)
			}
			held.Add(1)
			f.Add(f.written, content, func() { held.Add(-1) })
			if f.readAll(); !f.Copy(part, f.written, 9) || !bytes.Equal(part, content[9:59]) {
				f.Errorf("copied %x", part)
			}
		}
		f.expectGets(0)
	})
	if held.Load() != 0 {
		t.Errorf("%d objects were not released", held.Load())
	}
}

func TestALaggingPartitionLoadsOnlyItsSpansInParallel(t *testing.T) {
	withCache(t, 64<<20, func(f *fixture) {
		for range 2 * windowLoads {
			f.write(10, 8000)
		}
		f.Preload(f.pointers[3])
		time.Sleep(time.Second)
		began := time.Now()
		f.mustRead(3)
		if took, got := time.Since(began), f.downloaded.Load(); took != latency || got != int64(len(f.originals[3])) {
			f.Errorf("reading %d bytes took %v and downloaded %d", len(f.originals[3]), took, got)
		}
	})
}

func TestEveryReadEndsInASmallCache(t *testing.T) {
	for _, size := range []int64{1000, 50_000, 700_000} { // below a batch, an object, and all objects
		withCache(t, size, func(f *fixture) {
			for range 10 {
				f.write(20, 5000)
			}
			if _, err := f.Resolve(f.pointers[0], false); err == nil {
				f.Error("the first read is not pending")
			}
			delete(f.pointers, 0) // its reader never comes back
			f.readAll()
		})
	}
}

func TestAReadWaitsForTheMemoryOfItsCopy(t *testing.T) {
	withCache(t, 30_000, func(f *fixture) {
		f.write(1, 8000)
		f.mustRead(0)
		held, err := f.Resolve(f.pointers[0], false)
		if err != nil {
			f.Fatal(err)
		}
		began := time.Now()
		time.AfterFunc(time.Second, held.Source.Release)
		if f.mustRead(0); time.Since(began) != time.Second {
			f.Errorf("the read took %v", time.Since(began))
		}
	})
}

func TestALargeBatchDoesNotWaitForASlowClient(t *testing.T) {
	withCache(t, 30_000, func(f *fixture) {
		f.write(1, 100)
		f.mustRead(0)
		held, err := f.Resolve(f.pointers[0], false)
		if err != nil {
			f.Fatal(err)
		}
		time.AfterFunc(time.Second, held.Source.Release)
		f.readAll()
		f.write(1, 15_000)
		began := time.Now()
		if f.mustRead(0); time.Since(began) != latency {
			f.Errorf("the read took %v", time.Since(began))
		}
	})
}

func TestADamagedObjectIsAnErrorUntilItIsRepaired(t *testing.T) {
	for cause, damage := range map[string]func(f *fixture, key string, content []byte){
		"not found": func(f *fixture, key string, _ []byte) { f.store.Remove(key) },
		"too short": func(f *fixture, key string, content []byte) { f.store.Set(key, content[:10]) },
		"corrupt":   func(f *fixture, key string, content []byte) { content[90]++; f.store.Set(key, content) },
	} {
		withCache(t, 1<<20, func(f *fixture) {
			f.write(2, 100)
			content := f.write(2, 100)
			key := Key(f.written)
			f.write(2, 100)
			damage(f, key, bytes.Clone(content))
			for range 5 {
				if err := f.read(0); !errors.Is(err, kerr.KafkaStorageError) || !strings.Contains(err.Error(), cause) {
					f.Errorf("got %v, want %s", err, cause)
				}
			}
			if f.expectGets(3); cause == "corrupt" {
				f.mustRead(1)
			}
			if s := f.Status(); !s.Damaged || !strings.Contains(s.Error, key) {
				f.Errorf("%s: the status is %+v", cause, s)
			}
			f.store.Set(key, content)
			for tries := 0; f.read(0) != nil && tries < 2; tries++ {
				time.Sleep(failureTime)
			}
			if s := f.Status(); s.Error != "" {
				f.Errorf("%s: after the repair the status is %+v", cause, s)
			}
		})
	}
}

func TestAnOutageIsReportedForLongerThanALoadHangs(t *testing.T) {
	withCache(t, 1<<20, func(f *fixture) {
		const timeout = 2 * time.Minute
		f.write(1, 100)
		f.store.Before(func(context.Context, buckettest.Call) error {
			time.Sleep(timeout)
			return context.DeadlineExceeded
		})
		err := f.read(0)
		if time.Sleep(timeout); err == nil || f.Status().Error == "" {
			f.Errorf("after the error %v the status is %+v", err, f.Status())
		}
	})
}

func TestCloseEndsAPendingRead(t *testing.T) {
	withCache(t, 1<<20, func(f *fixture) {
		f.write(1, 100)
		f.store.Stall()
		time.AfterFunc(time.Second, f.Close)
		if err := f.read(0); !errors.Is(err, errClosed) {
			f.Errorf("got %v", err)
		}
	})
}
