package archive

// This file reads the batches of a moment.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"ottla/log/batch"
	"ottla/protocol"
)

// replay is the progress of Moment.Replay.
type replay struct {
	*Moment
	ledger  *ledger
	next    map[protocol.TopicIDPartition]protocol.Offset // of the partitions that are not complete
	visit   func(protocol.TopicIDPartition, []byte) error // nil for Size
	size    int64                                         // that Size has counted
	refused bool                                          // visit has failed
	damage  error                                         // it is a problem only if batches turn out to be missing
}

// Replay passes the batches of some partitions to visit, each from the given offset or its Start up to its End. The
// first batch may begin below that offset. The calls come one at a time, in the order of each partition's offsets,
// with whole batches whose CRCs are right. visit may keep or change them. A gap fails with ErrDamaged.
func (m *Moment) Replay(ctx context.Context, from map[protocol.TopicIDPartition]protocol.Offset,
	visit func(protocol.TopicIDPartition, []byte) error,
) error {
	r := replay{Moment: m, visit: visit}
	return r.complete(ctx, from)
}

func (r *replay) complete(ctx context.Context, from map[protocol.TopicIDPartition]protocol.Offset) error {
	m := r.Moment
	r.ledger, r.next = m.archive.ledger, map[protocol.TopicIDPartition]protocol.Offset{}
	for p, offset := range from {
		position, exists := m.Positions[p]
		if !exists {
			return fmt.Errorf("the moment %s lacks %s", formatTime(m.Time), describe(p))
		}
		r.reach(p, max(offset, position.Start))
	}
	for {
		failure := r.run(ctx)
		if r.refused || !isDamage(failure) || m.archive.isUnpublished {
			return failure
		}
		// The coordinator may have moved the batches to another object meanwhile.
		l, _, err := load(ctx, m.archive.bucket, r.ledger)
		if err != nil {
			return err
		}
		if info, err := l.moment(m.ID); err != nil || info != m.info {
			return fmt.Errorf("%w: %s has expired while it was read: %v", ErrNoMoment, formatTime(m.Time), l.window())
		}
		for p := range r.next {
			if m.ID <= l.purged[p.ID] {
				return fmt.Errorf("%w: %s was purged while it was read", ErrNoMoment, describe(p))
			}
		}
		if l.head == r.ledger.head || (r.ledger != m.archive.ledger && maps.Equal(from, r.next)) {
			return asDamage(failure)
		}
		r.ledger, r.damage = l, nil
		from = maps.Clone(r.next)
	}
}

func (r *replay) reach(p protocol.TopicIDPartition, offset protocol.Offset) {
	r.next[p] = offset
	if offset >= r.Positions[p].End {
		delete(r.next, p)
	}
}

func (r *replay) run(ctx context.Context) error {
	isListed := func(ref *reference) bool { return ref.isListedAt(r.ID) }
	var listed []rangeRead
	for _, p := range slices.SortedFunc(maps.Keys(r.next), comparePartitions) {
		listed = append(listed, r.cover(p, r.Positions[p].End, isListed)...)
	}
	if err := r.readRanges(ctx, listed); err != nil {
		return err
	}
	if err := r.readPacks(ctx); err != nil {
		return err
	}
	var rest []rangeRead
	for p := range r.next {
		rest = append(rest, r.cover(p, r.Positions[p].End, isPristine)...)
	}
	if err := r.readRanges(ctx, rest); err != nil || len(r.next) == 0 {
		return err
	}
	return r.gap(ctx, slices.MinFunc(slices.Collect(maps.Keys(r.next)), comparePartitions))
}

func isPristine(r *reference) bool { return r.pristine }

func (r *replay) gap(ctx context.Context, p protocol.TopicIDPartition) error {
	partition := describe(p) // must do if the image is damaged too
	if metadata, err := r.Metadata(ctx); err == nil && metadata.Image.TopicByID(p.ID) != nil {
		partition = fmt.Sprintf("%s-%d", metadata.Image.TopicByID(p.ID).Name, p.Partition)
	}
	cause := cmp.Or(r.damage, errors.New("no object has it"))
	err := fmt.Errorf("%w: %s lacks offset %d: %w", ErrDamaged, partition, r.next[p], cause)
	return &gapError{err, p, r.Positions[p].Chain, r.next[p]}
}

func (r *replay) readPacks(ctx context.Context) error {
	from := maps.Clone(r.next) // for the concurrent fetches
	var topics int64
	firstChain := r.ID
	for p := range from {
		topics |= topicBit(p.ID)
		firstChain = min(firstChain, r.Positions[p].Chain)
	}
	packs := slices.DeleteFunc(slices.Clone(r.ledger.packs), func(p Pack) bool {
		return p.Step < firstChain || p.Step > r.ID || p.Topics&topics == 0
	})
	isWanted := func(run Run) bool {
		offset, wanted := from[run.Partition]
		return wanted && run.Next > offset && run.Chain == r.Positions[run.Partition].Chain
	}
	fetch := func(ctx context.Context, p Pack) ([]storedRun, error) {
		if r.visit == nil {
			runs, err := p.readIndex(ctx, r.archive.bucket)
			return slices.DeleteFunc(runs, func(run storedRun) bool { return !isWanted(run.Run) }), err
		}
		return p.read(ctx, r.archive.bucket, isWanted)
	}
	size := func(p Pack) int64 { return p.IndexBytes*decodedFactor + p.DataBytes }
	return prefetch(ctx, packs, size, fetch, func(_ Pack, runs []storedRun, err error) error {
		if isDamage(err) {
			r.damage = err
		} else if err != nil {
			return err
		}
		for _, run := range runs {
			if err := r.takeRun(ctx, run); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r *replay) takeRun(ctx context.Context, run storedRun) error {
	p := run.Partition
	behind := func() bool {
		next, wanted := r.next[p]
		return wanted && next < run.From
	}
	if behind() { // range objects have taken the place of the earlier runs
		if err := r.readRanges(ctx, r.cover(p, run.From, isPristine)); err != nil {
			return err
		}
	}
	if behind() {
		return r.gap(ctx, p)
	}
	if r.visit == nil {
		r.count(p, run.size, run.From, run.Next)
		return nil
	}
	return r.deliver(p, run.batches, run.Next)
}

// deliver passes on those batches that continue a partition within the moment. They stand for all offsets below upTo.
func (r *replay) deliver(p protocol.TopicIDPartition, batches []byte, upTo protocol.Offset) error {
	next, wanted := r.next[p]
	if !wanted {
		return nil
	}
	var h batch.Header
	first, end := 0, 0
	for ; end < len(batches); end += h.Size() {
		rest := batches[end:]
		if batch.ParseHeader(rest, &h) != nil || h.Size() > len(rest) || !batch.CheckCRC(rest[:h.Size()]) {
			return fmt.Errorf("%w: %s has a corrupt batch in offsets %d to %d", ErrDamaged, describe(p), next, upTo-1)
		}
		if h.NextOffset() > r.Positions[p].End {
			break
		}
		if h.NextOffset() <= next {
			first = end + h.Size()
		}
	}
	r.reach(p, max(next, upTo))
	if first == end {
		return nil
	}
	err := r.visit(p, batches[first:end:end])
	r.refused = err != nil
	return err
}
