package console

import (
	"cmp"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/log/batch"
)

// produceRemedies has the errors with which a leader refuses a record without writing it.
var produceRemedies = map[*kerr.Error]string{
	kerr.PolicyViolation:       "", // the leader's message has the remedy
	kerr.InvalidRecord:         "Correct the key or the value, or choose another encoding.",
	kerr.InvalidTimestamp:      "Check the nodes' clocks, and the topic's message.timestamp configs.",
	kerr.InvalidTopicException: "Choose a topic that is not internal.",
	kerr.MessageTooLarge:       "Shorten the record, or raise the topic's max.message.bytes.",
	kerr.RecordListTooLarge:    "Shorten the record, or raise the topic's segment.bytes.",
}

// produceAttempts counts a client's Produce requests.
type produceAttempts struct{ atomic.Int32 }

var _ kgo.HookBrokerWrite = (*produceAttempts)(nil)

func (a *produceAttempts) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Produce.Int16() {
		a.Add(1)
	}
}

// explainRefused gives a producer's error its cause and remedy. franz-go's producer drops the leader's
// message, so a refused record is sent once more in a plain request. If the leader accepts it this
// time, explainRefused sets the record's offset and returns nil.
func (r *request) explainRefused(t *topicLayout, record *kgo.Record, err error, attempts *produceAttempts) error {
	const operation = "produce to topic"
	write := admin.ToWrite.Topic(t.Name)
	code, _ := errors.AsType[*kerr.Error](err)
	_, refused := produceRemedies[code]
	if refused && attempts.Load() > 1 { // another request could double the record
		shown := describeError(write.Cannot(operation, err, ""))
		shown.Hint = "An earlier attempt may have written the record. Look at the topic before you try again."
		return shown
	}
	p, partitionErr := t.partition(fmt.Sprint(record.Partition))
	if !refused || partitionErr != nil {
		return write.Cannot(operation, err, "")
	}
	answer, err := r.producePlainly(p, record)
	if err != nil {
		return write.Cannot(operation, err, "")
	}
	if answer.ErrorCode == 0 {
		record.Offset = answer.BaseOffset
		return nil
	}
	message := cmp.Or(answer.ErrorMessage, new(""))
	if len(answer.ErrorRecords) > 0 {
		message = cmp.Or(answer.ErrorRecords[0].ErrorMessage, message)
	}
	code = kerr.TypedErrorForCode(answer.ErrorCode)
	err = write.Cannot(operation, code, *message)
	if remedy := produceRemedies[code]; remedy != "" {
		shown := describeError(err)
		shown.Hint = remedy
		return shown
	}
	return err
}

func (r *request) producePlainly(p *partitionLayout, record *kgo.Record) (*kmsg.ProduceResponseTopicPartition, error) {
	var headers []batch.RecordHeader
	for _, h := range record.Headers {
		headers = append(headers, batch.RecordHeader(h))
	}
	b := batch.NewBuilder()
	b.Add(record.Timestamp.UnixMilli(), record.Key, record.Value, headers...)
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, int32(brokerTimeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: p.topic.Name, TopicID: p.topic.ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: p.Partition, Records: b.Build(nil)}},
	}}
	resp, err := req.RequestWith(r.ctx, r.client.Broker(int(p.Leader)))
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the Produce response does not name the partition")
	}
	return &resp.Topics[0].Partitions[0], nil
}
