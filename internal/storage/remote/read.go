package remote

import (
	"bytes"
	"fmt"
	"math"
	"sort"

	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// maxOmitted bounds the spans omitted from one range, as in the log.
const maxOmitted = 256

// Read is log.Log.Fetch on the objects of a partition. ranges are ascending and contiguous. It sets
// out.Range, Aborted, Omitted, Available and Partial. The range lies in one block, and its bytes have
// passed a CRC check. The caller releases out.Range.Source if it is not nil.
//
// Compaction may have left nothing from o.From up to the limit or the end of the ranges, whichever is
// lower. Then Source is nil and out.Range.Next is that offset, from which the caller goes on in the local
// log. In any other empty result out.Range.Next is 0.
//
// Errors: *log.PendingError, and KAFKA_STORAGE_ERROR with the cause and the object's key. An offset
// outside the ranges is such an error too.
func (c *Cache) Read(
	p protocol.TopicIDPartition, ranges []object.Range, o log.ReadOptions, limit protocol.Offset, out *log.ReadResult,
) (err error) {
	*out = log.ReadResult{Offsets: out.Offsets, Diverging: out.Diverging}
	if o.From >= limit || o.MaxBytes <= 0 && !o.AtLeastOne {
		return nil
	}
	if len(ranges) == 0 || o.From >= ranges[len(ranges)-1].Next {
		return storageError(fmt.Errorf("no object in tiered storage has offset %d", o.From))
	}
	key := searchKey{partition: p, kind: searchBatch, from: o.From, limit: limit}
	if o.OmitEmpty = o.OmitEmpty && !o.Checked; o.OmitEmpty {
		key.kind = searchRecord
	}
	s := c.newSearch(key, ranges)
	defer func() { s.end(err) }()
	for {
		e, at, err := s.nextBlock(math.MinInt64)
		if err != nil {
			return err
		}
		if e == nil {
			s.readNothing(o, limit, out)
			return nil
		}
		if start, ok := s.firstBatch(e, o.OmitEmpty); ok {
			s.readBlock(e, at, start, o, limit, out)
			if o.Checked {
				i := sort.Search(len(ranges)-1, func(i int) bool { return ranges[i].Next >= out.Range.Next })
				r := &ranges[i]
				lateMs := max(r.LateMs, log.LateBy(r.ArrivedMs, r.MaxTimestamp)) // a log's estimate may lack it
				out.Arrival = log.Arrival{FirstMs: r.NewestMs(), LastMs: r.NewestMs(), LateMs: lateMs}
			}
			return nil
		}
		s.leave(e, at)
	}
}

// firstBatch returns the position in e at which the range begins.
func (s *search) firstBatch(e *entry, omitEmpty bool) (position int, ok bool) {
	var skipped []byte
	for at, h := range e.batches(e.find(s.next)) {
		if h.NextOffset() > s.limit {
			break
		}
		if h.Count > 0 || !omitEmpty {
			return at, true
		}
		skipped = e.data[at : at+h.Size()]
	}
	if skipped != nil {
		s.skipped = bytes.Clone(skipped)
	}
	return 0, false
}

// readNothing answers a read that has found no record. If no local record can follow below the limit
// either, the last empty batch is sent, because it moves the consumer's position.
func (s *search) readNothing(o log.ReadOptions, limit protocol.Offset, out *log.ReadResult) {
	var h batch.Header
	if s.limit < limit || s.skipped == nil || batch.ParseHeader(s.skipped, &h) != nil {
		out.Range.Next = s.limit
		return
	}
	if out.Available = int64(h.Size()); h.Size() <= o.MaxBytes || o.AtLeastOne {
		out.Range = log.Range{Source: segment.NewMemoryHandle(s.skipped, nil), Size: h.Size(), Next: h.NextOffset()}
	}
}

// readBlock fills out with the batches of e from position start on. The result takes over the pin.
func (s *search) readBlock(
	e *entry, at place, start int, o log.ReadOptions, limit protocol.Offset, out *log.ReadResult,
) {
	c, blockNext := s.cache, e.footer.Blocks[at.block].Next
	end := len(e.data)
	if limit < blockNext {
		end = e.find(limit)
	}
	out.Available, out.Partial = int64(end-start), blockNext < limit
	size, next := e.cut(start, end, o)
	if size == 0 {
		c.finish(e, true)
		c.unpin(e)
		return
	}
	out.Range = log.Range{Position: int64(start), Size: size, Next: next}
	if o.OmitEmpty && e.hasOmitted {
		e.omitEmpty(limit, out)
	}
	if o.Isolation > 0 {
		out.Aborted = abortedBetween(e.footer, o.From, out.Range.Next)
	}
	out.Range.Source = segment.NewMemoryHandle(e.data, func() { c.unpin(e) })
	stop := start + out.Range.Size
	c.finish(e, stop < end)
	c.readAhead(e, s.ranges, at, s.limit, start, stop)
}

// cut returns the size of the batches from position start up to end that o allows, and the offset after
// the last of them.
func (c *content) cut(start, end int, o log.ReadOptions) (size int, next protocol.Offset) {
	bound := start + min(end-start, max(o.MaxBytes, 0))
	// The batch at this entry of the index ends within the bound, since the following entry does.
	i := sort.Search(len(c.index), func(i int) bool { return c.index[i].position > bound }) - 2
	for at, h := range c.batches(max(start, c.index[max(i, 0)].position)) {
		if at+h.Size() > bound && (at > start || !o.AtLeastOne) {
			break
		}
		size, next = at+h.Size()-start, h.NextOffset()
	}
	return size, next
}

// omitEmpty lists the omitted batches of out.Range in out.Omitted, and shortens the range if there are too
// many.
func (c *content) omitEmpty(limit protocol.Offset, out *log.ReadResult) {
	r := &out.Range
	for at, h := range c.batches(int(r.Position)) {
		span := segment.Span{From: int64(at), To: int64(at + h.Size())}
		switch n := len(out.Omitted); {
		case span.From >= r.Position+int64(r.Size):
			return
		case !h.IsOmitted(), h.Count == 0 && h.NextOffset() >= limit: // the last batch below the limit is sent
		case n > 0 && out.Omitted[n-1].To == span.From:
			out.Omitted[n-1].To = span.To
		case n < maxOmitted:
			out.Omitted = append(out.Omitted, span)
		default:
			r.Size, r.Next, out.Partial = int(span.From-r.Position), h.BaseOffset, true
			return
		}
	}
}

// abortedBetween returns the aborted transactions that overlap the offsets from from up to to.
func abortedBetween(f *object.Footer, from, to protocol.Offset) (aborted []protocol.AbortedTransaction) {
	for _, a := range f.Aborted {
		if a.First >= to {
			break
		}
		if a.Last >= from {
			aborted = append(aborted, protocol.AbortedTransaction{ProducerID: a.ProducerID, FirstOffset: a.First})
		}
	}
	return aborted
}
