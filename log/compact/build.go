package compact

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/protocol"
)

// Options is what both reads of a cleaning follow.
type Options struct {
	Now             int64 // milliseconds
	DeleteRetention int64 // delete.retention.ms
	MaxDecompressed int   // bytes that a batch may inflate to, whatever its size
	Pace            *Pace // bounds the I/O
	// End is the offset at which the cleaned range ends. If it is 0, each group is a range of its own.
	End protocol.Offset
	// Producers are those whose last sequence, or at least epoch, the log has to remember.
	Producers map[protocol.ProducerID]producer.Last
	// Aborted are the transactions that were aborted and have records in what is read, by first offset. All transactions there have ended.
	Aborted []segment.Aborted
	// HorizonLag is how many milliseconds before Now a delete horizon must lie to count as passed.
	HorizonLag int64
	// IgnoreHorizons keeps tombstones and markers although their delete horizon has passed.
	IgnoreHorizons bool
	// KeptEnd is the end offset of a batch that keeps its tombstones or marker, or 0.
	KeptEnd protocol.Offset
	// Load is called before a span of a segment is read, unless it is nil.
	Load func(*segment.Segment, segment.Span)
}

func (o *Options) horizonPassed(h *batch.Header) bool {
	return !o.IgnoreHorizons && o.hasHorizon(h) && h.BaseTimestamp <= o.Now-o.HorizonLag
}

func (o *Options) hasHorizon(h *batch.Header) bool {
	return h.Attributes.DeleteHorizon() && h.NextOffset() != o.KeptEnd
}

var errCRC = errors.New("CRC is wrong")

// scanner walks over whole batches, checked.
type scanner struct {
	o      Options
	txns   outcomes
	cursor segment.Cursor
	s      *segment.Segment
	buf    []byte
}

// batches calls visit for each batch of s, which ends before offset end, from the one that holds offset from on, until it returns false. b is valid until visit returns.
//
// Base offsets lie outside the CRC. With one that has jumped ahead a new segment would reach over those behind it, and a start that finds its swap file would remove them.
func (c *scanner) batches(ctx context.Context, s *segment.Segment, from, end protocol.Offset, visit func(h *batch.Header, b []byte) (bool, error)) error {
	file, err := s.Acquire()
	if err != nil {
		return err
	}
	defer file.Release()
	near := segment.Boundary{Offset: s.Base()}
	if from > s.Base() {
		if near, err = s.Floor(from); err != nil {
			return err
		}
	}
	c.s = s
	next := near.Offset
	c.load(near.Position, 0)
	c.cursor.Start(file, near.Position, s.Size())
	defer c.cursor.Close()
	for {
		ok, err := c.cursor.Next()
		if err != nil || !ok {
			return err
		}
		h := &c.cursor.Header
		if h.BaseOffset < next || h.NextOffset() > end {
			return c.corrupt(fmt.Errorf("batch has offsets %d to %d, outside the expected range [%d, %d)", h.BaseOffset,
				h.LastOffset(), next, end))
		}
		if next = h.NextOffset(); next <= from {
			continue
		}
		if err := c.read(ctx); err != nil {
			return err
		}
		if more, err := visit(h, c.buf); err != nil || !more {
			return err
		}
	}
}

// read has the batch's bytes in buf. What is copied gets a new CRC, so the old one is checked.
func (c *scanner) read(ctx context.Context) (err error) {
	if err := c.o.Pace.Take(ctx, c.cursor.Header.Size()); err != nil {
		return err
	}
	c.load(c.cursor.Position, c.cursor.Header.Size())
	if c.buf, err = c.cursor.Batch(c.buf); err != nil {
		return err
	}
	if !batch.CheckCRC(c.buf) {
		return c.corrupt(errCRC)
	}
	return nil
}

func (c *scanner) load(position int64, size int) {
	if c.o.Load != nil {
		c.o.Load(c.s, segment.Span{From: position, To: position + int64(size)})
	}
}

func (c *scanner) corrupt(err error) error {
	if errors.Is(err, mem.ErrTooLarge) { // the bytes are sound
		return err
	}
	return &segment.CorruptionError{Name: c.s.Name(), Position: c.cursor.Position, Err: err}
}

// endOf is the offset before which segs[i] ends, where the last of them ends before end.
func endOf(segs []*segment.Segment, i int, end protocol.Offset) protocol.Offset {
	if i+1 < len(segs) {
		return segs[i+1].Base()
	}
	return end
}

// Build puts the keys of the records of neighbouring segments, the last of which ends before end, from offset from on into m, until all are in or m is full, and returns the offset that follows the last record that is covered: all
// before it, from from on, are in m; and whether it was for m that this is not the end. Errors:
// *segment.CorruptionError for bytes that are no sound batch, segment.ErrGone if a segment is dropped meanwhile, those
// of the file and of ctx.
func Build(ctx context.Context, m *OffsetMap, segs []*segment.Segment, from, end protocol.Offset, o Options) (covered protocol.Offset, full bool, err error) {
	c := scanner{o: o, txns: newOutcomes(o.Aborted)}
	covered = from
	for i, s := range segs {
		err := c.batches(ctx, s, from, endOf(segs, i, end), func(h *batch.Header, b []byte) (bool, error) {
			full, err = c.put(m, h, b, from, &covered)
			return !full, err
		})
		if err != nil || full {
			return covered, full, err
		}
	}
	return covered, false, nil
}

// put notes the records of one batch.
func (c *scanner) put(m *OffsetMap, h *batch.Header, b []byte, from protocol.Offset, covered *protocol.Offset) (full bool, err error) {
	counts, err := c.counts(h, b)
	if err != nil {
		return false, c.corrupt(err)
	}
	if counts {
		err = batch.Visit(b, c.o.inflatable(h), func(r *batch.Record) bool {
			if r.Offset < from || r.Key == nil {
				return true
			}
			full = !m.Put(r.Key, r.Offset)
			if !full {
				*covered = r.Offset + 1
			}
			return !full
		})
	}
	if err != nil && !tooLarge(err) {
		return false, c.corrupt(err)
	}
	if !full {
		*covered = h.NextOffset()
	}
	return full, nil
}

// largeBatch is the bytes that the records of any batch may inflate to, and inflation how many times its size those of a larger one may, for it to be compacted: they lie in memory as a whole.
const (
	largeBatch = 64 << 20
	inflation  = 4
)

// inflatable is how many bytes the records of a batch may inflate to. A batch with more stays as it is and its keys do not count.
func (o *Options) inflatable(h *batch.Header) int {
	return min(o.MaxDecompressed, max(largeBatch, inflation*h.Size()))
}

// tooLarge reports whether every cleaning skips a batch. One that only this process cannot hold stops the cleaning
// instead: a later cleaning with more memory would remove the tombstones of the values that were skipped.
func tooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) && !errors.Is(err, mem.ErrTooLarge)
}

// counts tells whether a batch has keys for the map: markers have none, what was aborted stands for nothing, and a
// redriven copy must not replace the newer record that consumers see.
func (c *scanner) counts(h *batch.Header, b []byte) (bool, error) {
	if h.Attributes.Control() {
		_, err := c.txns.over(h, b, c.o.MaxDecompressed)
		return false, err
	}
	return !c.txns.dropped(h) && !h.ProducerID.IsForOneQueue(), nil
}
