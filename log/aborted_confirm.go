package log

// A transaction index has no checksum, and may have been changed or removed while the log was not loaded. So the
// first read_committed fetch of each record from before the load compares the indexes with the markers. It reads
// only as far as the transactions that it meets go. Deriving an index would make it wait for a whole segment.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/protocol"
)

// offsetSpan is the offsets [from, to).
type offsetSpan struct{ from, to protocol.Offset }

// maxUnconfirmedSpans bounds what consumers that seek can make a log remember.
const maxUnconfirmedSpans = 64

// unconfirmedOffsets is the offsets for which no fetch has compared the transaction indexes with the markers.
type unconfirmedOffsets struct {
	spans atomic.Pointer[[]offsetSpan] // ascending, and never changed in place
}

func (u *unconfirmedOffsets) reset(all offsetSpan) {
	u.spans.Store(&[]offsetSpan{all})
}

func (u *unconfirmedOffsets) overlaps(s offsetSpan) bool {
	spans := u.spans.Load()
	return spans != nil && slices.ContainsFunc(*spans, func(o offsetSpan) bool {
		return max(o.from, s.from) < min(o.to, s.to)
	})
}

// remove may lose a race with another call. Those offsets are then compared again.
func (u *unconfirmedOffsets) remove(s offsetSpan) {
	var left []offsetSpan
	for _, o := range *u.spans.Load() {
		if o.from < s.from {
			left = append(left, offsetSpan{o.from, min(o.to, s.from)})
		}
		if o.to > s.to {
			left = append(left, offsetSpan{max(o.from, s.to), o.to})
		}
	}
	if len(left) > maxUnconfirmedSpans {
		left = []offsetSpan{{left[0].from, s.from}, {s.to, left[len(left)-1].to}}
	}
	u.spans.Store(&left)
}

// confirm repairs the transaction indexes if they would make a reader of span keep an aborted record or
// drop a committed one. limit is at most the last stable offset. bad is nil unless the error is that of a
// segment's index.
func (x txnIndexes) confirm(
	segs []*segment.Segment, span offsetSpan, limit protocol.Offset,
) (bad *segment.Segment, err error) {
	l := x.log
	if !l.transactions.unconfirmed.overlaps(span) {
		return nil, nil
	}
	scan := markerScan{span: span, limit: limit}
	err = l.headers(segs, span.from, scan.visit)
	if !l.onlyRolledSince(segs) {
		return nil, nil // the caller reads again
	}
	if noDescriptor(err) || errors.Is(err, segment.ErrGone) {
		return nil, err
	}
	if err != nil {
		// The indexes are all that is left of the markers that cannot be read.
		at := max(span.from, scan.reached)
		if _, known := l.corruption.ranges().limit(at, at+1); known == nil {
			l.MarkSuspect(at)
		}
	}
	if err != nil || scan.awaited > 0 {
		scan.span.to = max(span.to, min(scan.reached, limit)) // another scan would get no further
	}
	scanned := max(span.to, scan.reached)
	listed, bad, err := abortedIn(segs, span.from, scanned, nil)
	agrees := scan.agrees(listed)
	if len(listed) > 0 && listed[0].First < span.from {
		// The scan cannot confirm that first offset, and the scans of earlier records may not list the entry.
		listed, bad, err = abortedIn(segs, listed[0].First, scanned, nil)
	}
	if err == nil && !(agrees && searchable(listed)) {
		check := func(s *segment.Segment) error { return x.derive(s, s.Base() < scanned) }
		_, bad, err = abortedIn(segs, span.from, scanned, check)
	}
	if err == nil && l.onlyRolledSince(segs) {
		l.transactions.unconfirmed.remove(scan.span)
	}
	return bad, err
}

// confirmBelowCorruption checks listed, the aborted transactions of span, if span begins before corrupt records
// that lie below the local start. An index that is rebuilt after those records lacks the entries before them, and
// no file says whether that has happened. So the markers must prove listed, without a corrupt batch in between.
func (x txnIndexes) confirmBelowCorruption(segs []*segment.Segment, span offsetSpan, listed []segment.Aborted) error {
	l := x.log
	for _, bad := range l.corruption.ranges() {
		if bad.To <= span.from || bad.To > l.start.local() {
			continue
		}
		scan := markerScan{span: span, limit: span.to}
		err := l.headers(segs, span.from, scan.visit)
		_, metCorruption := errors.AsType[*segment.CorruptionError](err)
		if err != nil && !metCorruption {
			return err
		}
		if metCorruption || scan.awaited > 0 || scan.reached > bad.From || !scan.agrees(listed) {
			return fmt.Errorf("%w: the corrupt records at offset %d hide which transactions before them were aborted",
				ErrCorrupt, bad.From)
		}
		break // the ranges ascend
	}
	return nil
}

