package admin

// This file reads parts of a topic for a sample.

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/retry"
	"ottla/protocol"
)

// PartitionSpan is the offsets [From, To) of a partition that are yet to be read.
type PartitionSpan struct {
	kadm.PartitionDetail
	topicID  kadm.TopicID
	From, To int64
}

// CommittedSpans returns the partitions that have offsets below their last stable offset.
func CommittedSpans(ctx context.Context, adm *kadm.Client, topic string) (spans []PartitionSpan, _ error) {
	metadata, err := adm.Metadata(ctx, topic)
	t := metadata.Topics[topic]
	if err := cmp.Or(err, t.Err); err != nil {
		return nil, err
	}
	starts, startErr := adm.ListStartOffsets(ctx, topic)
	ends, endErr := adm.ListCommittedOffsets(ctx, topic)
	for _, p := range t.Partitions.Sorted() {
		if from, to := starts[topic][p.Partition].Offset, ends[topic][p.Partition].Offset; from < to {
			spans = append(spans, PartitionSpan{p, t.ID, from, to})
		}
	}
	return spans, cmp.Or(startErr, endErr, starts.Error(), ends.Error())
}

// Fetch reads committed batches from p.From on. It does not wait for new records. A consumer would, where compaction
// has removed the last offsets.
func (p *PartitionSpan) Fetch(ctx context.Context, cl *kgo.Client, maxBytes int32) (Fetched, error) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p.Partition, p.From, maxBytes
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = 1 // read_committed
	// With this tag, records that are being loaded do not look like a gap.
	req.UnknownTags.Set(protocol.FetchCheckedTag, nil)
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: p.Topic, TopicID: p.topicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}},
	}
	for {
		resp, err := req.RequestWith(ctx, cl.Broker(int(p.Leader)))
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return Fetched{}, err
		}
		for _, t := range resp.Topics {
			for _, got := range t.Partitions {
				if got.ErrorCode != kerr.OffsetNotAvailable.Code {
					f := Fetched{Batches: got.RecordBatches, Aborted: got.AbortedTransactions, First: true}
					return f, kerr.ErrorForCode(got.ErrorCode)
				}
			}
		}
		if !retry.Sleep(ctx, 50*time.Millisecond) {
			return Fetched{}, errors.New("your quota is used up, or tiered records are still loading; try again")
		}
	}
}
