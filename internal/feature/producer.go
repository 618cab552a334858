package feature

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/protocol"
	"ottla/protocol/client"
)

const (
	// produceVersion is the newest version of Produce that names topics.
	produceVersion = 12
	produceTimeout = 25 * time.Second
)

// Producer writes batches with the broker's own rights, whichever broker leads their partition.
type Producer struct {
	host *Host
	pool *client.Pool
	acks int16
}

// OpenProducer takes the acks for other leaders. In a partition that this broker leads, a write waits for its commit.
func (h *Host) OpenProducer(purpose string, acks int16) Producer {
	return Producer{h, h.OpenPool(purpose), acks}
}

// Produce makes one attempt.
func (p Producer) Produce(ctx context.Context, to protocol.TopicPartition, batch []byte) error {
	t := p.host.LiveImage().Topic(to.Topic)
	if t == nil || int(to.Partition) >= len(t.Partitions) {
		return kerr.UnknownTopicOrPartition
	}
	switch leader := t.Partitions[to.Partition].Leader; leader {
	case protocol.NoBroker:
		return kerr.LeaderNotAvailable
	case p.host.ID:
		return p.host.Ingest.Write(ctx, protocol.TopicIDPartition{ID: t.ID, Partition: to.Partition}, batch)
	default:
		return async.AwaitError(ctx, func(done func(error)) { p.send(leader, to, batch, done) })
	}
}

func (p Producer) send(leader protocol.BrokerID, to protocol.TopicPartition, batch []byte, done func(error)) {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks = produceVersion, p.acks
	req.TimeoutMillis = int32(produceTimeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic: to.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: to.Partition, Records: batch}},
	}}
	p.pool.Send(leader, req, produceTimeout+time.Second, func(resp kmsg.Response, err error) {
		if err != nil {
			done(err)
			return
		}
		topics := resp.(*kmsg.ProduceResponse).Topics
		if len(topics) != 1 || len(topics[0].Partitions) != 1 {
			done(errors.New("the Produce response does not name the partition"))
			return
		}
		done(ResponseError(topics[0].Partitions[0].ErrorCode, topics[0].Partitions[0].ErrorMessage))
	})
}
