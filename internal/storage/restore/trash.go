package restore

import (
	"slices"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// warnIfTrashed takes a topic that has lost an object, and reports whether it is in the trash. That is no objection:
// no command can repair the topic there, and deleting it is a remedy for the loss.
func (p *plan) warnIfTrashed(id protocol.TopicID) bool {
	t := p.image.TopicByID(id)
	if t.Trashed == nil {
		return false
	}
	p.incomplete = true
	warning := "topic " + t.Trashed.Name + " in the trash lacks records, because objects are missing or corrupt"
	if !slices.Contains(p.report.Warnings, warning) {
		p.warn("%s", warning)
	}
	return true
}

// hasRecords reports whether the restore brings back any record of a topic.
func (p *plan) hasRecords(t *image.Topic) bool {
	for n := range int32(len(t.Partitions)) {
		if part := p.partitions[protocol.TopicIDPartition{ID: t.ID, Partition: n}]; part.Start < part.End {
			return true
		}
	}
	return false
}

// trashedOwner returns the topic in the trash that a committed offset belongs to, or nil. As in the group coordinator,
// an offset without a topic id belongs to the newest such topic of its name.
func (p *plan) trashedOwner(name string, id protocol.TopicID) (owner *image.Topic) {
	for _, t := range p.metadata.Image.Trash() {
		if t.ID == id || (id.IsZero() && t.Trashed.Name == name) {
			owner = t
		}
	}
	return owner
}

// purgeRecords purges the topics in the trash that come back empty, so that they are not listed as restorable.
func (p *plan) purgeRecords() (records []*record.Record) {
	for _, t := range p.image.Trash() {
		if !p.hasRecords(t) {
			records = append(records, p.image.DeletionRecords(t)...)
		}
	}
	return records
}
