package node

import (
	"context"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/group"
	"ottla/group/share/delivery"
	"ottla/internal/base/async"
	"ottla/internal/console"
	"ottla/internal/queue/retention"
	"ottla/internal/queue/sqs/api"
	"ottla/internal/queue/sqs/queues"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/client"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

// openSQSQueues must run after the sender and the receiver are open.
func (n *Node) openSQSQueues() {
	authorizer := n.authorizer
	directory := queues.New(queues.Options{
		Broker: n.id, Metadata: queueMetadata{n.metadata, n.configs, n.metrics.controller.OutOfContact},
		Brokers: &queueBrokers{
			consoleCluster: consoleCluster{
				id: n.id, self: n.self, images: n.metadata, server: n.server, listeners: n.listeners,
			},
			groups: n.groups, shares: n.shares, trimmer: n.trimmer,
			pool: n.openPool("sqs-queues", n.self.BrokerConnection()),
		},
		Allowed: func(user audit.Client, op protocol.Operation, on protocol.Resource) bool {
			return authorizer == nil || authorizer.AllowedFrom(user.Principal, user.Address.Addr(), op, on)
		},
		Sender: n.sqs.sender, Receiver: n.sqs.receiver, Audit: n.audit, Logger: n.Logger,
	})
	n.metadata.Subscribe(directory.MetadataChanged)
	n.addCoordinator(func(context.Context) error { directory.Close(); return nil })
	n.sqs.directory = directory
}

// queueMetadata implements queues.Metadata.
type queueMetadata struct {
	metadataSource
	configs      *liveConfigs
	outOfContact func() time.Duration
}

func (m queueMetadata) BrokerConfig(img *image.Image) config.Values { return m.configs.valuesIn(img) }

func (m queueMetadata) CatchUp(ctx context.Context) error {
	if m.outOfContact() > 0 {
		return api.ServiceUnavailable.Errorf("Cannot look up or change queues: %s.", noQuorumReason)
	}
	return storageCluster{metadata: m.metadataSource}.catchUp(ctx)
}

func (m queueMetadata) SetGroupConfigs(ctx context.Context, group string, configs map[string]*string) error {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}
	for name, value := range configs {
		c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: value}
		if value == nil {
			c.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		r.Configs = append(r.Configs, c)
	}
	writer := protocol.Caller{Principal: protocol.Principal{Type: config.SQSWriterType, Name: "broker"}}
	return storageCluster{metadata: m.metadataSource}.alterConfigsAs(ctx, writer, r)
}

// queueBrokers implements queues.Brokers.
type queueBrokers struct {
	consoleCluster
	groups  *group.Coordinator
	shares  *delivery.Manager
	trimmer *retention.Trimmer
	pool    *client.Pool
}

func (b *queueBrokers) Addresses() (addresses []string) {
	for _, broker := range b.images.Image().Brokers() {
		if !broker.Fenced && len(broker.Endpoints) > 0 {
			addresses = append(addresses, b.self.BrokerAddress(broker))
		}
	}
	return addresses
}

func (b *queueBrokers) Dial(ctx context.Context, address string, user audit.Client) (net.Conn, error) {
	caller := console.Caller{Principal: user.Principal, Address: user.Address, AfterChange: true}
	return b.consoleCluster.Dial(ctx, address, caller)
}

func (b *queueBrokers) Topics(ctx context.Context, name string) (topics []string, err error) {
	offsets := b.images.Image().Topic(group.Topic)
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
	if leader == b.id {
		partitions := make([]protocol.TopicIDPartition, len(indexes))
		for i, index := range indexes {
			partitions[i] = protocol.TopicIDPartition{ID: q.TopicID, Partition: index}
		}
		return async.Await(ctx, func(done func([]sharestatus.Result)) {
			b.shares.Status(q.Name, partitions, sharestatus.Query{}, done)
		})
	}
	req := sharestatus.NewRequest(q.Name, map[protocol.TopicID][]int32{q.TopicID: indexes}, sharestatus.Query{})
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
	case b.id:
		return async.Await(ctx, func(done func(kmsg.Response)) { b.groups.Submit(protocol.Client{}, req, done) })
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
