package object

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/sabotage"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/protocol"
)

// Writer builds one object in memory. The caller appends batches until Size is large enough, and then
// calls Finish, Put and Close. It copies each byte once, into memory that all writers reuse.
type Writer struct {
	partition  protocol.TopicIDPartition
	base, next protocol.Offset
	data       buffer
	blocks     []Block
	lastEpoch  protocol.LeaderEpoch // of the last batch
	aborts     []protocol.Offset    // of the abort markers, ascending
	dueMs      int64                // see Range.TombstonesDueMs

	producers *producer.State // nil in a writer of NewReplacement
	nowMs     int64

	// The finished object.
	key    string
	footer []byte
}

// NewWriter begins the object that stands for the offsets from base on. producers is the snapshot in the
// footer of the object that ends at base, or empty if there is no such object.
func NewWriter(p protocol.TopicIDPartition, base protocol.Offset, producers []byte) (*Writer, error) {
	w := NewReplacement(p, base)
	w.producers, w.nowMs = new(producer.State), time.Now().UnixMilli()
	if len(producers) > 0 {
		if err := w.producers.Load(producers); err != nil {
			return nil, corrupt("the object that ends at offset %d: %v", base, err)
		}
	}
	return w, nil
}

// NewReplacement begins an object that takes the place of others. It ends with FinishReplacement.
func NewReplacement(p protocol.TopicIDPartition, base protocol.Offset) *Writer {
	return &Writer{partition: p, base: base, next: base, lastEpoch: protocol.NoLeaderEpoch}
}

// Size returns the bytes of the batches so far.
func (w *Writer) Size() int64 { return w.data.size }

// Next returns the offset after the last batch, or the base offset if there is none.
func (w *Writer) Next() protocol.Offset { return w.next }

// Append adds one or more whole batches, whose CRCs the caller has checked. Only the object's first batch
// may begin below Next. After an error the writer can only be closed.
func (w *Writer) Append(batches []byte) error {
	w.footer = nil
	var h batch.Header
	for ; len(batches) > 0; batches = batches[h.Size():] {
		if err := parseNext(batches, w.next, w.data.size == 0, &h); err != nil {
			return err
		}
		b := batches[:h.Size()]
		if err := w.track(&h, b); err != nil {
			return fmt.Errorf("the batch at offset %d: %v", h.BaseOffset, err)
		}
		if n := len(w.blocks); n == 0 || int(w.blocks[n-1].Size)+len(b) > BlockSize {
			w.blocks = append(w.blocks, Block{Position: w.data.size, MaxTimestamp: protocol.NoTimestamp})
		}
		k := &w.blocks[len(w.blocks)-1]
		k.Size, k.CRC, k.Next = k.Size+int32(len(b)), crc32.Update(k.CRC, castagnoli, b), h.NextOffset()
		if h.Count > 0 {
			k.MaxTimestamp = max(k.MaxTimestamp, h.MaxTimestamp)
		}
		w.data.write(b)
		w.next, w.lastEpoch = h.NextOffset(), h.LeaderEpoch
	}
	return nil
}

// track notes what the batch means for producers, transactions and tombstones.
func (w *Writer) track(h *batch.Header, b []byte) error {
	if h.Attributes.DeleteHorizon() && (w.dueMs == 0 || h.BaseTimestamp < w.dueMs) && hasTombstone(h, b) {
		w.dueMs = max(h.BaseTimestamp, 1)
	}
	if !h.Attributes.Control() {
		if w.producers != nil {
			w.producers.Applied(h, w.nowMs)
		}
		return nil
	}
	m, ok, err := batch.ParseMarker(b, batch.MaxDecompressed)
	if err != nil || !ok {
		return err
	}
	if m.Type == batch.MarkerAbort {
		w.aborts = append(w.aborts, h.LastOffset())
	}
	if w.producers != nil {
		w.producers.AppliedMarker(h, m, w.nowMs)
		if w.producers.Crowded() {
			w.producers.Committed(h.NextOffset())
		}
	}
	return nil
}

// hasTombstone tells whether the batch has a tombstone or a marker. A batch keeps its delete horizon
// after it has lost them. Records that cannot be decoded count as none: compaction cannot remove them.
func hasTombstone(h *batch.Header, b []byte) bool {
	if h.Attributes.Control() {
		return h.Count > 0
	}
	found := false
	err := batch.Visit(b, batch.MaxDecompressed, func(r *batch.Record) bool {
		found = r.Value == nil
		return !found
	})
	return err == nil && found
}

// Meta is what the footer of a new object needs besides its batches.
type Meta struct {
	ID ID
	// Next is the offset at which the object ends, if that is beyond its last batch.
	Next protocol.Offset
	// Epochs are the log's leader epochs. Those that begin at or after the object's end are left out.
	Epochs []checkpoint.Epoch
	// Aborted has at least the aborted transactions that overlap the object, in any order.
	Aborted []segment.Aborted
	// ProducerExpirationMs is producer.id.expiration.ms, counted from the upload of a producer's last
	// batch. 0 stands for Kafka's default.
	ProducerExpirationMs int64
	ArrivedMs, LateMs    int64 // see Range
}

