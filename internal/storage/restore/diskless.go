package restore

// This file finds the tails of diskless partitions: their journaled batches beyond the tiered end.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/journal"
	"ottla/protocol"
)

// parallelTails is how many partitions wait for the store or the disk at once.
const parallelTails = 16

// rebuildTails replays the tails, and writes their logs. It returns those that have a batch.
func (p *plan) rebuildTails(ctx context.Context, entries map[protocol.TopicIDPartition]catalog.Entry) (
	map[protocol.TopicIDPartition]*tail, error,
) {
	var ordered []*tail
	tails, starts := map[protocol.TopicIDPartition]*tail{}, map[protocol.TopicIDPartition]journal.TailStart{}
	for topic := range p.image.Topics() {
		for n := 0; n < len(topic.Partitions) && p.image.HasPointers(topic.Name); n++ {
			id := protocol.TopicIDPartition{ID: topic.ID, Partition: int32(n)}
			if t := p.newTail(topic, id, entries[id]); t != nil {
				tails[id], starts[id] = t, journal.TailStart{Name: t.name.String(), From: t.end}
				ordered = append(ordered, t)
			}
		}
	}
	if len(tails) == 0 {
		return nil, nil
	}
	objects, err := shared.List(ctx, p.o.Bucket)
	if err != nil {
		return nil, err
	}
	err = p.view.ReplayTails(ctx, starts, func(batches journal.TailBatches) error {
		return inParallel(slices.Collect(maps.Keys(batches)), func(id protocol.TopicIDPartition) error {
			if err := tails[id].extend(ctx, batches[id], objects); err != nil {
				return fmt.Errorf("rebuild %s: %w", tails[id].name, err)
			}
			return ctx.Err()
		})
	})
	if err != nil {
		return nil, err
	}
	p.objectToTails(ordered)
	maps.DeleteFunc(tails, func(_ protocol.TopicIDPartition, t *tail) bool { return !t.begun })
	for _, t := range tails {
		p.report.AbortedDiskless += len(t.undecided())
	}
	return tails, inParallel(ordered, (*tail).finish)
}

// newTail returns nil if the journal has nothing that continues the entry.
func (p *plan) newTail(topic *image.Topic, id protocol.TopicIDPartition, e catalog.Entry) *tail {
	if e.Activation < p.image.TieringActivations(topic.Name) { // the first leader's claim empties it
		e = catalog.Entry{LastEpoch: protocol.NoLeaderEpoch}
	}
	last, _ := p.view.Position(id)
	start, end := max(e.Start, last.LogStart), max(e.End, last.LogStart)
	if end >= last.HighWatermark || !last.Continues(e.End, e.LastEpoch) {
		return nil
	}
	return &tail{
		plan: p, id: id, name: protocol.TopicPartition{Topic: topic.Name, Partition: id.Partition},
		entry: e, epochs: last.Epochs, start: start, end: end,
	}
}

// objectToTails has one objection for each object, of which a shared one serves many partitions.
func (p *plan) objectToTails(tails []*tail) {
	ended := map[string][]*tail{}
	for _, t := range tails {
		isDamaged := t.footerErr != nil || t.missing != ""
		if isDamaged && p.warnIfTrashed(t.id.ID) {
			continue
		}
		if t.footerErr != nil {
			p.object(damageFlag, "%s would lack the state of its producers: %v", t.name, t.footerErr)
		}
		if t.missing != "" {
			ended[t.missing], p.incomplete = append(ended[t.missing], t), true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(ended)) {
		first := ended[key][0]
		p.object(damageFlag, "%s is missing or has the wrong size, so %s lacks its offsets from %d on (partitions "+
			"that end early: %d)", key, first.name, first.end, len(ended[key]))
	}
}

// inParallel returns one of the errors.
func inParallel[T any](items []T, do func(T) error) error {
	errs := make([]error, min(parallelTails, len(items)))
	async.Times(len(errs), func(w int) {
		for i := w; i < len(items) && errs[w] == nil; i += len(errs) {
			errs[w] = do(items[i])
		}
	})
	return cmp.Or(errs...)
}
