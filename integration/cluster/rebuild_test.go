package cluster

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// rebuildCluster is three controllers, and brokers 4 and up in the given racks. Topic "t" has ten
// records on brokers 4 and 5.
func rebuildCluster(t *testing.T, log *logText, racks ...string) *cluster {
	c := newCluster(t, 3+len(racks))
	for i := range c.nodes {
		config := c.as("controller", i, c.address(0))
		switch config.Logger = log.logger(); {
		case i == 0:
			config.Join = nil
		case i >= 3:
			config.Properties = map[string]string{"process.roles": "broker", "broker.rack": racks[i-3]}
		}
		c.start(i, config)
	}
	c.setForCluster("ottla.balance.enable", "false")
	c.createOn(3, "t", 4, 5)
	c.fill(c.nodes[3], "t", 0, 10)
	return c
}

func (c *cluster) setForCluster(name, value string) {
	c.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}
	if resp := c.nodes[3].ask(c.t, req, 1).(*kmsg.IncrementalAlterConfigsResponse); resp.Resources[0].ErrorCode != 0 {
		c.t.Fatalf("set %s: %+v", name, resp.Resources[0])
	}
}

func (c *cluster) expectReplicas(replicas ...int32) {
	c.t.Helper()
	if got := c.partition(c.nodes[3], "t").Replicas; !slices.Equal(got, replicas) {
		c.t.Fatalf("the replicas are %v, want %v", got, replicas)
	}
}

// Broker 6 is in the rack of broker 4, so the replica of broker 5 belongs on broker 7.
func TestReplicasAreRebuiltInAnotherRackAcrossAControllerChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		c := rebuildCluster(t, &log, "a", "b", "a", "c")
		closeNode(t, c.nodes[4].Node)
		c.awaitHealth(3, "its replicas will be rebuilt on other brokers in 10m0s")
		c.setForCluster("ottla.rebuild.after.ms", "60000")
		time.Sleep(20 * time.Second)
		leader, _, _ := c.quorum(3)
		closeNode(t, c.nodes[leader-1].Node)
		time.Sleep(35 * time.Second)
		c.expectReplicas(4, 5)
		time.Sleep(10 * time.Second)
		c.expectReplicas(4, 7)
		c.awaitHealth(3, "node 5 is down. It holds no replicas")
		matches(t, "the log", log.String(), `(?s)will be rebuilt.*in=\d.*rebuilding its replicas.*rebuild has ended`)

		c.start(4, c.as("broker", 4))
		c.expectReplicas(4, 7)
		closeNode(t, c.nodes[3].Node)
		c.expect(c.nodes[6], "t", 10)
	})
}

func TestReplicasAreNotRebuiltAgainstTheRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logText
		c := rebuildCluster(t, &log, "a", "a", "a", "a")
		c.createOn(3, "other", 4, 6)
		stays := func(why string) {
			t.Helper()
			c.awaitHealth(3, why)
			time.Sleep(8 * time.Second)
			c.expectReplicas(4, 5)
		}
		c.setForCluster("ottla.rebuild.after.ms", "-1")
		closeNode(t, c.nodes[4].Node)
		stays("Automatic rebuilding is turned off")
		c.setForCluster("ottla.drained", "5")
		c.setForCluster("ottla.rebuild.after.ms", "5000")
		stays("because it is drained")
		closeNode(t, c.nodes[5].Node)
		c.setForCluster("ottla.drained", "")
		stays("while so many brokers are down")

		c.start(5, c.as("broker", 5))
		time.Sleep(3 * time.Second) // the last broker gets a full timeout to follow the others
		c.expectReplicas(4, 5)
		await(t, 20*time.Second, "the replica is rebuilt", func() bool {
			return !slices.Contains(c.partition(c.nodes[3], "t").Replicas, 5)
		})
	})
}
