package delivery

// This file acquires records for groups with queue features. The machine picks offsets anywhere in
// the log, and their batches are looked up afterwards.

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/queue"
	"ottla/protocol"
	"ottla/protocol/sharefetch"
)

const (
	// maxPickBytes bounds the records of one pick, and so the thinned copies that a response holds.
	maxPickBytes = 4 << 20
	// maxSkipped is how many unwanted batches are walked over before the index is asked instead.
	maxSkipped = 8
)

// pick locks the records that are next in the queue for a member, and puts them into result.
func (p *partition) pick(d *demand, result *sharefetch.Result) error {
	request := d.Request
	request.MaxBytes = min(d.MaxBytes, maxPickBytes)
	var picked []queue.Acquired
	p.mu.Lock()
	if now := time.Now(); p.refresh(now) {
		if p.config.Scans() && !d.session.closed.Load() {
			picked = p.machine.Pick(now.UnixMilli(), request, nil)
			p.leases.goFirst = p.leases.goFirst || len(picked) > 0
		}
		p.settle(now)
	}
	p.mu.Unlock()
	if len(picked) == 0 {
		return nil
	}

	g := gatherer{partition: p, ranges: picked, next: picked[0].First, space: d.MaxBytes, atLeastOne: d.atLeastOne}
	err := g.run()
	// A client acknowledges an acquired offset without bytes as a gap, so only ranges below g.next,
	// whose batches are all in the response, may be sent.
	sent, unsent := splitRanges(picked, g.next)
	if err != nil {
		err = p.readFailed(g.next, err) // first, so that the records are not picked again at once
	}
	if len(unsent) > 0 {
		p.update(func(now int64) { p.machine.Unacquire(now, d.Member, unsent) })
	}
	switch {
	case len(g.chunks) > 0:
		result.Records, result.Acquired = p.forReply(g.chunks), responseRanges(sent)
		return nil // the next fetch meets err
	case len(sent) > 0:
		p.finishCompacted(d.Member, sent)
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return nil // retention has removed them, and update has told the machine
	}
	return err
}

// finishCompacted acknowledges as gaps the picked records that compaction has removed since their scan.
func (p *partition) finishCompacted(member string, ranges []queue.Acquired) {
	gaps := make([]sharefetch.Batch, len(ranges))
	for i, a := range ranges {
		gaps[i] = sharefetch.Batch{First: a.First, Last: a.Last, Types: []int8{sharefetch.Gap}}
	}
	// If this fails, their locks expire and they are picked again.
	p.acknowledge(member, gaps, func(error) {})
}

// splitRanges divides ascending ranges into the offsets below at and the others.
func splitRanges(ranges []queue.Acquired, at protocol.Offset) (below, others []queue.Acquired) {
	i := slices.IndexFunc(ranges, func(a queue.Acquired) bool { return a.Last >= at })
	if i < 0 {
		return ranges, nil
	}
	below, others = slices.Clone(ranges[:i]), slices.Clone(ranges[i:])
	if first := others[0]; first.First < at {
		first.Last, others[0].First = at-1, at
		below = append(below, first)
	}
	return below, others
}

// gatherer collects the batches that hold picked ranges.
type gatherer struct {
	partition *partition
	ranges    []queue.Acquired // those that end at or after next
	// next is the lowest picked offset that chunks do not account for yet.
	next       protocol.Offset
	space      int // bytes
	atLeastOne bool
	chunks     []sharefetch.Chunk
	full       bool
}

func (g *gatherer) run() error {
	for len(g.ranges) > 0 && !g.full {
		from := g.next
		if err := g.readOnce(); err != nil {
			return err
		}
		if g.next == from && !g.full {
			return protocol.Errorf(kerr.OffsetNotAvailable, "The log has no batch at offset %d.", from)
		}
	}
	return nil
}

// readOnce continues at g.next, for as long as the wanted batches are close together.
func (g *gatherer) readOnce() error {
	var r reader
	maxBytes := g.partition.readLimit(math.MaxInt32, maxResolvedPick)
	// The scan has applied the isolation level.
	if err := r.open(g.partition.log, g.next, maxBytes, true, 0); err != nil {
		return err
	}
	defer r.close()
	g.partition.readSucceeded(g.next)
	for skipped := 0; len(g.ranges) > 0 && skipped < maxSkipped; {
		if more, err := r.next(); err != nil || !more {
			return err
		}
		g.advance(r.Header.BaseOffset) // picked offsets before this batch were compacted away
		if len(g.ranges) == 0 || g.next > r.Header.LastOffset() {
			skipped++
			continue
		}
		if g.add(&r); g.full {
			return nil
		}
		g.advance(r.Header.NextOffset())
		skipped = 0
	}
	return nil
}

// advance notes that all picked offsets below to are accounted for.
func (g *gatherer) advance(to protocol.Offset) {
	for len(g.ranges) > 0 && g.ranges[0].Last < to {
		g.ranges = g.ranges[1:]
	}
	if g.next = max(g.next, to); len(g.ranges) > 0 {
		g.next = max(g.next, g.ranges[0].First)
	}
}

// add appends the reader's batch, or a thinned copy of it, unless it does not fit.
func (g *gatherer) add(r *reader) {
	size := r.Header.Size()
	thinned := g.partition.thin(r, g.ranges)
	if thinned != nil {
		size = len(thinned)
	}
	if g.partition.copiesExhausted(g.next) {
		g.space = 0
	}
	switch g.full = size > g.space && !g.atLeastOne; {
	case g.full:
		return
	case thinned != nil:
		g.chunks = append(g.chunks, sharefetch.Chunk{Bytes: thinned, Size: size})
		g.partition.m.copiedBytes.Add(int64(size))
	default:
		g.chunks = r.appendFile(g.chunks, r.Position, size)
	}
	g.space, g.atLeastOne = g.space-size, false
}
