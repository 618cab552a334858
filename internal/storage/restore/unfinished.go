package restore

// This file ends the restores of topics that were running in the old cluster. It applies to either source.

import (
	"context"

	"ottla/internal/meta/topicrestore"
	"ottla/protocol"
)

// cancelSwaps leaves each name with the topic that has it. A swap cannot go on, because its topics lack records.
func (p *plan) cancelSwaps(context.Context) error {
	for _, t := range p.image.SwappingTopics() {
		swap := p.image.Swap(t.ID)
		p.edit(p.image.SwapRecords(t.ID, nil)...)
		back := p.image.Return(t.ID)
		if swap.Merge && p.backup == nil { // the sources may stay in the trash, and the next merge needs their order
			for _, source := range swap.Sources {
				back.Unmerged = append(back.Unmerged, source.ID)
			}
		}
		if swap.Phase == topicrestore.Swapped { // it keeps the name, and no merge may take its new records for copies
			back.Epochs, back.Starts = t.NextLeaderEpochs(), nil
		}
		p.edit(p.image.ReturnRecords(t.ID, back)...)
		switch {
		case swap.Repartition != nil && swap.Phase < topicrestore.Swapped:
			p.warn("topic %s was being repartitioned, and keeps its partitions", swap.Name)
			p.deleteTopic(t.ID)
		case swap.Repartition != nil:
			p.warn("topic %s had just been repartitioned, and its groups may have no offsets in it", swap.Name)
		case swap.Phase < topicrestore.Swapped:
			p.warn("a restore had not yet brought the earlier topic %s back. Repeat its `ottla topic restore` on the "+
				"new cluster", swap.Name)
			if p.backup != nil || p.image.Restoring(t.ID) {
				p.deleteTopic(t.ID)
			}
		case swap.Merge:
			p.warn("a restore had not finished merging a later topic into topic %s, which may lack its last records",
				swap.Name)
		}
	}
	return nil
}

// dropUnfinished removes the topics that `ottla topic restore` was still filling.
func (p *plan) dropUnfinished(context.Context) error {
	for _, t := range p.image.RestoringTopics() {
		origin := p.image.RestoreOrigin(t.ID)
		p.warn("topic %s was still being restored, and is left out. Run "+
			"`ottla topic restore %s --at %s --as %[1]s` again", t.Name, origin.Topic, formatTime(origin.Time))
		p.deleteTopic(t.ID)
	}
	return nil
}

// fitMerges keeps the offsets at which a cancelled merge would go on within the restored logs. The next merge looks for
// its progress only from there.
func (p *plan) fitMerges(context.Context) error {
	for t := range p.image.Topics() {
		back := p.image.Return(t.ID)
		for n, start := range back.Starts {
			back.Starts[n] = min(start, p.partitions[protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)}].End)
		}
		if len(back.Starts) > 0 {
			p.edit(p.image.ReturnRecords(t.ID, back)...)
		}
	}
	return nil
}
