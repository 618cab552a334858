package groupadmin

// This file asks when records arrived. Retention goes by that, and not by their timestamps.

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/protocol"
)

// ArrivedBy returns, for each partition of ends, an offset below which all records had arrived by a
// Unix time. Kafka and earlier releases go by timestamps.
func ArrivedBy(
	ctx context.Context, cl *kgo.Client, ms int64, ends kadm.ListedOffsets,
) (map[protocol.TopicPartition]int64, error) {
	req, offsets := kmsg.NewPtrListOffsetsRequest(), map[protocol.TopicPartition]int64{}
	for topic, partitions := range ends {
		t := kmsg.ListOffsetsRequestTopic{Topic: topic}
		for index, end := range partitions {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = index, max(ms, 0)
			p.UnknownTags.Set(protocol.ByArrivalTag, nil)
			t.Partitions = append(t.Partitions, p)
			offsets[protocol.TopicPartition{Topic: topic, Partition: index}] = end.Offset
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			if p.Offset >= 0 { // a search by timestamps has none if no timestamp is that late
				offsets[protocol.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
			}
		}
	}
	return offsets, err
}

// HasRecordsArrivedBy reports whether a topic has a record that had arrived by a Unix time.
func HasRecordsArrivedBy(ctx context.Context, cl *kgo.Client, topic string, ms int64) (found bool, _ error) {
	adm := kadm.NewClient(cl)
	starts, startErr := adm.ListStartOffsets(ctx, topic)
	ends, endErr := adm.ListEndOffsets(ctx, topic)
	err := cmp.Or(startErr, endErr, starts.Error(), ends.Error())
	if err == nil {
		var offsets map[protocol.TopicPartition]int64
		offsets, err = ArrivedBy(ctx, cl, ms, ends)
		for tp, offset := range offsets {
			found = found || offset > starts[topic][tp.Partition].Offset
		}
	}
	return found, admin.ToDescribe.Topic(topic).Cannot("list the offsets of topic", err, "")
}
