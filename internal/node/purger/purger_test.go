package purger

import (
	"slices"
	"testing"

	"ottla/controller/image"
	"ottla/protocol"
)

func TestTheOldestTopicsOfABrokerGiveWayToItsMemoryLimit(t *testing.T) {
	var all []*image.Topic
	for n, broker := range []protocol.BrokerID{1, 2, 1, 1} {
		partitions := slices.Repeat([]image.Partition{{Replicas: []protocol.BrokerID{broker}}}, 10)
		all = append(all, &image.Topic{ID: protocol.TopicID{byte(n)}, Partitions: partitions})
	}
	for replicas, want := range map[int64][]protocol.TopicID{0: nil, 1: {{0}, {2}}, 20: {{0}}, 30: nil} {
		if got := beyondMemory(all, 1, replicas*memoryPerReplica); !slices.Equal(got, want) {
			t.Errorf("memory for %d replicas: purges %v, want %v", replicas, got, want)
		}
	}
}
