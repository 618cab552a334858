package delivery

// This file reads the contents of reserved records.

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/mem"
	"ottla/internal/base/retry"
	"ottla/internal/meta/lease"
	"ottla/log/batch"
	"ottla/protocol"
)

// readReserved returns the records that it could read, in their order, and unreserves the others. It stops
// at the lowest offset that fails, so it never leaves out an earlier record of a key.
func (p *partition) readReserved(records []lease.Record) ([]lease.Record, error) {
	f := filler{partition: p, left: make([]*lease.Record, len(records))}
	stateID := p.seal(lease.Receipt{Offset: protocol.NoOffset})
	for i := range records {
		records[i].StateID = stateID
		records[i].Partition, f.left[i] = p.id(), &records[i]
		records[i].Seal = p.seal(records[i].Receipt)
	}
	slices.SortFunc(f.left, func(a, b *lease.Record) int { return cmp.Compare(a.Offset, b.Offset) })
	var err error
	for len(f.left) > 0 && err == nil {
		err = f.nextBatch()
	}
	if len(f.left) == 0 && len(f.gone) == 0 {
		return records, nil
	}
	var unread []lease.Record
	for _, r := range f.left {
		unread = append(unread, *r)
	}
	if len(unread) > 0 {
		err = p.leaseReadFailed(unread[0].Offset, err)
	}
	p.update(func(now int64) {
		p.machine.Unreserve(now, f.gone, true)
		p.machine.Unreserve(now, unread, false)
	})
	return slices.DeleteFunc(records, func(r lease.Record) bool {
		return len(unread) > 0 && r.Offset >= unread[0].Offset ||
			slices.ContainsFunc(f.gone, func(gone lease.Record) bool { return gone.Offset == r.Offset })
	}), err
}

// leaseReadFailed is readFailed for leases. They pause after any failure, or their waiters would spin.
func (p *partition) leaseReadFailed(offset protocol.Offset, err error) error {
	if errors.Is(err, kerr.OffsetOutOfRange) && offset < p.log.Offsets().LogStart {
		return nil // the machine learns of it with its next event
	}
	if err = p.readFailed(offset, err); err == nil {
		return nil
	}
	p.update(func(int64) {
		p.leases.readErr = err
		p.reportScanFailure(err)
	})
	p.m.running.start(func() {
		retry.Sleep(p.ctx, failurePause)
		p.update(func(int64) { p.leases.readErr = nil })
	})
	return err
}

// filler copies records out of their batches.
type filler struct {
	partition *partition
	left      []*lease.Record // ascending
	gone      []lease.Record  // removed by compaction
}

// nextBatch deals with at least one record, or fails.
func (f *filler) nextBatch() error {
	p, offset := f.partition, f.left[0].Offset
	holds := func(k batchKey) bool { return k.partition == p && k.base <= offset && offset <= k.last }
	p.reading.Lock() // concurrent callers want the same batch, and only the first should decompress it
	if cached := p.m.batches.find(holds); cached.bytes != nil {
		p.reading.Unlock()
		return f.fill(cached.bytes, cached.key.last)
	}
	defer p.reading.Unlock()
	var r reader
	// The scan has applied the isolation level, and left out control batches.
	if err := r.open(p.log, offset, 0, true, 0); err != nil {
		return err
	}
	defer r.close()
	p.readSucceeded(offset)
	h := &r.Header
	switch more, err := r.next(); {
	case err != nil:
		return err
	case !more || h.LastOffset() < offset:
		return protocol.Errorf(kerr.OffsetNotAvailable, "The log has no batch at offset %d.", offset)
	case p.largeRecords.Load(): // the cache would take too few of them to pay for its passes over the batch
	case int(h.Count) > len(f.left) && (h.Size() >= minThinnedBatch || h.Attributes.Codec() != batch.None):
		return f.fill(p.cacheFrom(&r, offset))
	}
	return f.fill(r.Bytes, h.LastOffset())
}

// cacheFrom caches the reader's batch or, if that is too large, a part that begins at an offset. It returns a
// batch that lacks no record from there up to last.
func (p *partition) cacheFrom(r *reader, from protocol.Offset) (b []byte, last protocol.Offset) {
	key := p.batchKey(&r.Header)
	if b = p.m.batches.decompress(key, r.Bytes); b != nil {
		return b, key.last
	}
	space := maxCachedBatch / 2
	part, err := batch.Thin(nil, r.Bytes, batch.MaxDecompressed, func(record *batch.Record) (this, later bool) {
		if this = record.Offset >= from; this {
			key.base, key.last, space = from, record.Offset, space-encodedBytes(record)
		}
		return this, space > 0
	})
	if err == nil && len(part) > 0 {
		if b = p.m.batches.decompress(key, part); b != nil {
			return b, key.last
		}
	}
	return r.Bytes, r.Header.LastOffset() // fill reports what is wrong with it
}

// encodedBytes estimates the size of a record in its batch.
func encodedBytes(r *batch.Record) int {
	const perRecord, perHeader = 16, 2
	n := perRecord + len(r.Key) + len(r.Value)
	for key, value := range r.Headers.All() {
		n += perHeader + len(key) + len(value)
	}
	return n
}

// fill deals with the records up to last, which are in the batch unless they are gone.
func (f *filler) fill(b []byte, last protocol.Offset) error {
	var refused error
	err := batch.Visit(b, batch.MaxDecompressed, func(r *batch.Record) bool {
		if f.passTo(r.Offset); len(f.left) > 0 && f.left[0].Offset == r.Offset {
			if refused = copyContent(f.left[0], r); refused != nil {
				return false
			}
			f.partition.forgetFailure(r.Offset)
			f.partition.largeRecords.Store(len(r.Value) > maxCachedBatch/8)
			f.left = f.left[1:]
		}
		return len(f.left) > 0 && f.left[0].Offset <= last
	})
	if errors.Is(err, mem.ErrTooLarge) {
		return memoryError(f.left[0].Offset)
	}
	if err != nil {
		return protocol.Errorf(kerr.KafkaStorageError, "Cannot decode the batch with offset %d: %v", last, err)
	}
	if refused == nil {
		f.passTo(last + 1)
	}
	return refused
}

// passTo notes that the log has none of the remaining records below an offset.
func (f *filler) passTo(offset protocol.Offset) {
	for len(f.left) > 0 && f.left[0].Offset < offset {
		f.gone, f.left = append(f.gone, *f.left[0]), f.left[1:]
	}
}

func copyContent(to *lease.Record, from *batch.Record) error {
	const (
		freeBytes = 16 << 10 // count as part of the receiver's connection
		perHeader = 40       // a kmsg.Header
	)
	if n := encodedBytes(from) + perHeader*from.Headers.Len(); n > freeBytes && !mem.Spend(int64(n)) {
		return memoryError(from.Offset)
	}
	to.TimestampMs, to.Key, to.Value = from.Timestamp, bytes.Clone(from.Key), bytes.Clone(from.Value)
	to.Headers = slices.Grow(to.Headers, from.Headers.Len())
	for key, value := range from.Headers.All() {
		to.Headers = append(to.Headers, kmsg.Header{Key: string(key), Value: bytes.Clone(value)})
	}
	return nil
}

func contentBytes(records []lease.Record) (n int) {
	for _, r := range records {
		n += len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			n += len(h.Key) + len(h.Value)
		}
	}
	return n
}
