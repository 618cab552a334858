package remote

import (
	"context"
	"errors"
	"testing"
	"time"

	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// fixture is a partition in a bucket.
type fixture struct {
	t         testing.TB
	bucket    *buckettest.Memory
	partition protocol.TopicIDPartition
	ranges    []object.Range
}

func newFixture(t testing.TB) *fixture {
	return &fixture{t: t, bucket: buckettest.NewMemory(), partition: protocol.TopicIDPartition{ID: protocol.ID{7}}}
}

func (f *fixture) end() protocol.Offset {
	if len(f.ranges) == 0 {
		return 0
	}
	return f.ranges[len(f.ranges)-1].Next
}

func (f *fixture) key(i int) string { return object.Key(f.partition, f.ranges[i].ID, f.ranges[i].Base) }

// add uploads an object that ends at next.
func (f *fixture) add(next protocol.Offset, aborted []segment.Aborted, batches ...[]byte) {
	f.t.Helper()
	w, err := object.NewWriter(f.partition, f.end(), nil)
	must(f.t, err)
	defer w.Close()
	for _, b := range batches {
		must(f.t, w.Append(b))
	}
	footer, err := w.Finish(object.Meta{ID: object.ID{Sequence: int64(len(f.ranges))}, Next: next, Aborted: aborted})
	must(f.t, err)
	must(f.t, w.Put(context.Background(), f.bucket))
	f.ranges = append(f.ranges, footer.Range)
}

// addFull uploads objects of so many batches each, with one record of valueBytes per batch. A record's
// timestamp is its offset.
func (f *fixture) addFull(objects, batches, valueBytes int) {
	for range objects {
		var all [][]byte
		for i := range batches {
			at := f.end() + protocol.Offset(i)
			all = append(all, build(at, batch.None, valueBytes, int64(at)))
		}
		f.add(0, nil, all...)
	}
}

// quarterBlock is the size of a value with which four batches fill a block.
const quarterBlock = object.BlockSize/4 - 100

func build(base protocol.Offset, codec batch.Codec, valueBytes int, timestamps ...int64) []byte {
	b := batch.NewBuilder()
	b.BaseOffset, b.LeaderEpoch, b.Codec = base, 3, codec
	for _, ts := range timestamps {
		b.Add(ts, nil, make([]byte, valueBytes))
	}
	return b.Build(nil)
}

func header(b []byte) (h batch.Header) {
	if err := batch.ParseHeader(b, &h); err != nil {
		panic(err)
	}
	return h
}

func emptied(b []byte) []byte {
	h := header(b)
	return batch.AppendEmpty(nil, &h)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run starts a cache in a synctest bubble.
func (f *fixture) run(o Options) *Cache {
	o.Bucket = f.bucket
	c := NewCache(o)
	go c.Run(f.t.Context())
	return c
}

func (f *fixture) delay(d time.Duration) {
	f.bucket.Before(func(context.Context, buckettest.Call) error {
		time.Sleep(d)
		return nil
	})
}

// await repeats a call until it is no longer pending.
func await(call func() error) error {
	for range 10_000 {
		err := call()
		pending, ok := errors.AsType[*log.PendingError](err)
		if !ok {
			return err
		}
		<-pending.Ready
	}
	return errors.New("the call is pending for ever")
}

func (f *fixture) read(c *Cache, o log.ReadOptions, limit protocol.Offset) (out log.ReadResult, err error) {
	err = await(func() error { return c.Read(f.partition, f.ranges, o, limit, &out) })
	return out, err
}

// sent returns the bytes that a consumer gets, and releases the result.
func sent(out *log.ReadResult) (b []byte) {
	if out.Range.Source == nil {
		return nil
	}
	defer out.Range.Source.Release()
	data, _ := out.Range.Source.Memory()
	at := out.Range.Position
	for _, span := range out.Omitted {
		b, at = append(b, data[at:span.From]...), span.To
	}
	return append(b, data[at:out.Range.Position+int64(out.Range.Size)]...)
}

// consume reads a partition of addFull from an offset to the end, a batch at a time.
func (f *fixture) consume(c *Cache, from protocol.Offset, each func()) {
	for ; from < f.end(); from++ {
		out, err := f.read(c, log.ReadOptions{From: from, MaxBytes: 1, AtLeastOne: true}, f.end())
		if err != nil || out.Range.Source == nil {
			f.t.Errorf("offset %d: %+v, %v", from, out.Range, err)
			return
		}
		each()
		data, _ := out.Range.Source.Memory()
		if h := header(data[out.Range.Position:]); h.BaseOffset != from || h.Size() != out.Range.Size {
			f.t.Errorf("offset %d: got %d bytes at offset %d", from, out.Range.Size, h.BaseOffset)
		}
		out.Range.Source.Release()
	}
}

func (c *Cache) charged() memory {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.memory
}
