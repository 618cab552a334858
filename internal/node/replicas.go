package node

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/internal/feature"
	"ottla/protocol"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
	"ottla/replica"
)

// openReplicas opens the replica manager, which follows the metadata image.
func (n *Node) openReplicas() {
	o := replica.Options{
		Store: n.store, Broker: n.id, Incarnation: n.self.Incarnation(), Settings: n.configs.values,
		Controller: replicaController{n.host},
		Confirmed:  n.member.SessionValid, Logger: n.Logger, Metrics: n.metrics.replica,
		MayExpire: n.queues.Expiry.MayExpire,
		Leaders: replica.Leaders{
			Connection: n.self.BrokerConnection(), Locate: n.host.Locate, Epoch: n.member.Epoch,
		},
	}
	n.storage.Attach(&o)
	n.replicas = replica.New(o)
	n.host.Replicas = n.replicas
	n.metadata.Subscribe(n.replicas.Apply)
}

// leaders adapts the replica manager to the handlers' interfaces.
type leaders struct{ *replica.Manager }

func (l leaders) Leader(id protocol.TopicID, partition int32) (handlers.Partition, error) {
	return asPartition(l.Manager.Leader(id, partition))
}

func (l leaders) Deletable(id protocol.TopicID, partition int32) (handlers.Partition, error) {
	return asPartition(l.Manager.Deletable(id, partition))
}

func (l leaders) Readable(id protocol.TopicID, partition int32) (handlers.Partition, error) {
	return asPartition(l.Manager.Readable(id, partition))
}

func asPartition(p *replica.Partition, err error) (handlers.Partition, error) {
	if err != nil {
		return nil, err // not p: an interface that holds a nil pointer is not nil
	}
	return p, nil
}

// subscribe serves a follower's replication request.
func (l leaders) subscribe(
	from protocol.BrokerID, call peer.Replicate, requests peer.RequestScanner,
) (handlers.Subscription, error) {
	s, err := l.Manager.Subscribe(from, call, requests)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// replicaController implements replica.Controller with requests to the active controller.
type replicaController struct{ host *feature.Host }

func (c replicaController) AlterISR(proposals []replica.Proposal, done func([]error, error)) {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version = req.MaxVersion()
	req.BrokerID, req.BrokerEpoch = int32(c.host.ID), int64(c.host.Member.Epoch())
	for i := range proposals {
		p := &proposals[i]
		if last := len(req.Topics) - 1; last < 0 || req.Topics[last].TopicID != p.ID {
			req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{TopicID: p.ID})
		}
		topic := &req.Topics[len(req.Topics)-1]
		topic.Partitions = append(topic.Partitions, alterPartitionOf(p))
	}
	c.host.Metadata.Submit(protocol.Itself, req, func(resp kmsg.Response, err error) {
		if err == nil {
			err = kerr.ErrorForCode(resp.(*kmsg.AlterPartitionResponse).ErrorCode)
		}
		if err != nil {
			done(nil, err)
			return
		}
		done(proposalErrors(proposals, resp.(*kmsg.AlterPartitionResponse)), nil)
	})
}

func (c replicaController) Assign(
	to protocol.DirectoryID, replicas []protocol.TopicIDPartition, done func([]error, error),
) {
	req := decide.NewAssignDirsRequest(c.host.ID, c.host.Member.Epoch(), to, replicas)
	c.host.Metadata.Submit(protocol.Itself, req, func(resp kmsg.Response, err error) {
		done(decide.AssignDirsErrors(resp, err))
	})
}

func alterPartitionOf(p *replica.Proposal) kmsg.AlterPartitionRequestTopicPartition {
	k := kmsg.NewAlterPartitionRequestTopicPartition()
	k.Partition, k.LeaderEpoch, k.PartitionEpoch = p.Partition, int32(p.LeaderEpoch), int32(p.PartitionEpoch)
	for _, m := range p.ISR {
		b := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
		b.BrokerID, b.BrokerEpoch = int32(m.Broker), int64(m.Epoch)
		k.NewEpochISR = append(k.NewEpochISR, b)
	}
	return k
}

// proposalErrors has the result of each proposal. One that the response omits may have been applied.
func proposalErrors(proposals []replica.Proposal, resp *kmsg.AlterPartitionResponse) []error {
	answered := map[protocol.TopicIDPartition]int16{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			answered[protocol.TopicIDPartition{ID: t.TopidID, Partition: p.Partition}] = p.ErrorCode
		}
	}
	each := make([]error, len(proposals))
	for i := range proposals {
		code, known := answered[proposals[i].TopicIDPartition]
		if each[i] = kerr.ErrorForCode(code); !known {
			each[i] = kerr.RequestTimedOut
		}
	}
	return each
}
