package restore

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/record"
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
		value := kmsg.OffsetCommitValue{Version: 3, Offset: 50}
		r, changed, err := p.fitCommit(commitKey{"group", "tiered", 0}, commit{value: value.AppendTo(nil)})
		if err != nil || !changed || r.Value != nil {
			t.Errorf("got %+v, %t, %v, want a tombstone", r, changed, err)
		}
	})
}
