package storage

import (
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/feature"
	"ottla/internal/storage/tier"
	"ottla/protocol"
	"ottla/protocol/config"
)

type unchangingImage struct{ img *image.Image }

func (u unchangingImage) Image() *image.Image { return u.img }

func TestARestoredNodeIsReadyOnceItsPartitionsAreServed(t *testing.T) {
	orders := protocol.TopicIDPartition{ID: protocol.TopicID{1}}
	restored := func(catalogLeader int32) feature.Images {
		records := []*record.Record{image.RestoredMark(), image.CatalogMark()}
		for id, name := range map[protocol.TopicID]string{orders.ID: "orders", {2}: protocol.CatalogTopic} {
			leader := int32(1)
			if name == protocol.CatalogTopic {
				leader = catalogLeader
			}
			records = append(records, record.Of(&record.Topic{Name: name, Id: id[:]}), record.Of(&record.Partition{
				TopicId: id[:], Replicas: []int32{leader}, Directories: make([]byte, 16), Isr: []int32{leader},
				Leader: leader,
			}))
		}
		img, _ := image.Empty().Apply(1, 1, append(records, record.Of(&record.Config{
			ResourceType: int32(config.Topic), ResourceName: "orders", Name: "remote.storage.enable", Value: new("true"),
		})))
		return unchangingImage{img}
	}
	held := true
	status := func() []tier.PartitionStatus { return []tier.PartitionStatus{{Partition: orders, Held: held}} }
	if why := (&restoredPartitions{broker: 1, images: restored(2), status: status}).obstacle(); why != "" {
		t.Errorf("readiness waits for another node: %s", why)
	}
	r := &restoredPartitions{broker: 1, images: restored(1), status: status}
	for n, step := range []struct{ held, ready bool }{{true, false}, {false, true}, {true, true}} {
		held = step.held
		if why := r.obstacle(); (why == "") != step.ready {
			t.Errorf("step %d: %q", n, why)
		}
	}
}
