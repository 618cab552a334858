package swap

import (
	"cmp"
	"context"
	"hash/crc32"
	"math"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/meta/topicrestore"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/replica"
)

// copyBits are set in the producer ids of copied batches. No cluster hands out such an id.
const copyBits protocol.ProducerID = 3 << 61

// doubtID is the producer id of an empty batch that precedes a copied one which may be a retry.
const doubtID = copyBits | 1

// copyID returns the producer id of the batches that are copied from a partition of a source. Their epoch and last
// sequence are the high and low bits of the last copied offset, so the restored topic's log holds all progress.
func copyID(source protocol.TopicIDPartition) protocol.ProducerID {
	return copyBits | protocol.ProducerID(crc32.ChecksumIEEE(source.ID[:]))<<28 | protocol.ProducerID(source.Partition)
}

// progress is what a prefix of a restored partition's log has got from the sources.
type progress struct {
	end    protocol.Offset                         // of the prefix
	epoch  protocol.LeaderEpoch                    // of its last batch
	next   map[protocol.ProducerID]protocol.Offset // by copyID, the first offset that it may lack
	copied int64
	// keyless counts the copied records without a key, if the topic is compacted.
	keyless int64
	doubts  topicrestore.Doubts
}

// target is a partition of the restored topic during one call.
type target struct {
	*progress
	index  int32
	leader *replica.MirroredLeader
	reader *replica.TableLeader

	builder *batch.Builder
	last    protocol.Offset // in the source, of the builder's last record
	pending []byte          // batches that are not appended yet
	base    protocol.Offset // of the next batch
}

// catchUp waits until the log is committed, and brings the progress up to its end. start is where the copies begin.
func (t *target) catchUp(ctx context.Context, start protocol.Offset) error {
	if err := t.leader.AwaitCommit(ctx); err != nil {
		return err
	}
	epoch, end, err := t.reader.EpochEnd(t.epoch)
	if err != nil {
		return err
	}
	at := t.leader.Offsets()
	if t.next == nil || epoch != t.epoch || end < t.end { // another leader may have truncated the prefix
		*t.progress = progress{end: start, epoch: protocol.NoLeaderEpoch, next: map[protocol.ProducerID]protocol.Offset{}}
	}
	t.base = at.LogEnd
	var decodeErr error
	err = t.reader.Scan(ctx, max(t.end, at.LogStart), at.LogEnd, func(h batch.Header, whole []byte, _ bool) bool {
		t.end, t.epoch = h.NextOffset(), h.LeaderEpoch
		if h.ProducerID == doubtID {
			t.doubts.Add(topicrestore.Doubts{Batches: 1, At: []topicrestore.Position{{Partition: t.index, Offset: t.end}}})
		} else if h.HasProducer() && h.ProducerID&copyBits == copyBits && !h.Attributes.Control() {
			last := protocol.Offset(h.ProducerEpoch)<<31 | protocol.Offset(h.LastSequence())
			t.next[h.ProducerID] = max(t.next[h.ProducerID], last+1)
			t.copied += int64(h.Count)
			if h.Count > 0 && t.reader.Compacted() {
				decodeErr = batch.Visit(whole, batch.MaxDecompressed, t.countKeyless)
			}
		}
		return decodeErr == nil
	})
	return cmp.Or(err, decodeErr)
}

func (p *progress) countKeyless(r *batch.Record) (more bool) {
	if r.Key == nil {
		p.keyless++
	}
	return true
}

func (t *target) add(r *batch.Record) {
	var headers []batch.RecordHeader
	for key, value := range r.Headers.All() {
		headers = append(headers, batch.RecordHeader{Key: string(key), Value: value})
	}
	t.builder.Add(r.Timestamp, r.Key, r.Value, headers...)
	t.last = r.Offset
}

// endBatch moves the builder's records to pending. Without records it writes an empty batch, which only says that
// the source is copied up to t.last.
func (t *target) endBatch(id protocol.ProducerID, codec batch.Codec) {
	b, offsets := t.builder, protocol.Offset(max(t.builder.Count(), 1))
	b.BaseOffset, b.Codec = t.base, codec
	b.ProducerID, b.ProducerEpoch = id, protocol.ProducerEpoch(t.last>>31)
	b.BaseSequence = protocol.Sequence((t.last - offsets + 1) & math.MaxInt32)
	t.pending, t.base = b.Build(t.pending), t.base+offsets
	b.Reset()
}

func (t *target) addStub(stub batch.Header) {
	stub.BaseOffset = t.base
	t.pending, t.base = batch.AppendStub(t.pending, stub), stub.NextOffset()
}

// addDoubt marks the next batch as one that may be a retry.
func (t *target) addDoubt(timestamp int64) {
	t.addStub(batch.Header{Magic: 2, ProducerID: doubtID, BaseTimestamp: protocol.NoTimestamp, MaxTimestamp: timestamp})
}

// addMarker ends the stubs with the marker of an empty transaction. Tools that read up to the log end offset, such as
// `ottla consume --exit-at-end`, expect a record or a marker there.
func (t *target) addMarker() {
	b := batch.NewBuilder()
	b.BaseOffset, b.ProducerID, b.ProducerEpoch = t.base, copyBits, 0
	b.Control, b.Transactional = true, true
	b.AddMarker(time.Now().UnixMilli(), batch.Marker{Type: batch.MarkerCommit})
	t.pending, t.base = b.Build(t.pending), t.base+1
}

// flush appends the pending batches. It first waits for the earlier ones, so that the followers stay in sync. Unless
// clients are waiting, it gives way to their writes.
func (t *target) flush(ctx context.Context, urgent bool) error {
	if len(t.pending) == 0 {
		return nil
	}
	if err := t.leader.AwaitCommit(ctx); err != nil {
		return err
	}
	if !urgent && !retry.Sleep(ctx, t.leader.Pause()) {
		return ctx.Err()
	}
	batches := t.pending
	t.pending = nil
	return t.leader.Append(batches, log.Arrival{}, !urgent)
}
