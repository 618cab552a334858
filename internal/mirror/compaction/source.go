package compaction

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/link"
	"ottla/protocol"
)

// samplePause precedes each fetch. It bounds the load on the source, however many partitions there are.
const samplePause = 50 * time.Millisecond

var errIncomplete = errors.New("the source's response does not match the request")

// sourceTopic is a topic at the source.
type sourceTopic struct {
	name    string
	id      [16]byte
	leaders map[int32]*kgo.Broker
}

// locate finds a topic's leaders, and checks that it is still the topic that was copied.
func locate(ctx context.Context, l *link.Link, t *state.Topic) (*sourceTopic, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &t.Name}}, false
	resp, err := req.RequestWith(ctx, l.Client)
	switch {
	case err != nil:
		return nil, err
	case len(resp.Topics) != 1:
		return nil, errIncomplete
	case resp.ClusterID != nil && *resp.ClusterID != l.Mirror.SourceClusterID:
		return nil, errors.New("another cluster answers at the source's address")
	case resp.Topics[0].ErrorCode != 0:
		return nil, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	case t.SourceID != protocol.TopicID{} && t.SourceID != resp.Topics[0].TopicID:
		return nil, errors.New("the source has created the topic again")
	}
	s := &sourceTopic{name: t.Name, id: resp.Topics[0].TopicID, leaders: map[int32]*kgo.Broker{}}
	for _, p := range resp.Topics[0].Partitions {
		if p.Leader >= 0 {
			s.leaders[p.Partition] = l.Client.Broker(int(p.Leader))
		}
	}
	return s, nil
}

// fetch reads a sample, without a fetch session. It is empty if the source has deleted the offset.
func (s *sourceTopic) fetch(ctx context.Context, partition int32, from protocol.Offset) ([]byte, error) {
	leader := s.leaders[partition]
	if leader == nil {
		return nil, kerr.LeaderNotAvailable
	}
	if !retry.Sleep(ctx, samplePause) {
		return nil, ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, int64(from), sampleBytes
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxWaitMillis = 1, 5000 // for records in the source's tiered storage
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: s.name, TopicID: s.id, Partitions: []kmsg.FetchRequestTopicPartition{wanted}},
	}
	resp, err := req.RequestWith(ctx, leader)
	switch {
	case err != nil:
		return nil, err
	case resp.ErrorCode != 0, len(resp.Topics) == 0: // a throttled response is empty
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	case len(resp.Topics[0].Partitions) != 1:
		return nil, errIncomplete
	}
	got := &resp.Topics[0].Partitions[0]
	if got.ErrorCode == kerr.OffsetOutOfRange.Code {
		return nil, nil
	}
	return got.RecordBatches, kerr.ErrorForCode(got.ErrorCode)
}
