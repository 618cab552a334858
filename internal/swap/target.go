package swap

// This file appends the batches of a source's partition to the same partition of the restored topic. They keep their
// producer ids and sequences, so the restored partition knows its producers when they come back.
//
// The log is all the progress that is kept. A *bookmark* is a marker whose producer id stands for a source's
// partition, and whose epoch and sequence hold an offset in it. Each record that follows is the next of that source.

import (
	"cmp"
	"context"
	"hash/crc32"
	"math"
	"time"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/replica"
)

// bookmarkBits are set in the producer ids of bookmarks. No cluster hands out such an id.
const bookmarkBits protocol.ProducerID = 3 << 61

func bookmarkID(source protocol.TopicIDPartition) protocol.ProducerID {
	topic := protocol.ProducerID(crc32.ChecksumIEEE(source.ID[:]))
	return bookmarkBits | topic<<28 | protocol.ProducerID(source.Partition)
}

func appendBookmark(dst []byte, at protocol.Offset, id protocol.ProducerID, next protocol.Offset) []byte {
	b := batch.NewBuilder()
	b.BaseOffset, b.Control, b.Transactional = at, true, true
	b.ProducerID, b.ProducerEpoch = id, protocol.ProducerEpoch(next>>31)
	b.BaseSequence = protocol.Sequence(next & math.MaxInt32)
	b.AddMarker(time.Now().UnixMilli(), batch.Marker{Type: batch.MarkerCommit})
	return b.Build(dst)
}

// progress is what a prefix of a restored partition's log has got from the sources.
type progress struct {
	end    protocol.Offset                         // of the prefix
	epoch  protocol.LeaderEpoch                    // of its last batch
	source protocol.ProducerID                     // of its last bookmark
	next   map[protocol.ProducerID]protocol.Offset // by bookmarkID, the first offset that it lacks
	copied int64
	// keyless counts the copied records without a key, if the topic is compacted.
	keyless int64
}

func (p *progress) add(h *batch.Header) {
	p.end, p.epoch = h.NextOffset(), h.LeaderEpoch
	if !h.Attributes.Control() {
		p.copied += int64(h.Count)
	}
	if !h.HasProducer() || h.ProducerID&bookmarkBits != bookmarkBits {
		if !h.Attributes.Control() { // between two attempts, a coordinator may write a marker
			p.next[p.source] += h.NextOffset() - h.BaseOffset
		}
		return
	}
	p.source = h.ProducerID
	p.next[p.source] = protocol.Offset(h.ProducerEpoch)<<31 | protocol.Offset(h.LastSequence())
	if !h.Attributes.Control() { // 1.0 has stored the last copied offset in each batch
		p.next[p.source]++
	}
}

// target is a partition of the restored topic during one call.
type target struct {
	*progress
	*replica.Restoring
	index int32
	start protocol.Offset // where the copies begin
	// lacksMore says that the call has ended before the partition had all batches.
	lacksMore bool
}

// catchUp waits until the log is committed, and brings the progress up to its end.
func (t *target) catchUp(ctx context.Context) error {
	if err := t.AwaitCommit(ctx); err != nil {
		return err
	}
	epoch, end, err := t.Reader.EpochEnd(t.epoch)
	if err != nil {
		return err
	}
	if t.next == nil || epoch != t.epoch || end < t.end { // another leader may have truncated the prefix
		*t.progress = progress{end: t.start, epoch: protocol.NoLeaderEpoch, next: map[protocol.ProducerID]protocol.Offset{}}
	}
	var decodeErr error
	at, compacted := t.Offsets(), t.Compacted()
	err = t.Reader.Scan(ctx, max(t.end, at.LogStart), at.LogEnd, func(h batch.Header, whole []byte, visible bool) bool {
		t.add(&h)
		if visible && compacted {
			decodeErr = batch.Visit(whole, batch.MaxDecompressed, t.countKeyless)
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

// append writes what a source's leader has read, without the retries. With yields it gives way to producers' writes.
func (t *target) append(ctx context.Context, id protocol.ProducerID, read response, yields bool) error {
	var out []byte
	at, next := t.Offsets().LogEnd, t.next[id]
	if t.source != id {
		next = protocol.NoOffset
	}
	skipTo := func(offset protocol.Offset) {
		if offset != next {
			out, at, next = appendBookmark(out, at, id, offset), at+1, offset
		}
	}
	goesOn := map[protocol.ProducerID]bool{} // a producer's retries precede its new batches
	var h batch.Header
	for rest := read.Batches; len(rest) > 0; rest = rest[h.Size():] {
		if err := batch.ParseHeader(rest, &h); err != nil {
			return err
		}
		whole, base := rest[:h.Size()], at
		if h.BaseOffset != next {
			base++
		}
		if h.HasProducer() && h.Count > 0 && !goesOn[h.ProducerID] {
			isRetry, err := t.Reader.IsRetry(ctx, &h, whole, base)
			if err != nil {
				return err
			}
			if isRetry {
				continue
			}
			goesOn[h.ProducerID] = true
		}
		skipTo(h.BaseOffset)
		batch.Place(whole, at, h.LeaderEpoch)
		out, at, next = append(out, whole...), at+h.NextOffset()-h.BaseOffset, h.NextOffset()
	}
	skipTo(max(next, read.Next))
	return t.Append(out, log.Arrival{}, yields)
}
