package offsets

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/log/timeline"
	"ottla/protocol"
)

// Bytes of memory apart from strings.
const (
	groupOverhead   = 1280
	commitOverhead  = 192
	pendingOverhead = 640
)

// freeMetadata is the length up to which an offset's metadata may grow without counting as growth.
// Kafka Streams, for example, commits metadata whose length varies.
const freeMetadata = 256

func groupBytes(group string) int64     { return int64(groupOverhead + 2*len(group)) }
func commitBytes(metadata string) int64 { return int64(commitOverhead + len(metadata)) }
func pendingBytes(group string, c Commit) int64 {
	return int64(pendingOverhead + len(group) + len(c.Metadata))
}

func charge(total *timeline.Value[int64], bytes int64) {
	if bytes != 0 {
		total.Set(total.Get() + bytes)
	}
}

// Bytes estimates the memory of all offsets, including those that wait for a transaction.
func (s *Store) Bytes() int64 { return s.bytes.Get() + s.pending.bytes.Get() }

// Growth estimates how many bytes a commit adds. It is 0 for a group that commits as it did before.
// maxMetadata is as for Decide.
func (s *Store) Growth(req *kmsg.OffsetCommitRequest, maxMetadata int) (bytes int64) {
	committed, exists := s.groups.Get(req.Group)
	for n := range req.Topics {
		topic := &req.Topics[n]
		for n := range topic.Partitions {
			p, metadata := &topic.Partitions[n], ""
			if p.Metadata != nil {
				metadata = *p.Metadata
			}
			before, known := Commit{}, false
			if exists {
				before, known = committed.Get(protocol.TopicPartition{Topic: topic.Topic, Partition: p.Partition})
			}
			switch {
			case topic.Topic == "" || longer(metadata, maxMetadata): // Decide rejects it
			case !known:
				bytes += commitBytes(metadata)
			case len(metadata) > max(len(before.Metadata), freeMetadata):
				bytes += int64(len(metadata) - len(before.Metadata))
			}
		}
	}
	if !exists && bytes > 0 {
		bytes += groupBytes(req.Group)
	}
	return bytes
}
