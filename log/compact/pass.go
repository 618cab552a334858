package compact

import (
	"context"
	"slices"

	"ottla/log/batch"
	"ottla/log/sabotage"
	"ottla/log/segment"
	"ottla/protocol"
)

// Pass copies the segments of one cleaning, in order from the log's first. What it has seen in one group counts for the next.
type Pass struct {
	Stats Stats

	m       *OffsetMap
	covered protocol.Offset
	scan    scanner
	out     []byte
	// pending says that records whose keys do not count lie behind: a tombstone may stand for one of them.
	pending bool
}

// Stats counts what a pass has done.
type Stats struct {
	BytesRead, BytesWritten int64
	Kept, Dropped           int64 // records
	Keyless                 int64 // of Dropped: a topic that is compacted takes none, but it may have been another kind before
}

// NewPass follows m, which covers the records below covered that no cleaning has seen before.
func NewPass(m *OffsetMap, covered protocol.Offset, o Options) *Pass {
	return &Pass{m: m, covered: covered, scan: scanner{o: o, txns: newOutcomes(o.Aborted)}}
}

// Clean copies what stays of a group of neighbouring segments, the last of which ends before end, into
// d. False means that nothing would change: all batches are in d byte for byte.
//
// As in Kafka, a batch that loses all its records stays as a header only if it is the last batch of an
// active producer, or the last batch below Options.End, which keeps the log's end offset known.
//
// Errors: those of Build; those of d, which d.Err then has too.
func (p *Pass) Clean(ctx context.Context, group []*segment.Segment, end protocol.Offset, d *segment.Draft) (changed bool, err error) {
	final := p.scan.o.End == 0 || end >= p.scan.o.End
	for i, s := range group {
		last := final && !slices.ContainsFunc(group[i+1:], func(s *segment.Segment) bool { return s.Size() > 0 })
		err := p.scan.batches(ctx, s, s.Base(), endOf(group, i, end), func(h *batch.Header, b []byte) (bool, error) {
			keepEmpty := last && p.scan.cursor.Position+int64(len(b)) == s.Size() || p.lastOfProducer(h)
			out, differs, err := p.filter(h, b, keepEmpty)
			if err != nil {
				return false, p.scan.corrupt(err)
			}
			changed = changed || differs
			p.Stats.BytesRead += int64(len(b))
			if len(out) == 0 {
				d.Drop(h)
				return true, nil
			}
			p.Stats.BytesWritten += int64(len(out))
			if err := p.scan.o.Pace.Take(ctx, len(out)); err != nil {
				return false, err
			}
			return true, d.Add(out)
		})
		if err != nil {
			return false, err
		}
	}
	return changed || len(group) > 1, d.Sync()
}

// lastOfProducer tells whether the batch holds the last sequence of a producer that the log knows, or, where none is left, its epoch.
func (p *Pass) lastOfProducer(h *batch.Header) bool {
	if !h.HasProducer() {
		return false
	}
	switch last, ok := p.scan.o.Producers[h.ProducerID]; {
	case !ok:
		return false
	case last.Offset >= 0:
		return last.Offset == h.LastOffset()
	default:
		return h.Attributes.Control() && h.ProducerEpoch == last.Epoch
	}
}

// filter is what stays of one batch.
func (p *Pass) filter(h *batch.Header, b []byte, keepEmpty bool) (out []byte, changed bool, err error) {
	if h.Attributes.Control() {
		return p.marker(h, b, keepEmpty)
	}
	if p.scan.txns.dropped(h) {
		p.Stats.Dropped += int64(h.Count)
		p.out = p.out[:0]
		if keepEmpty {
			p.out = batch.AppendEmpty(p.out, h)
		}
		return p.out, h.Count > 0 || !keepEmpty, nil
	}
	if h.BaseOffset >= p.covered {
		p.keep(h, false)
		return b, false, nil
	}
	var did batch.Filtered
	expired := p.scan.o.horizonPassed(h) && !p.pending
	p.out, did, err = batch.Filter(p.out[:0], b, batch.FilterOptions{
		Horizon: Horizon(p.scan.o.Now, p.scan.o.DeleteRetention), KeepEmpty: keepEmpty,
		MaxDecompressed: p.scan.o.inflatable(h),
	}, func(r *batch.Record) batch.Verdict { return p.judge(r, expired, h.NextOffset() <= p.covered) })
	if tooLarge(err) {
		p.keep(h, true)
		return b, false, nil
	}
	p.Stats.Kept += int64(did.Kept)
	p.Stats.Dropped += int64(did.Dropped)
	return p.out, did.Changed, err
}

// marker is what stays of a control batch. The marker of a transaction without records is removed as a tombstone is: in two steps.
func (p *Pass) marker(h *batch.Header, b []byte, keepEmpty bool) (out []byte, changed bool, err error) {
	over, err := p.scan.txns.over(h, b, p.scan.o.MaxDecompressed)
	if err != nil {
		return nil, false, err
	}
	verdict := batch.Keep
	switch {
	case over && p.scan.o.horizonPassed(h):
		verdict = batch.Drop
	case over:
		verdict = batch.Bury
	}
	var did batch.Filtered
	p.out, did, err = batch.Filter(p.out[:0], b, batch.FilterOptions{
		Horizon: Horizon(p.scan.o.Now, p.scan.o.DeleteRetention), KeepEmpty: keepEmpty,
		MaxDecompressed: p.scan.o.MaxDecompressed,
	}, func(*batch.Record) batch.Verdict { return verdict })
	return p.out, did.Changed, err
}

// keep counts a batch that stays as it is; valued says that it may hold a value of any key.
func (p *Pass) keep(h *batch.Header, valued bool) {
	p.pending = p.pending || valued
	p.Stats.Kept += int64(h.Count)
}

// judge decides about one record. expired says that its batch's delete horizon is over, and whole that the
// key map covers all of the batch.
func (p *Pass) judge(r *batch.Record, expired, whole bool) batch.Verdict {
	switch {
	case r.Offset >= p.covered:
		return batch.Keep
	case r.Key == nil:
		p.Stats.Keyless++
		return batch.Drop
	case p.m.IsSuperseded(r.Key, r.Offset):
		return batch.Drop
	case r.Value != nil:
		return batch.Keep
	case expired, sabotage.On(sabotage.EarlyTombstones):
		return batch.Drop
	case !whole:
		return batch.Keep // a batch has one horizon, which would begin too early for its later tombstones
	}
	return batch.Bury
}
