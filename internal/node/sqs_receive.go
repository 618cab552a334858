package node

import (
	"context"

	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/httpserver"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs"
	"ottla/internal/queue/sqs/receive"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

func (n *Node) openSQSReceiver() {
	self, local := n.id, n.shares
	peers := n.openRelay("sqs-receive", relay.Options{
		Key: peer.KeyLease, Handle: receive.Handler(local), Undo: receive.Undo,
	})
	receiver := receive.New(receive.Options{
		Logger: n.Logger,
		Leader: func(broker protocol.BrokerID) lease.Leader {
			if broker == self {
				return local
			}
			return receive.Remote(func(ctx context.Context, request []byte) ([]byte, error) {
				return peers.Call(ctx, broker, request)
			})
		},
	})
	receiver.SetMetadata(queueLeaders{n.metadata.Image()})
	n.metadata.Subscribe(func(img *image.Image, d *image.Delta) {
		if !d.OnlyTables() {
			receiver.SetMetadata(queueLeaders{img})
		}
	})
	n.sqs.receiver = receiver
}

// admitSQSPolls gives SQS clients their budget of connections. It must run after admitClients, so that a node that
// stops answers its polls while it can still give records back.
func (n *Node) admitSQSPolls() {
	images := n.metadata
	n.http.server.OpenGateway(httpserver.Gateway{
		Connections: n.budgets.SQSConnections(), Descriptors: n.server,
		Serves: sqs.IsRequest, Open: n.http.sqs.Anonymous,
		HasKeys: func() bool { return images.Image().AccessKeyCount() > 0 },
	})
	n.onClose(func(context.Context) error {
		n.sqs.receiver.Close()
		return nil
	})
}

// queueLeaders implements receive.Metadata.
type queueLeaders struct{ img *image.Image }

func (m queueLeaders) Leaders(group string, topic protocol.TopicID) []protocol.BrokerID {
	t := m.img.TopicByID(topic)
	if t == nil || !config.IsQueue(m.img.Config(config.Group, group)) {
		return nil
	}
	leaders := make([]protocol.BrokerID, len(t.Partitions))
	for i := range leaders {
		leaders[i] = t.Partitions[i].Leader
	}
	return leaders
}