// onlyRolledSince reports whether the log still has the newest of segs, and has replaced none of the others.
// Retention may have deleted some.
func (l *Log) onlyRolledSince(segs []*segment.Segment) bool {
	now := *l.segments.Load()
	if len(now) == 0 {
		return false
	}
	kept := segs[max(0, slices.Index(segs, now[0])):]
	return len(kept) > 0 && len(kept) <= len(now) && slices.Equal(kept, now[:len(kept)])
}

// markerScan reads how the transactions that have records in span have ended. If that takes it past span, it
// widens span once, to there. Otherwise each fetch inside a long transaction would read up to its marker.
type markerScan struct {
	span    offsetSpan
	limit   protocol.Offset // the last stable offset, beyond which span does not grow
	widened bool

	open    map[protocol.ProducerID]protocol.Offset // the first batch met of each transaction without a marker yet
	awaited int                                     // how many of those lie in span
	ended   map[protocol.ProducerID][]scannedTransaction
	reached protocol.Offset // after the last batch
	buf     []byte
}

// scannedTransaction is a transaction whose marker a scan has met. first == marker if it met no record.
type scannedTransaction struct {
	first, marker protocol.Offset
	aborted       bool
}

func (s *markerScan) visit(c *segment.Cursor) (more bool, err error) {
	h := &c.Header
	if inTransaction(h) && h.Count > 0 {
		if err := s.add(c); err != nil {
			return false, err
		}
	}
	s.reached = h.NextOffset()
	if s.reached > s.span.to && s.awaited == 0 && !s.widened {
		s.span.to, s.widened = max(s.span.to, min(s.reached, s.limit)), true
		for _, first := range s.open {
			if first < s.span.to {
				s.awaited++
			}
		}
	}
	return s.reached < s.span.to || s.awaited > 0, nil
}

func (s *markerScan) add(c *segment.Cursor) (err error) {
	if s.open == nil {
		s.open, s.ended = map[protocol.ProducerID]protocol.Offset{}, map[protocol.ProducerID][]scannedTransaction{}
	}
	id, offset := c.Header.ProducerID, c.Header.BaseOffset
	first, isOpen := s.open[id]
	if !c.Header.Attributes.Control() {
		if !isOpen {
			s.open[id] = offset
			if offset < s.span.to {
				s.awaited++
			}
		}
		return nil
	}
	if s.buf, err = c.Batch(s.buf); err != nil {
		return err
	}
	if !batch.CheckCRC(s.buf) {
		return c.Corrupt(errReplayCRC)
	}
	m, isMarker, err := batch.ParseMarker(s.buf, batch.MaxDecompressed)
	if err != nil || !isMarker {
		return nil // it has ended no transaction: see apply
	}
	delete(s.open, id)
	if !isOpen {
		first = offset
	} else if first < s.span.to {
		s.awaited--
	}
	s.ended[id] = append(s.ended[id], scannedTransaction{first, offset, m.Type == batch.MarkerAbort})
	return nil
}

// agrees reports whether listed, which is what abortedIn gives for the batches scanned, has every aborted
// transaction of the span, and covers no committed one.
func (s *markerScan) agrees(listed []segment.Aborted) bool {
	covered := map[protocol.Offset]bool{} // by the offset of the marker
	for _, a := range listed {
		ended := s.ended[a.ProducerID]
		i, found := slices.BinarySearchFunc(ended, a.Last, func(t scannedTransaction, o protocol.Offset) int {
			return cmp.Compare(t.marker, o)
		})
		coversPrevious := i > 0 && a.First <= ended[i-1].marker
		lacksMarker := a.Last < s.reached && !(found && ended[i].aborted)
		if coversPrevious || lacksMarker {
			return false
		}
		covered[a.Last] = found && a.First <= ended[i].first
	}
	for _, ended := range s.ended {
		for _, t := range ended {
			if t.aborted && t.first < min(t.marker, s.span.to) && !covered[t.marker] {
				return false
			}
		}
	}
	return true
}

// searchable reports whether no transaction begins below the last stable offset of an earlier entry, where
// abortedIn may stop. It sorts listed.
func searchable(listed []segment.Aborted) bool {
	slices.SortFunc(listed, func(a, b segment.Aborted) int { return cmp.Compare(a.Last, b.Last) })
	var stable protocol.Offset
	for _, a := range listed {
		if a.First < stable {
			return false
		}
		stable = max(stable, a.LastStable)
	}
	return true
}
