package log

// This file resolves the pointers in the result of a read.

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// maxResolvedBytes bounds what one read asks of the Resolver, unless its first batch is larger.
const maxResolvedBytes = 16 << 20

// A read that MaxBytes has ended preloads up to aheadFactor times its size, from at most maxAhead pointers.
const aheadFactor, maxAhead = 4, 256

// resolve turns out, the result of q, into one without pointers. After an error the caller releases its range.
func (q *logReader) resolve(out *ReadResult) error {
	p, s, r := pointers{q.log}, q.segment, &out.Range
	if holds, err := p.in(s); !holds {
		return orStorageError(err)
	}
	if err := q.startChecking(out, q.log.gapFree()); err != nil {
		return err
	}
	end, err := s.PointerEnd()
	if err != nil || r.Position >= end.Position {
		return orStorageError(err)
	}
	if out.Available, err = s.OriginalSize(segment.Span{From: r.Position, To: r.Position + q.available}); err != nil {
		return storageError(err)
	}
	found, err := q.gather(out)
	if err != nil || found.whole && !found.hasPointer {
		return err
	}
	var resolved Range
	if len(found.stored) > 0 {
		p.preload(&found)
		if resolved, err = p.follow(found.stored, max(q.from, found.base)); err != nil {
			return err
		}
	}
	r.Source.Release()
	out.Range, out.Omitted, out.Resolved = resolved, nil, resolved.Source != nil
	out.Partial = out.Partial || resolved.Size < found.size
	out.Aborted = slices.DeleteFunc(out.Aborted, func(a protocol.AbortedTransaction) bool {
		return a.FirstOffset >= resolved.Next
	})
	return nil
}

// gathered is a copy of the first batches of a range.
type gathered struct {
	stored     []byte
	ahead      []byte          // the pointers that follow
	base       protocol.Offset // of the first batch
	size       int             // bytes, once resolved
	hasPointer bool
	whole      bool // the range has no further batch
}

// gather copies the intact batches of out that are to be sent, as far as their original sizes fit.
func (q *logReader) gather(out *ReadResult) (g gathered, err error) {
	var b Batches
	b.Start(out)
	defer b.Close()
	for {
		more, err := b.Next()
		original, first := b.Header, g.size == 0
		if more {
			err = orStorageError(batch.OriginalHeader(b.Bytes, &original))
		}
		switch size := g.size + original.Size(); {
		case err != nil && first:
			return g, err
		case err == nil && !more:
			g.whole = true
			return g, nil
		case err != nil, size > maxResolvedBytes && !first: // the next read meets the error
			out.Partial = true
			return g, nil
		case original.Count == 0 && out.omits(b.Position), q.omitEmpty && original.ProducerID.IsForOneQueue():
			continue
		case size > q.maxBytes && !(first && q.atLeastOne):
			g.ahead = pointersAhead(&b, aheadFactor*g.size)
			return g, nil
		case first:
			g.base = original.BaseOffset
		}
		g.stored, g.size = append(g.stored, b.Bytes...), g.size+original.Size()
		g.hasPointer = g.hasPointer || b.Header.Attributes.Pointer()
	}
}

// pointersAhead copies the pointers from the current batch of b on, until they stand for size bytes. It leaves an
// error to the read that gets there.
func pointersAhead(b *Batches, size int) (ahead []byte) {
	for size > 0 && len(ahead) < maxAhead*batch.PointerSize {
		original := b.Header
		if original.Attributes.Pointer() && batch.OriginalHeader(b.Bytes, &original) == nil {
			ahead = append(ahead, b.Bytes...)
		}
		size -= original.Size()
		if more, _ := b.Next(); !more {
			break
		}
	}
	return ahead
}

// preload comes before follow, so that one request serves the batches of an object on both sides of the read's end.
func (p pointers) preload(g *gathered) {
	if len(g.ahead) == 0 || g.base < p.log.start.tierState().End {
		return
	}
	if resolver := p.log.observer.Resolver(); resolver != nil {
		resolver.Preload(slices.Concat(g.stored, g.ahead))
	}
}

func (r *ReadResult) omits(position int64) bool {
	return slices.ContainsFunc(r.Omitted, func(s segment.Span) bool { return s.From <= position && position < s.To })
}

// follow resolves the first batches of stored for a read from an offset. Below the tiered end their shared objects
// may have been deleted, so only the cache is asked.
func (p pointers) follow(stored []byte, from protocol.Offset) (r Range, err error) {
	l := p.log
	tiered := func() bool { return from < l.start.tierState().End }
	if resolver := l.observer.Resolver(); resolver != nil {
		r, err = resolver.Resolve(stored, tiered())
	}
	switch {
	case err == nil && r.Source != nil:
		return r, nil
	case tiered(): // perhaps only since the call
		return Range{}, protocol.Errorf(kerr.OffsetMovedToTieredStorage, "offset %d is in tiered storage", from)
	case err != nil:
		return Range{}, err
	}
	return Range{}, protocol.Errorf(kerr.KafkaStorageError,
		"offset %d of %s is in a shared object, and the object store is not available on this broker", from, l.tp)
}

// SearchStart returns the offset at which lookups by time begin: the local start offset, or the end of the pointers
// whose records are in tiered storage.
//
// Errors: KAFKA_STORAGE_ERROR.
func (l *Log) SearchStart() (protocol.Offset, error) {
	local := l.LocalStartOffset()
	if !(pointers{l}).expected() {
		return local, nil
	}
	end, err := l.PointerEnd()
	return max(local, min(end, l.start.tierState().End)), err
}

// inSegment finds the first record of s at or after offset start whose timestamp is at least ts.
func (t timestampSearch) inSegment(s *segment.Segment, ts int64, start protocol.Offset) (segment.Stamp, bool, error) {
	for {
		found, ok, err := t.inStored(s, ts, start)
		at, unresolved := errors.AsType[*segment.UnresolvedError](err)
		if !unresolved {
			return found, ok, err
		}
		found, ok, err = t.inBatch(at.Pointer, &at.Header, start, func(ms int64) bool { return ms >= ts })
		if ok || err != nil {
			return found, ok, err
		}
		start = at.Header.NextOffset()
	}
}

// inBatch finds the first record at or after offset start whose timestamp fits. b may be a pointer.
func (t timestampSearch) inBatch(
	b []byte, h *batch.Header, start protocol.Offset, fits func(ts int64) bool,
) (segment.Stamp, bool, error) {
	if h.Attributes.Pointer() {
		r, err := pointers(t).follow(b, max(start, h.BaseOffset))
		if err != nil {
			return segment.Stamp{}, false, err
		}
		defer r.Source.Release()
		all, _ := r.Source.Memory()
		b = all[r.Position:]
	}
	wanted := func(r *batch.Record) bool { return r.Offset >= start && fits(r.Timestamp) }
	found, ok, err := batch.Find(b, wanted, batch.MaxDecompressed)
	return segment.Stamp{Timestamp: found.Timestamp, Offset: found.Offset, Epoch: h.LeaderEpoch}, ok, err
}
