package queue

import (
	"context"

	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs"
	"ottla/internal/queue/sqs/receive"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

func (q *Queues) openSQSReceiver() {
	self, local := q.ID, q.Shares
	peers := q.OpenRelay("sqs-receive", relay.Options{
		Key: peer.KeyLease, Handle: receive.Handler(local), Undo: receive.Undo,
	})
	receiver := receive.New(receive.Options{
		Logger: q.Logger,
		Leader: func(broker protocol.BrokerID) lease.Leader {
			if broker == self {
				return local
			}
			return receive.Remote(func(ctx context.Context, request []byte) ([]byte, error) {
				return peers.Call(ctx, broker, request)
			})
		},
	})
	receiver.SetMetadata(queueLeaders{q.Image()})
	q.Metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		if !d.OnlyTables() {
			receiver.SetMetadata(queueLeaders{img.Live()})
		}
	})
	q.Receiver = receiver
}

// admitSQSPolls gives SQS clients their budget of connections. It must run in Feature.Start, so that a node that
// stops answers its polls while it can still give records back.
func (q *Queues) admitSQSPolls() {
	q.HTTP.Server.OpenGateway(httpserver.Gateway{
		Connections: q.Budgets.SQSConnections(), Descriptors: q.Server,
		Serves: sqs.IsRequest, Open: q.Gateway.Anonymous,
		HasKeys: func() bool { return q.Image().AccessKeyCount() > 0 },
	})
	q.OnClose(feature.Closing(q.Receiver.Close))
}

// queueLeaders implements receive.Metadata.
type queueLeaders struct{ img *image.Image }

func (m queueLeaders) Leaders(group string, topic protocol.TopicID) []protocol.BrokerID {
	t := m.img.TopicByID(topic)
	if t == nil || !config.IsQueue(m.img.Config(config.Group, group)) {
		return nil
	}
	return leadersOf(t)
}

func leadersOf(t *image.Topic) []protocol.BrokerID {
	leaders := make([]protocol.BrokerID, len(t.Partitions))
	for i := range leaders {
		leaders[i] = t.Partitions[i].Leader
	}
	return leaders
}
