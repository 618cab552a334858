package log

// This file keeps corrupt batches from consumers. librdkafka checks no CRC by default, and would return changed records.

import (
	"errors"
	"slices"
	"syscall"

	"ottla/log/segment"
	"ottla/protocol"
)

// checkForConsumer is KeepIntact for a read without ReadOptions.Checked. It trusts a range that is still in this
// process's memory, and leaves one that is being prefetched to the caller's next read.
func (q *logReader) checkForConsumer(out *ReadResult) error {
	const contiguous = false // a consumer must not depend on the table that says whether the log was ever compacted
	r := &out.Range
	switch {
	case q.checked, out.Prefetched != nil:
		return nil
	case r.Source == nil && q.skipped == protocol.NoOffset: // a corrupt header may have hidden the records
		return q.proveStart(r, contiguous)
	case r.Source == nil:
		return nil
	case r.Source.Buffered(r.Position):
		return q.omitRedriven(out)
	case q.isIntact(r):
		return nil
	}
	if err := q.startChecking(out, contiguous); err != nil {
		r.Source.Release()
		*r = Range{}
		return err
	}
	if err := out.KeepIntact(); err != nil {
		return err
	}
	return q.omitRedriven(out)
}

// omitRedriven is q.omit for a log that was never compacted. It comes this late because it must not wait for the disk.
func (q *logReader) omitRedriven(out *ReadResult) error {
	if !q.omitEmpty || len(q.omitted) > 0 {
		return nil
	}
	if err := q.omit(q.segment, &out.Range); err != nil {
		out.Range.Source.Release()
		out.Range = Range{}
		return q.log.corruption.readFailed(err)
	}
	out.Omitted, out.Partial = q.omitted, out.Partial || q.partial
	return nil
}

// isIntact is the quick check for a read that begins where an append or another read has ended. It reports only a
// bad sector, because it also fails if q.from lies inside a batch, or at a batch for one queue.
func (q *logReader) isIntact(r *Range) bool {
	if known, ok := q.log.recent.find(q.segment, q.from); !ok || known != r.Position {
		return false
	}
	c := takeCheckedCursor()
	defer freeCheckedCursor(c)
	start := segment.Boundary{Offset: q.from, Position: r.Position}
	c.Start(q.segment, r.Source, start, r.Position+int64(r.Size), q.limits(false))
	for {
		if more, err := c.Next(); !more {
			if errors.Is(err, syscall.EIO) { // the full check's read may succeed, and hide a failing disk
				q.log.corruption.unreadable(err)
			}
			return err == nil
		} else if c.Header.ProducerID.IsForOneQueue() {
			return false
		}
	}
}

// startChecking proves where the range of a consumer's read begins, so that Batches can walk it. No CRC covers an
// offset, and a corrupt one may have made the lookup pass over records.
func (q *logReader) startChecking(out *ReadResult, contiguous bool) (err error) {
	switch {
	case q.checked:
	case q.skipped == protocol.NoOffset:
		err = q.proveStart(&out.Range, contiguous)
		out.start = q.start
	default: // the range starts after empty batches, and not at q.from
		out.start = checkedStart{
			log: q.log, segment: q.segment, limits: q.limits(false),
			at: segment.Boundary{Offset: q.segment.Base(), Position: out.Range.Position},
		}
	}
	return err
}

// proveStart is checkStart with an error for a client.
func (q *logReader) proveStart(r *Range, contiguous bool) error {
	err := q.checkStart(r, contiguous)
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
