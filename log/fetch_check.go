package log

// This file keeps corrupt batches from consumers. librdkafka checks no CRC by default, and would return changed records.

import (
	"slices"

	"ottla/log/segment"
	"ottla/protocol"
)

// checkForConsumer is KeepIntact for a read without ReadOptions.Checked. It trusts a range that is still in this
// process's memory, and leaves one that is being prefetched to the caller's next read.
func (q *logReader) checkForConsumer(out *ReadResult) error {
	r := &out.Range
	switch {
	case q.checked, out.Prefetched != nil:
		return nil
	case r.Source == nil && q.skipped == protocol.NoOffset: // a corrupt header may have hidden the records
		return q.proveStart(r)
	case r.Source == nil, r.Source.Buffered(r.Position):
		return nil
	}
	if err := q.startChecking(out); err != nil {
		r.Source.Release()
		*r = Range{}
		return err
	}
	out.start.trustsEpochs = true
	return out.KeepIntact()
}

// startChecking proves where the range of a consumer's read begins, so that Batches can walk it.
func (q *logReader) startChecking(out *ReadResult) error {
	if q.checked {
		return nil
	}
	s, position := q.segment, out.Range.Position
	start := checkedStart{log: q.log, segment: s}
	switch known, isKnown := q.log.recent.find(s, q.from); {
	case q.skipped != protocol.NoOffset: // the range starts after empty batches, and not at q.from
		start.at = segment.Boundary{Offset: s.Base(), Position: position}
		start.limits = segment.Limits{End: out.Range.Next}
	case isKnown && known == position && q.log.gapFree(): // the walk itself proves that the first batch has q.from
		start.at = segment.Boundary{Offset: q.from, Position: position}
		start.limits = segment.Limits{End: out.Range.Next, Contiguous: true}
	default:
		if err := q.proveStart(&out.Range); err != nil {
			return err
		}
		start = q.start
	}
	out.start = start
	return nil
}

// proveStart is checkStart with an error for a client.
func (q *logReader) proveStart(r *Range) error {
	err := q.checkStart(r)
	if err != nil && segment.Unreadable(err) {
		q.log.corruption.unreadable(err)
	}
	return orStorageError(err)
}

// KeepIntact shortens the range of a read with ReadOptions.Checked, so that it ends before the first corrupt batch.
// If that is the first batch, it releases the range and fails as Batches.Next does.
func (r *ReadResult) KeepIntact() error {
	var batches Batches
	batches.Start(r)
	defer batches.Close()
	for size := 0; ; size += len(batches.Bytes) {
		more, err := batches.Next()
		switch {
		case more:
			continue
		case err == nil:
			return nil
		case size == 0:
			r.Range.Source.Release()
			r.Range = Range{}
			return err
		}
		r.Range.Size, r.Range.Next, r.Partial = size, batches.Header.NextOffset(), true
		end := r.Range.Position + int64(size)
		r.Omitted = slices.DeleteFunc(r.Omitted, func(s segment.Span) bool { return s.From >= end })
		if last := len(r.Omitted) - 1; last >= 0 {
			r.Omitted[last].To = min(r.Omitted[last].To, end)
		}
		return nil
	}
}
