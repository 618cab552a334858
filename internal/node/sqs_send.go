package node

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/ingest"
	"ottla/internal/queue/sqs/send"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/replica"
)

func (n *Node) openSQSSender() {
	logs := sendLogs{gate: n.gate, ingest: &n.ingest, replicas: n.replicas}
	var calls *relay.Relay
	sender := send.New(send.Options{
		Broker: n.id, Topic: logs.topic, Leader: logs.leader,
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			return calls.Call(ctx, to, request)
		},
		// A deduplication id takes less memory than a producer id.
		MaxBytes: n.budgets.Memory.Requests / 2, MaxDeduplicationIDs: int64(n.budgets.Memory.Producers),
	})
	calls = n.openRelay("sqs-send", relay.Options{Key: peer.KeySend, Handle: sender.Serve})
	n.sqs.sender = sender
	n.onClose(func(context.Context) error {
		sender.Close()
		return nil
	})
}

// sendLogs gives the SQS API the partitions that this broker leads.
type sendLogs struct {
	gate     *gate
	ingest   *ingest.Local
	replicas *replica.Manager
}

func (l sendLogs) topic(id protocol.TopicID) *image.Topic { return l.ingest.Image().TopicByID(id) }

func (l sendLogs) leader(id protocol.TopicIDPartition) (send.Log, error) {
	switch err := l.gate.checkWrite(); {
	case err == errWritesHeld:
		return nil, protocol.Errorf(kerr.LeaderNotAvailable, "the partition's leader is still starting")
	case err != nil:
		return nil, protocol.Errorf(kerr.PolicyViolation, "%v", err)
	}
	writer, err := l.ingest.Open(id)
	if err != nil {
		return nil, err
	}
	p, err := l.replicas.Leader(id.ID, id.Partition)
	return struct {
		send.Writer
		send.Reader
	}{writer, sendReader{p, l.replicas, id}}, err
}

// sendReader implements send.Reader.
type sendReader struct {
	*replica.Partition
	replicas *replica.Manager
	id       protocol.TopicIDPartition
}

func (r sendReader) Read(from protocol.Offset, buf []byte) ([]byte, error) {
	leadership, err := r.replicas.Leadership(r.id.ID, r.id.Partition, r.Offsets().Since)
	if err != nil {
		return nil, err
	}
	return leadership.Read(from, buf)
}
