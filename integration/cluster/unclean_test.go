package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/config"
)

const uncleanName = "unclean.leader.election.enable"

// uncleanCase is a way to set unclean.leader.election.enable.
type uncleanCase struct {
	controllerFile, survivorFile string
	layer                        config.Source // zero: nothing is set dynamically
	broker                       int32
	late                         bool // it is set when the partition is already offline
	topicForbids                 bool
	noElection                   bool
}

// staleSurvivor makes topic "t" on the last two nodes, which are brokers. The last one lacks records
// 5 to 9, and is the only replica that runs when staleSurvivor returns. enable is called in between.
func (c *cluster) staleSurvivor(survivorFile string, enable func(*kadm.Client)) {
	t, leader, survivor := c.t, len(c.nodes)-2, len(c.nodes)-1
	c.start(leader, c.configured(leader, nil, "process.roles=broker"))
	c.start(survivor, c.configured(survivor, nil, "process.roles=broker "+survivorFile))
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{
			{Replicas: []int32{int32(leader + 1), int32(survivor + 1)}},
		},
	}}
	if code := c.nodes[leader].ask(t, create, 7).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; code != 0 {
		t.Fatalf("create the topic: error %d", code)
	}
	c.fill(c.nodes[leader], "t", 0, 5)
	enable(c.nodes[leader].admin(t))
	closeNode(t, c.nodes[survivor].Node)
	c.fill(c.nodes[leader], "t", 5, 10)
	closeNode(t, c.nodes[leader].Node)
	c.start(survivor, c.configured(survivor, nil, "process.roles=broker "+survivorFile))
	time.Sleep(5 * time.Second)
}

func TestUncleanElectionHoweverItIsEnabled(t *testing.T) {
	for name, k := range map[string]uncleanCase{
		"not set":               {noElection: true},
		"topic":                 {layer: config.TopicOverride},
		"topic, late":           {layer: config.TopicOverride, late: true},
		"cluster":               {layer: config.DynamicDefault},
		"cluster, late":         {layer: config.DynamicDefault, late: true},
		"controller":            {layer: config.DynamicBroker, broker: 1},
		"survivor, late":        {layer: config.DynamicBroker, broker: 3, late: true},
		"controller's file":     {controllerFile: uncleanName + "=true"},
		"survivor's file":       {survivorFile: uncleanName + "=true"},
		"the topic has its say": {survivorFile: uncleanName + "=true", layer: config.DynamicDefault, topicForbids: true, noElection: true},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, k.run) })
	}
}

func (k uncleanCase) run(t *testing.T) {
	c := newCluster(t, 3)
	c.start(0, c.configured(0, nil, k.controllerFile))
	c.staleSurvivor(k.survivorFile, func(admin *kadm.Client) {
		if k.topicForbids {
			mustAlter(t, admin, config.TopicOverride, 0, uncleanName, new("false"))
		}
		if k.layer != 0 && !k.late {
			mustAlter(t, admin, k.layer, k.broker, uncleanName, new("true"))
		}
	})
	if k.late || k.noElection {
		if p := c.partition(c.nodes[0], "t"); p.Leader != -1 {
			t.Fatalf("an election that was not allowed: %+v", p)
		}
	}
	if k.noElection {
		return
	}
	if k.late {
		mustAlter(t, c.nodes[0].admin(t), k.layer, k.broker, uncleanName, new("true"))
		time.Sleep(time.Second)
	}
	if p := c.partition(c.nodes[0], "t"); p.Leader != 3 || len(p.ISR) != 1 {
		t.Fatalf("no election: %+v", p)
	}
	c.fill(c.nodes[0], "t", 5, 7)
	c.start(1, c.configured(1, nil, "process.roles=broker"))
	await(t, time.Minute, "the old leader is in sync", func() bool { return len(c.partition(c.nodes[0], "t").ISR) == 2 })
	c.expect(c.nodes[0], "t", 7)
}

// Only the controllers that take over allow the election, so it has to come from the change of controller.
func TestUncleanElectionAfterAControllerChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.start(0, c.configured(0, nil, "process.roles=controller"))
		for i := 1; i < 3; i++ {
			c.start(i, c.configured(i, nil, "process.roles=controller "+uncleanName+"=true"))
		}
		c.staleSurvivor("", func(*kadm.Client) {})
		if p := c.partition(c.nodes[4], "t"); p.Leader != -1 {
			t.Fatalf("an election that was not allowed: %+v", p)
		}
		closeNode(t, c.nodes[0].Node)
		await(t, time.Minute, "the survivor leads", func() bool { return c.partition(c.nodes[4], "t").Leader == 5 })
	})
}
