package decide

// This file gives the tiered topics of a recovery the names that they had in the old cluster's journal.

import (
	"cmp"
	"slices"

	"ottla/controller/image"
	"ottla/controller/record"
)

// deleteReplaced repeats the deletion of each topic whose name the old cluster has since given to a tiered one, and
// the restores of tiered topics from the trash. The rest of the decision sees the result. Metadata from beyond a gap
// is another cluster's, whose deletions do not count.
func (d *decision) deleteReplaced(in *inheritance) {
	if ahead := in.Offset - d.view.SurvivorOffset(); ahead <= 0 || ahead >= image.OffsetGap/2 {
		return
	}
	d.freeNames(in)
	before := d.view
	apply := func() {
		if len(d.records) > 0 {
			d.view, _ = before.Apply(d.At, before.Term(), d.records)
		}
	}
	apply()
	for _, old := range in.Topics {
		t := d.view.TopicByID(old.ID)
		isFree := d.view.Topic(old.Name) == nil && d.view.Colliding(old.Name) == nil
		if t != nil && t.Trashed != nil && isFree {
			d.records = append(d.records, record.Of(&record.TopicRename{TopicId: t.ID[:], Name: old.Name}))
			apply()
		}
	}
}

// freeNames moves a replaced topic to the trash if the old cluster still had it. It erases none that was in use.
func (d *decision) freeNames(in *inheritance) {
	live, displaced := cmp.Or(in.Inventory, &inventory{}).Topics, subjects{}
	for _, old := range in.Topics {
		t := d.view.Topic(old.Name)
		if t == nil || t.ID == old.ID {
			continue
		}
		_, isLive := live[t.ID.String()]
		switch {
		case (isLive || slices.Contains(in.Trash, t.ID)) && d.fitsTrash(t):
			d.records = append(d.records, d.view.TrashHoldRecords(d.now)...)
			d.trashTopic(t)
		case isLive:
			displaced[old.Name] = live[old.ID.String()]
		default:
			d.deleteTopic(t)
		}
	}
	d.noteSurplus(displaced, nil, image.Notice{
		Text:   "a recovery left out tiered topics, because earlier topics have their names",
		Remedy: "Restore a separate cluster from a copy of the store to read them",
	})
}
