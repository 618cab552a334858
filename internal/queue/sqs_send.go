package queue

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/feature"
	"ottla/internal/queue/sqs/send"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/replica"
)

func (q *Queues) openSQSSender() {
	var calls *relay.Relay
	sender := send.New(send.Options{
		Broker: q.ID, Topic: q.topic, Leader: q.sendLog,
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			return calls.Call(ctx, to, request)
		},
		// A deduplication id takes less memory than a producer id.
		MaxBytes: q.Budgets.Memory.Requests / 2, MaxDeduplicationIDs: int64(q.Budgets.Memory.Producers),
	})
	calls = q.OpenRelay("sqs-send", relay.Options{Key: peer.KeySend, Handle: sender.Serve})
	q.Sender = sender
	q.OnClose(feature.Closing(sender.Close))
}

func (q *Queues) topic(id protocol.TopicID) *image.Topic { return q.Image().TopicByID(id) }

// sendLog gives the SQS API a partition that this broker leads.
func (q *Queues) sendLog(id protocol.TopicIDPartition) (send.Log, error) {
	switch err := q.CheckWrite(); {
	case err == feature.ErrWritesHeld:
		return nil, protocol.Errorf(kerr.LeaderNotAvailable, "the partition's leader is still starting")
	case err != nil:
		return nil, protocol.Errorf(kerr.PolicyViolation, "%v", err)
	}
	writer, err := q.Ingest.Open(id)
	if err != nil {
		return nil, err
	}
	p, err := q.Replicas.Leader(id.ID, id.Partition)
	return struct {
		send.Writer
		send.Reader
	}{writer, sendReader{p, q.Replicas, id}}, err
}

// sendReader implements send.Reader.
type sendReader struct {
	*replica.Partition
	replicas *replica.Manager
	id       protocol.TopicIDPartition
}

func (r sendReader) Read(from protocol.Offset, buf []byte) ([]byte, error) {
	leadership, err := r.replicas.LeaderLog(r.id.ID, r.id.Partition, r.Offsets().FirstEpoch)
	if err != nil {
		return nil, err
	}
	return leadership.Read(from, buf)
}
