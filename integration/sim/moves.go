package sim

import (
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
)

// moves is what a replicated run knows of replicas that change their nodes.
type moves struct {
	own int // that nobody has asked for since the last event that could be a reason
}

// reassign gives a partition other replicas, or takes that back.
func (d *data) reassign() {
	s := d.s
	t := d.topics[s.dice.IntN(len(d.topics))]
	n := s.client.leader()
	if n == nil || t.id == (protocol.TopicID{}) {
		return
	}
	k := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
	k.Partition = int32(s.dice.IntN(t.partitions))
	if s.dice.IntN(5) > 0 {
		for _, node := range s.dice.Perm(len(s.nodes))[:min(len(s.nodes), max(t.minInSync, 1)+s.dice.IntN(3))] {
			k.Replicas = append(k.Replicas, int32(s.nodes[node].id))
		}
	}
	s.cover.Reassignments++
	s.say("%s-%d is to be on %v", t.name, k.Partition, k.Replicas)
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Version = 1
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: t.name, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{k}}}
	req.UnknownTags.Set(protocol.BalancingTag, nil) // a pin would keep the balancer from the topic
	s.forward(n, req, func(kmsg.Response, error) {})
	d.want("ottla.balance.not.before.ms", "0") // else the cluster would move nothing by itself from here on
}

// drains are the configs that say of nodes that less is wanted of them.
var drains = []string{"ottla.drained", "ottla.decommissioned"}

// drain says of a node that it is to lead nothing, or to have nothing; or that all take part again.
func (d *data) drain() {
	s, value := d.s, ""
	if s.dice.IntN(2) == 0 {
		value = strconv.Itoa(int(s.nodes[s.dice.IntN(len(s.nodes))].id))
		s.cover.Drains++
	}
	d.want(drains[s.dice.IntN(2)], value)
}

func (d *data) want(name, value string) {
	s := d.s
	n := s.client.leader()
	if n == nil {
		return
	}
	s.say("%s is to be %q", name, value)
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}}}}
	s.forward(n, req, func(kmsg.Response, error) {})
}

// takePart has all nodes take part again, and says so until it is known.
func (d *data) takePart() {
	set := d.s.judge.images[d.s.judge.end()].Config(config.Broker, "")
	for _, name := range drains {
		if set[name] != "" {
			d.want(name, "")
		}
	}
	d.s.after(500*time.Millisecond, d.takePart) // a request that is still under way may come after this
}

// tellLoads has a broker tell how much there is of what it leads: partitions differ by much, and the cluster has to even that out. A figure may be a step off, as where two look at different moments.
func (d *data) tellLoads(n *node, req *kmsg.BrokerHeartbeatRequest) {
	if d == nil || n.controller.image == nil {
		return
	}
	var loads []decide.PartitionLoad
	for at, t := range d.topics {
		state := n.controller.image.TopicByID(t.id)
		if state == nil {
			continue
		}
		for k := range state.Partitions {
			if state.Partitions[k].Leader == n.id {
				large := byte(40 + (7*at+5*k)%12 + n.number%2)
				loads = append(loads, decide.PartitionLoad{TopicIDPartition: protocol.TopicIDPartition{ID: t.id, Partition: int32(k)}, Load: decide.Load{Size: large, Rate: large / 2}})
			}
		}
	}
	if len(loads) > 0 {
		decide.TellLoads(req, 1<<40, loads)
	}
}

// movesPerEventAreBounded: between two events that can be a reason (a node that comes or goes, a topic, a config, somebody who asks), no more replicas are begun than there are. Balancing that went back and forth would not end.
func (d *data) movesPerEventAreBounded(img *image.Image, delta *image.Delta) {
	if d == nil {
		return
	}
	if len(delta.Brokers)+len(delta.Configs) > 0 || delta.Controller {
		d.moves.own = 0
	}
	for _, c := range delta.Topics {
		if c.Old == nil || c.New == nil || len(c.Old.Partitions) != len(c.New.Partitions) {
			d.moves.own = 0
			continue
		}
		for n := range c.New.Partitions {
			was, is := &c.Old.Partitions[n], &c.New.Partitions[n]
			if is.Reassignment != nil && was.Reassignment == nil {
				d.moves.own++
				d.s.cover.Moves++
			}
		}
	}
	replicas := 0
	for t := range img.Topics() {
		for n := range t.Partitions {
			replicas += len(t.Partitions[n].Replicas)
		}
	}
	if d.moves.own > replicas+d.s.cover.Reassignments {
		d.s.judge.failf("MovesPerEventAreBounded: %d replicas were begun since anything has happened, and there are %d", d.moves.own, replicas)
	}
}
