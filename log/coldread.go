package log

import "ottla/log/segment"

// Background work reads segments like any other reader. But it first has the scheduler bring the bytes into the page
// cache, so that neither its reads nor the kernel's read-ahead fill the disk's queue.

// load reads a span of a segment into the page cache for maintenance, and reports whether any of it was missing.
func (s *scheduler) load(seg *segment.Segment, span segment.Span) (wasCold bool) {
	span.To = min(span.To, seg.Size())
	return !s.prefetcher.useless() && s.prefetcher.read(prefetch{segment: seg, span: span, class: maintenanceWork}) > 0
}

// readOnce is ReadAt for maintenance that will not read the bytes again. It evicts those that it had to load.
func (s *scheduler) readOnce(seg *segment.Segment, b []byte, at int64) (int, error) {
	span := segment.Span{From: at, To: at + int64(len(b))}
	wasCold := s.load(seg, span)
	file, err := seg.Acquire()
	if err != nil {
		return 0, err
	}
	defer file.Release()
	if wasCold {
		defer file.Evict(span)
	}
	return file.ReadAside(b, at)
}

// scanLoader keeps the page cache ahead of maintenance that reads segments batch by batch.
type scanLoader struct {
	disk    *scheduler
	segment *segment.Segment
	loaded  segment.Span
}

// Load is called before the reader reads a span.
func (c *scanLoader) Load(s *segment.Segment, span segment.Span) {
	span.To += leastPiece // a cursor reads a little ahead
	if s == c.segment && span.From >= c.loaded.From && span.To <= c.loaded.To {
		return
	}
	span.To += largestPiece - span.To%largestPiece
	c.segment, c.loaded = s, span
	c.disk.load(s, span)
}
