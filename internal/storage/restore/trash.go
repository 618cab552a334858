package restore

import (
	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

// hasRecords reports whether the restore brings back any record of a topic.
func (p *plan) hasRecords(t *image.Topic) bool {
	for n := range int32(len(t.Partitions)) {
		if part := p.partitions[protocol.TopicIDPartition{ID: t.ID, Partition: n}]; part.Start < part.End {
			return true
		}
	}
	return false
}

// purgeRecords purges the topics in the trash that come back empty, so that nobody takes them for restorable.
func (p *plan) purgeRecords() (records []*record.Record) {
	for _, t := range p.image.Trash() {
		if !p.hasRecords(t) {
			records = append(records, p.image.DeletionRecords(t)...)
		}
	}
	return records
}
