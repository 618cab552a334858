package queue

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/group"
	"ottla/internal/base/async"
	"ottla/internal/feature"
	"ottla/internal/queue/sqs/api"
	"ottla/internal/queue/sqs/queues"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/client"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

// openSQSQueues must run after the sender and the receiver are open.
func (q *Queues) openSQSQueues() {
	q.brokers = &queueBrokers{q, q.OpenPool("sqs-queues")}
	directory := queues.New(queues.Options{
		Broker: q.ID, Metadata: queueMetadata{q.Host}, Allowed: q.allowed, Dial: q.Dial, DialAsNode: q.DialAsNode,
		Brokers: q.brokers, Sender: q.Sender, Receiver: q.Receiver, Audit: q.Audit, Logger: q.Logger,
	})
	q.Metadata.Subscribe(directory.MetadataChanged)
	q.OnStop(feature.Closing(directory.Close))
	q.Directory = directory
}

func (q *Queues) allowed(user audit.Client, op protocol.Operation, on protocol.Resource) bool {
	return q.Authorizer == nil || q.Authorizer.AllowedFrom(user.Principal, user.Address.Addr(), op, on)
}

// queueMetadata implements queues.Metadata.
type queueMetadata struct{ *feature.Host }

func (m queueMetadata) Image() *image.Image { return m.Host.Image().Live() }

func (m queueMetadata) CatchUp(ctx context.Context) error {
	if m.OutOfContact() > 0 {
		return api.ServiceUnavailable.Errorf("Cannot look up or change queues: %s.", feature.NoQuorumReason)
	}
	return m.Host.CatchUp(ctx)
}

func (m queueMetadata) SetGroupConfigs(ctx context.Context, group string, configs map[string]*string) error {
	return m.AlterGroupConfigs(ctx, protocol.Principal{Type: config.SQSWriterType, Name: "broker"}, group, configs)
}

// queueBrokers implements queues.Brokers.
type queueBrokers struct {
	*Queues
	pool *client.Pool
}

func (b *queueBrokers) Topics(ctx context.Context, name string) (topics []string, err error) {
	offsets := b.Image().Topic(group.Topic)
	if offsets == nil {
		return nil, nil
	}
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: name}}
	resp, err := b.askCoordinator(ctx, offsets.Partitions[protocol.Shard(name, len(offsets.Partitions))].Leader, req)
	if err != nil {
		return nil, err
	}
	for _, g := range resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
		err = kerr.ErrorForCode(g.ErrorCode)
		for _, t := range g.Topics {
			topics = append(topics, t.Topic)
		}
	}
	return topics, err
}

func (b *queueBrokers) Status(
	ctx context.Context, leader protocol.BrokerID, q *api.Queue, indexes []int32,
) ([]sharestatus.Result, error) {
	query := sharestatus.Query{ListFinished: true} // only the group of a redrive answers that
	if leader == b.ID {
		partitions := make([]protocol.TopicIDPartition, len(indexes))
		for i, index := range indexes {
			partitions[i] = protocol.TopicIDPartition{ID: q.TopicID, Partition: index}
		}
		return async.Await(ctx, func(done func([]sharestatus.Result)) {
			b.Shares.Status(q.Name, partitions, query, done)
		})
	}
	req := sharestatus.NewRequest(q.Name, map[protocol.TopicID][]int32{q.TopicID: indexes}, query)
	req.Version = 1
	resp, err := b.call(ctx, leader, req)
	if err != nil {
		return nil, err
	}
	return sharestatus.ParseResponse(resp.(*kmsg.ShareAcknowledgeResponse))
}

func (b *queueBrokers) askCoordinator(
	ctx context.Context, coordinator protocol.BrokerID, req kmsg.Request,
) (kmsg.Response, error) {
	switch coordinator {
	case protocol.NoBroker:
		return nil, kerr.CoordinatorNotAvailable
	case b.ID:
		return async.Await(ctx, func(done func(kmsg.Response)) { b.Groups.Submit(protocol.Client{}, req, done) })
	}
	return b.call(ctx, coordinator, req)
}

func (b *queueBrokers) call(ctx context.Context, to protocol.BrokerID, req kmsg.Request) (kmsg.Response, error) {
	resp, err := b.pool.Call(ctx, to, req)
	if err != nil {
		return nil, protocol.Errorf(kerr.NetworkException, "broker %d does not answer: %v", to, err)
	}
	return resp, nil
}
