//go:build browser

package browser

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
)

// addNode starts one more node and returns its id.
func (c *cluster) addNode(t *testing.T) string {
	t.Helper()
	address, err := process.FreePair()
	must(t, err)
	if c.secured {
		out, err := exec.Command(binary, "security", "add-node", address, "--dir", c.securityFile()).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	must(t, c.startNode(address))
	return fmt.Sprint(len(c.nodes))
}

// A new node gets replicas by balancing, is drained, and is decommissioned.
func TestANodeIsFilledDrainedAndRemoved(t *testing.T) {
	eachCluster(t, func(t *testing.T, c *cluster) {
		c.run(t, "topic", "create", "heavy", "-p", "6", "-r", "2")
		var records []*kgo.Record
		for i := range 6 * 4 { // more than a throttled follower gets with its first fetch
			records = append(records, &kgo.Record{Partition: int32(i % 6), Value: make([]byte, 600_000)})
			_, _ = rand.Read(records[i].Value) // never fails
		}
		c.produce(t, "heavy", records...)
		id := c.addNode(t)
		b := c.visit(t)
		b.open("/console/nodes")
		b.await("Node "+id+" In service", "Active controller")
		stopAndCancelBalancing(b, id)
		b.open("/console/balance")
		b.press("Balance now")
		b.confirm()
		b.await("The cluster is balanced", "No reassignments in progress")
		drainAndUndo(b, id)
		decommission(b, id)
		c.run(t, "topic", "delete", "heavy")
		c.awaitPreferredLeaders(t)
	})
}

// awaitPreferredLeaders keeps the later tests from a coordinator's move, which outdates the forms of its groups.
func (c *cluster) awaitPreferredLeaders(t *testing.T) {
	adm := kadm.NewClient(c.client(t))
	eventually(t, func() error {
		topics, err := adm.ListTopicsWithInternal(t.Context())
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if len(p.Replicas) > 0 && p.Leader != p.Replicas[0] {
				err = fmt.Errorf("node %d leads %s-%d, whose replicas are %v", p.Leader, p.Topic, p.Partition, p.Replicas)
			}
		})
		return err
	})
}

func stopAndCancelBalancing(b *tab, id string) {
	t, c := b.t, b.cluster
	c.run(t, "config", "set", "cluster", "leader.replication.throttled.rate=1000")
	c.run(t, "topic", "alter", "heavy", "--set", "leader.replication.throttled.replicas=*")
	b.open("/console/reassignments")
	b.see("No reassignments in progress")
	b.press("Plan balancing")
	b.await("heavy", "Node "+id)
	b.press("Balance now")
	b.confirm()
	b.await("Balancing:", "heavy", "of 2.3 MiB")
	b.screenshot("reassignments-running")
	b.press("Stop balancing")
	b.see("Stopped balancing")
	for strings.Contains(b.text("main table"), "heavy") {
		b.pressInRow("heavy", "Cancel")
		b.confirm()
		b.see("Cancelled the reassignment of heavy-")
	}
	c.run(t, "topic", "alter", "heavy", "--unset", "leader.replication.throttled.replicas")
	c.run(t, "config", "unset", "cluster", "leader.replication.throttled.rate")
}

func drainAndUndo(b *tab, id string) {
	b.open("/console/nodes")
	b.press("Node " + id)
	b.see("heavy", "In sync")
	b.press("Drain")
	b.confirm()
	b.await("Drained", "The node is drained and leads no partitions")
	b.screenshot("node-drained")
	b.press("Return to service")
	b.see("is back in service", "In service")
}

// decommission leaves the page while the work goes on, and undoes a first attempt.
func decommission(b *tab, id string) {
	start := func() {
		b.press("Decommission")
		b.confirm()
		b.open("/console/quotas")
		b.open("/console/node", "id", id)
		b.await("Stop node "+id+" now", "No replicas")
	}
	start()
	b.screenshot("node-decommissioning")
	b.press("Return to service")
	b.see("In service")
	b.seeNo("Stop node")

	start()
	must(b.t, b.cluster.nodes[len(b.cluster.nodes)-1].Stop(b.t.Context()))
	b.await("Node " + id + " has been removed from the cluster")
	b.open("/console/nodes")
	b.await("1–3 of 3")
}

func TestADecommissionThatCannotFinishIsRefused(t *testing.T) {
	t.Parallel()
	open.createTopic(t, "everywhere", 1)
	b := open.visit(t)
	b.open("/console/node", "id", "2")
	b.press("Decommission")
	b.screenshot("node-decommission-question")
	b.confirm()
	b.watch("too few for the replication factor")
	b.open("/console/node", "id", "2")
	b.see("In service")
}
