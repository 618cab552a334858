package restore

import (
	"cmp"
	"context"

	"ottla/group/offsets"
	"ottla/group/runtime"
	"ottla/protocol"
)

// fitCommits moves the committed offsets to where their groups skip no new record.
func (p *plan) fitCommits(context.Context) error {
	for _, id := range inOrder(p.offsets) {
		var records []runtime.Record
		for _, c := range p.offsets[id].Stored() {
			if to, changed := p.fitCommit(c); changed {
				records = append(records, c.MoveTo(to))
			}
		}
		if err := p.append(id, records); err != nil {
			return err
		}
	}
	return nil
}

// fitCommit returns the offset that replaces a commit, if one must. protocol.NoOffset removes the commit.
func (p *plan) fitCommit(c offsets.Stored) (to protocol.Offset, changed bool) {
	if trashed := p.trashedOwner(c.Key.Topic, c.TopicID); trashed != nil {
		if !p.hasRecords(trashed) { // it is purged, and the offset must not pass to the next topic of that name
			return protocol.NoOffset, true
		}
		c.TopicID = trashed.ID
	}
	move := Move{Group: c.Group, Topic: c.Key.Topic, Partition: c.Key.Partition, From: c.Offset, To: protocol.NoOffset}
	t := cmp.Or(p.image.TopicByID(c.TopicID), p.image.Topic(move.Topic)) // the key may predate a rename by the trash
	if t == nil || int(move.Partition) >= len(t.Partitions) {            // it would apply to the partition if that came again
		p.report.Moved = append(p.report.Moved, move)
		return move.To, true
	}
	p.groups[c.Group] = true
	part, exists := p.partitions[protocol.TopicIDPartition{ID: t.ID, Partition: move.Partition}]
	otherTopic := !c.Meant(t.ID) // the coordinator ignores such a commit
	if !exists || otherTopic || move.From < 0 || part.Start < part.End && move.From <= part.End {
		return c.Offset, false
	}
	// The offset is beyond the end, or the partition is empty. Below the start of an empty partition,
	// auto.offset.reset=latest would skip the new records. The log does not know the commit's leader epoch.
	move.To = part.End
	if move.To != move.From {
		p.report.Moved = append(p.report.Moved, move)
	}
	return move.To, true
}
