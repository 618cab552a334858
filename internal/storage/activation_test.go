package storage

import (
	"testing"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
)

func TestActivationKeepsItsCountWhileTieringIsOff(t *testing.T) {
	id := protocol.TopicID{1}
	img, _ := image.Empty().Apply(0, 0, []*record.Record{
		record.Of(&record.Topic{Name: "t", Id: id[:]}),
	})
	img, _ = img.Apply(1, 0, img.TieringActivationRecords("t", 1))
	if count, at := Activation(img, id); count != 1 || at != 0 {
		t.Errorf("count %d at offset %d", count, at)
	}
}
