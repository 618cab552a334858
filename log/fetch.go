package log

import (
	"fmt"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// Fetch is Read for a consumer, whose limit is the high watermark or, with o.Isolation 1, the last
// stable offset. It sets out.Range, Aborted, Omitted, Available and Partial. It checks no epoch. The range
// ends before a corrupt batch, and a read that begins at one fails with ErrCorrupt.
//
// With o.OmitEmpty the consumer gets no batch without records, because several clients cannot get
// past one: the range starts at the first batch that holds a record, in whichever segment, and
// out.Omitted lists the empty batches inside it. The exception is an empty batch that is the last
// one below limit. It is sent, as in Kafka, because it moves the consumer's position to the end.
// out.Omitted also lists the batches for one queue, wherever they are: see ReadResult.SkipOmitted.
//
// Pointer batches are replaced by their records, and the range is then in memory. That can fail with a
// *PendingError, and below the tiered end with OFFSET_MOVED_TO_TIERED_STORAGE.
func (l *Log) Fetch(o ReadOptions, limit protocol.Offset, out *ReadResult) error {
	q := logReader{
		log: l, from: o.From, limit: limit, maxBytes: o.MaxBytes, atLeastOne: o.AtLeastOne,
		omitEmpty: o.OmitEmpty && !o.Checked, checked: o.Checked, unserved: o.Unserved, mayPrefetch: o.Prefetch,
	}
	for try := 1; ; try++ {
		err := q.fetch(&o, out)
		if err == nil || try == maxReadAttempts || !gone(err) || q.segment == nil || l.has(q.segment) {
			return err
		}
	}
}

// fetch is one attempt at Fetch. The segment that it finds may be removed before its pointers are resolved.
func (q *logReader) fetch(o *ReadOptions, out *ReadResult) (err error) {
	if o.Isolation > 0 {
		out.Aborted, err = q.runCommitted(&out.Range)
	} else {
		err = q.run(&out.Range)
	}
	out.Omitted, out.Available, out.Partial = q.omitted, q.available, q.partial
	out.start, out.Prefetched = q.start, q.prefetched
	file := out.Range.Source
	if err != nil {
		return err
	}
	if file == nil {
		return q.checkForConsumer(out)
	}
	if o.Checked {
		out.Arrival = q.log.Arrival(o.From, out.Range.Next)
	}
	if !o.Unresolved {
		if err := q.resolve(out); err != nil {
			file.Release()
			*out = ReadResult{Offsets: out.Offsets}
			return err
		}
	}
	if r := &out.Range; o.Background && r.Source == file {
		q.log.dir().disk.load(q.segment, segment.Span{From: r.Position, To: r.Position + int64(r.Size)})
	}
	if o.Prefetch && out.Prefetched == nil && out.Range.Source == file {
		out.Prefetched = q.prefetch(&out.Range)
	}
	if out.Range.Source != file {
		return nil // resolve has checked the pointers, and the Resolver their records
	}
	return q.checkForConsumer(out)
}

// maxOmitted bounds the spans omitted from one range. Each splits the response's sendfile in two.
const maxOmitted = 256

// omit lists the omitted batches of r, a range of s, in q.omitted. It shortens r if there are too many.
func (q *logReader) omit(s *segment.Segment, r *Range) error {
	whole := segment.Span{From: r.Position, To: r.Position + int64(r.Size)}
	return s.EachOmitted(r.Source, whole, func(empty segment.Span, h batch.Header) bool {
		switch n := len(q.omitted); {
		case h.Count == 0 && empty.To == whole.To && r.Next >= q.limit: // the last batch below the limit is sent
		case n > 0 && q.omitted[n-1].To == empty.From:
			q.omitted[n-1].To = empty.To
		case n < maxOmitted:
			q.omitted = append(q.omitted, empty)
		default:
			r.Size, r.Next, q.partial = int(empty.From-r.Position), h.BaseOffset, true
			return false
		}
		return true
	})
}

// SkipOmitted replaces a range of which nothing is to be sent by a batch that takes the consumer from offset from past
// it. After an error the range is released.
func (r *ReadResult) SkipOmitted(from protocol.Offset) error {
	if len(r.Omitted) == 0 || r.Range.Source == nil || r.Size() > 0 {
		return nil
	}
	all := r.Range
	r.Range, r.Omitted = Range{}, nil
	defer all.Source.Release()
	var last batch.Header
	head := make([]byte, batch.HeaderSize)
	for at := all.Position; at < all.Position+int64(all.Size); at += int64(last.Size()) {
		if n, err := all.Source.ReadAt(head, at); n < len(head) {
			return storageError(err)
		}
		if err := batch.ParseHeader(head, &last); err != nil {
			return storageError(fmt.Errorf("invalid batch at position %d: %s", at, err))
		}
	}
	skip := batch.AppendSkip(nil, from, &last)
	r.Range = Range{Source: segment.NewMemoryHandle(skip, nil), Size: len(skip), Next: last.NextOffset()}
	return nil
}

// BytesBetween returns the size of the batches from offset from up to offset to. Both are batch
// boundaries. A pointer counts as the batch that it stands for. Without pointers it reads no file if
// both offsets were recently appended or read.
func (l *Log) BytesBetween(from, to protocol.Offset) (n int64, err error) {
	if err := l.ensureLoaded(); err != nil || from >= to {
		return 0, err
	}
	q, segs := logReader{log: l}, *l.segments.Load()
	for i := max(0, segmentAt(segs, from)); i < len(segs) && segs[i].Base() < to; i++ {
		span := segment.Span{To: segs[i].Size()}
		if i == len(segs)-1 || to < segs[i+1].Base() {
			if span.To, err = q.boundary(segs[i], to); err != nil {
				return 0, err
			}
		}
		if from > segs[i].Base() {
			if span.From, err = q.boundary(segs[i], from); err != nil {
				return 0, err
			}
		}
		size, err := pointers{l}.originalSize(segs[i], span)
		if err != nil {
			return 0, err
		}
		n += size
	}
	return n, nil
}

// boundary is position for a caller that has not pinned the segment.
func (q *logReader) boundary(s *segment.Segment, o protocol.Offset) (int64, error) {
	if at, ok := q.log.recent.find(s, o); ok {
		return at, nil
	}
	h, err := s.Acquire()
	if err != nil {
		return 0, err
	}
	defer h.Release()
	return q.position(s, h, o, s.Size())
}

// SegmentBefore returns the base offset of the segment that holds the records just below offset o.
// It does not load the log, and returns 0 for one that is not loaded or has no such segment.
func (l *Log) SegmentBefore(o protocol.Offset) protocol.Offset {
	segs := *l.segments.Load()
	if i := segmentAt(segs, o-1); i >= 0 {
		return segs[i].Base()
	}
	return 0
}
