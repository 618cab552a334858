package kafka

import (
	"fmt"
	"iter"

	"ottla/controller/image"
	"ottla/protocol"
)

// Partition is a partition of one incarnation of a topic.
type Partition struct {
	Topic string
	ID    protocol.TopicID
	Index int32
}

// PartitionOf names a partition that t has.
func PartitionOf(t *image.Topic, index int32) Partition { return Partition{t.Name, t.ID, index} }

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

type topic struct {
	name string
	id   protocol.TopicID
}

func (t topic) partition(index int32) Partition { return Partition{t.name, t.id, index} }

// byTopic groups partitions as Kafka's requests do.
func byTopic(partitions iter.Seq[Partition]) map[topic][]int32 {
	indexes := map[topic][]int32{}
	for p := range partitions {
		t := topic{p.Topic, p.ID}
		indexes[t] = append(indexes[t], p.Index)
	}
	return indexes
}

// missing returns the set of the partitions that are not in found.
func missing[V any](partitions iter.Seq[Partition], found map[Partition]V) map[Partition]bool {
	set := map[Partition]bool{}
	for p := range partitions {
		if _, ok := found[p]; !ok {
			set[p] = true
		}
	}
	return set
}