const defaultProducerExpirationMs = 24 * 60 * 60 * 1000

// Finish completes an object of NewWriter, and returns its footer, which includes the Range for the
// catalog. It may be called again, to upload the same batches under another ID.
func (w *Writer) Finish(m Meta) (*Footer, error) {
	f := Footer{Aborted: m.Aborted}
	f.ID, f.Next, f.UploadedMs, f.LastEpoch = m.ID, max(m.Next, w.next), w.nowMs, w.lastEpoch
	f.ArrivedMs, f.LateMs = m.ArrivedMs, m.LateMs
	for _, e := range m.Epochs {
		if e.Start < f.Next {
			f.Epochs, f.LastEpoch = append(f.Epochs, e), e.Epoch
		}
	}
	f.Producers = w.snapshot(cmp.Or(m.ProducerExpirationMs, defaultProducerExpirationMs), maxProducerBytes)
	return w.FinishReplacement(f)
}

// maxProducerBytes bounds a footer's producer snapshot, which is some 700,000 producers. No replica could
// start from one of more than 64 MiB.
const maxProducerBytes = 32 << 20

// snapshot expires producers and encodes the rest. If those take more than maxBytes, the ones that have
// been idle longest expire early. One with an open transaction never does.
func (w *Writer) snapshot(expirationMs int64, maxBytes int) (b []byte) {
	for ; ; expirationMs /= 2 {
		expired := w.producers.Expire(w.nowMs, expirationMs)
		if w.producers.Len() == 0 {
			return nil
		}
		if b == nil || expired > 0 {
			b = w.producers.AppendSnapshot(b[:0])
		}
		if len(b) <= maxBytes || expirationMs == 0 {
			return b
		}
	}
}

// FinishReplacement completes the object with the ID, Next, UploadedMs, ArrivedMs, LateMs, LastEpoch,
// Epochs, Aborted and Producers of f. If the object has tombstones with a delete horizon, they are not due before
// f.TombstonesDueMs.
func (w *Writer) FinishReplacement(f Footer) (*Footer, error) {
	f.Partition, f.Base, f.Blocks, f.Aborted = w.partition, w.base, w.blocks, w.overlapping(f.Aborted, f.Next)
	if f.TombstonesDueMs = max(f.TombstonesDueMs, w.dueMs); w.dueMs == 0 {
		f.TombstonesDueMs = 0
	}
	w.key, w.footer = Key(w.partition, f.ID, w.base), nil
	raw := f.encode()
	finished, err := decodeFooter(raw) // nothing is uploaded that cannot be read
	if err != nil {
		return nil, fmt.Errorf("build %s: %v", w.key, err)
	}
	w.footer = raw
	return finished, nil
}

// overlapping returns the transactions that a reader of this object must know, sorted. It leaves out those
// whose markers compaction has removed: a consumer would go on dropping that producer's later records.
func (w *Writer) overlapping(all []segment.Aborted, next protocol.Offset) []segment.Aborted {
	var kept []segment.Aborted
	for _, a := range all {
		_, hasMarker := slices.BinarySearch(w.aborts, a.Last)
		endsLater := a.Last >= next && !sabotage.On(sabotage.ForgetSpanningAborts)
		if a.First < next && (hasMarker || endsLater) {
			kept = append(kept, segment.Aborted{ProducerID: a.ProducerID, First: a.First, Last: a.Last})
		}
	}
	slices.SortFunc(kept, func(a, b segment.Aborted) int {
		return cmp.Or(cmp.Compare(a.Last, b.Last), cmp.Compare(a.First, b.First))
	})
	kept = slices.CompactFunc(kept, func(a, b segment.Aborted) bool { return a.Last == b.Last })
	slices.SortStableFunc(kept, func(a, b segment.Aborted) int { return cmp.Compare(a.First, b.First) })
	return kept
}

// Put uploads the finished object. The store cannot read the writer's memory once Put has returned.
func (w *Writer) Put(ctx context.Context, b bucket.Bucket) error {
	if w.footer == nil {
		return errors.New("cannot upload an object that is not finished")
	}
	content := &body{data: w.data, footer: w.footer}
	defer content.close()
	checked := bucket.Checksummed{ReaderAt: content, CRC32C: objectCRC(w.blocks, w.footer)}
	return WithKey("upload", w.key, b.Put(ctx, w.key, checked, w.data.size+int64(len(w.footer))))
}

// Close gives the memory back. It may be called more than once.
func (w *Writer) Close() {
	w.data.free()
	w.footer = nil
}
