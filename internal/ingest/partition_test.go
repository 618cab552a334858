package ingest

import (
	"testing"

	"ottla/controller/image"
	"ottla/protocol"
)

func TestUnkeyedRecordsSpreadOverPartitionsWithALeader(t *testing.T) {
	topic := &image.Topic{Partitions: []image.Partition{{Leader: 1}, {Leader: 2}, {Leader: protocol.NoBroker}}}
	var chosen [3]bool
	for range 1000 {
		chosen[AnyPartition(topic)] = true
	}
	if chosen != [3]bool{true, true, false} {
		t.Errorf("chosen partitions: %v", chosen)
	}
}
