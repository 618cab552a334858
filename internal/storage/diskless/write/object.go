package write

import (
	"bytes"
	"cmp"
	"context"
	"hash/crc32"
	"slices"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/diskless/pool"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/sabotage"
	"ottla/log/batch"
	"ottla/protocol"
)

// object is a shared object on its way to the store.
type object struct {
	entries     []*entry // in arrival order
	size, limit int64
	reserved    int64 // the recordBytes of the entries

	// The first job owns these until it sets again.
	id   batch.SharedObject
	body body

	cached atomic.Bool
	cancel context.CancelFunc
	again  func() // the job of a second PUT, while one may be started
	jobs   int    // that are running

	began, moved time.Time // moved is when body.sent was seen to have reached sent
	sent         int64
	stored       bool
	err          error // counts unless stored
	retired      bool
}

func (o *object) isProbe() bool { return len(o.entries) == 0 }

// body is the content of a PUT.
type body struct {
	*buffer
	crc  uint32
	sent atomic.Int64 // the furthest position that a request has read
}

func (b *body) ReadAt(p []byte, position int64) (int, error) {
	n, err := bytes.NewReader(b.bytes).ReadAt(p, position)
	b.sent.Store(max(b.sent.Load(), position+int64(n)))
	return n, err
}

// upload is an object's first job.
func (w *Writer) upload(ctx context.Context, o *object, img *image.Image) {
	generation, err := w.o.Owner.Generation(ctx)
	if err != nil {
		w.record(func() { w.endJob(o, ownerError{err}) })
		return
	}
	o.id.Generation = int32(generation)
	o.assemble(img)
	put := func() { w.put(ctx, o) }
	w.record(func() { o.again = put })
	put()
}

func (w *Writer) put(ctx context.Context, o *object) {
	err := w.o.Bucket.Put(ctx, shared.Key(o.id), bucket.Checksummed{ReaderAt: &o.body, CRC32C: o.body.crc}, o.size)
	if sabotage.On(sabotage.WriteIgnoresFailedPut) {
		err = nil
	}
	if err == nil { // another cluster may have claimed the store during a slow PUT; see prefix.FenceTime
		if _, err = w.o.Owner.Generation(ctx); err != nil {
			err = ownerError{err}
		}
	}
	if err == nil && !o.isProbe() && !o.cached.Swap(true) {
		o.body.users.Add(1)
		w.o.Cache(o.id, o.body.bytes, o.body.buffer.release)
	}
	w.record(func() { w.endJob(o, err) })
}

// assemble moves the batches into the body, and makes their pointers.
func (o *object) assemble(img *image.Image) {
	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	o.body.buffer = newBuffer(o.size)
	position := 0
	write := func(b []byte) {
		position += copy(o.body.bytes[position:], b)
		o.body.crc = crc32.Update(o.body.crc, castagnoli, b) // while b is in the processor's cache
	}
	if o.isProbe() {
		write([]byte(probeContent))
	}
	for _, e := range byLeader(o.entries, img) {
		batch.AppendPointer(e.pointer[:0], e.Header, o.id, int32(o.size), int32(position))
		write(*e.records)
		pool.Free(e.records)
		e.records = nil
	}
}

type ledEntry struct {
	*entry
	leader protocol.BrokerID
}

// byLeader orders batches so that one ranged GET reads all of a partition, or all of a leader.
func byLeader(entries []*entry, img *image.Image) []ledEntry {
	sorted := make([]ledEntry, len(entries))
	for i, e := range entries {
		sorted[i].entry = e
		if p := img.Partition(e.Partition.ID, e.Partition.Partition); p != nil {
			sorted[i].leader = p.Leader
		}
	}
	slices.SortFunc(sorted, func(a, b ledEntry) int {
		return cmp.Or(cmp.Compare(a.leader, b.leader), bytes.Compare(a.Partition.ID[:], b.Partition.ID[:]),
			cmp.Compare(a.Partition.Partition, b.Partition.Partition), cmp.Compare(a.arrival, b.arrival))
	})
	return sorted
}
