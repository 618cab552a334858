package restore

import (
	"testing"

	"ottla/controller/record"
	"ottla/group/offsets"
	"ottla/internal/meta/trash"
	"ottla/internal/storage/journal"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestAnOffsetWithoutATopicIDDoesNotPassFromTheTrashToANewTopic(t *testing.T) {
	withCluster(t, func(t *testing.T, c *lostCluster) {
		old, next := topicIDs["tiered"], protocol.NewID()
		c.apply(record.Of(&record.TopicRename{
			TopicId: old[:], Name: trash.HiddenName(old), Trashed: &record.Trashed{Name: "tiered"},
		}))
		c.apply(record.Of(&record.Topic{Name: "tiered", Id: next[:]}), record.Of(&record.Partition{
			TopicId: next[:], Replicas: []int32{2}, Directories: make([]byte, 16), Isr: []int32{2}, Leader: 2,
		}))
		p := newPlan(c.options(vfs.NewMem()), 2, nil)
		p.image, p.metadata = c.img, &journal.Metadata{Image: c.img}
		p.deleteTopic(old)
		p.partitions[protocol.TopicIDPartition{ID: next}] = Partition{Topic: "tiered", End: 100}
		stored := offsets.Stored{
			Group: "group", Key: protocol.TopicPartition{Topic: "tiered"}, Commit: offsets.Commit{Offset: 50},
		}
		if to, changed := p.fitCommit(stored); !changed || stored.MoveTo(to).Value != nil {
			t.Errorf("got %d, %t, want a tombstone", to, changed)
		}
	})
}
