package sim

// This file adds partitions to a topic while its first one is in use.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// growsAfter is the time from a topic's creation to the first request for more partitions.
const growsAfter = 2 * time.Second

// initialPartitions is 1 for the first topic, which gets its other partitions from grow. The trials of a sick run
// need all partitions from the start, and a broker does not let a compacted topic grow.
func (d *data) initialPartitions(t *topic) int32 {
	if t == d.topics[0] && d.s.sickness == nil && t.tiered.keys == 0 {
		return 1
	}
	return int32(t.partitions)
}

// grow asks for the partitions that a topic lacks until it has them.
func (d *data) grow(t *topic) {
	s := d.s
	found := s.judge.images[s.judge.end()].TopicByID(t.id)
	if t.deleted || found == nil || len(found.Partitions) == t.partitions {
		return
	}
	if n := s.client.leader(); n != nil {
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.Version = 3
		req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: t.name, Count: int32(t.partitions)}}
		s.say("%s is to have %d partitions", t.name, t.partitions)
		s.forward(n, req, func(kmsg.Response, error) {})
	}
	s.after(200*time.Millisecond, func() { d.grow(t) })
}
