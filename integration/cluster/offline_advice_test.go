package cluster

import (
	"testing"
	"testing/synctest"

	"ottla/log/vfs"
)

// Node 4 leaves the ISR before node 5, so only node 5 is certain to have all records.
func TestAdviceForAnOfflinePartitionNamesOnlyNodesThatCanLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		start := func(i int) {
			config := c.as("broker", i, c.address(0))
			config.NodeID = new(int32(i + 1))
			c.start(i, config)
		}
		stop := func(i int) { closeNode(t, c.nodes[i].Node) }
		c.start(0, c.config(0))
		start(3)
		start(4)
		c.createOn(0, "t", 4, 5)
		c.fill(c.nodes[0], "t", 0, 10)
		stop(3)
		stop(4)
		const eligible = "Bring back a replica that has all its records, on node 5. Its other replicas may lack"
		c.awaitHealth(0, eligible)
		c.disks[3] = vfs.NewMem()
		start(3)
		c.awaitHealth(0, eligible)

		old := c.disks[4]
		c.disks[4] = vfs.NewMem()
		start(4)
		const lost = "log directory that node 5 no longer has, because the disk was replaced or has failed. "
		c.awaitHealth(0, lost+"Start the node on that directory, or go on without it")
		stop(4)
		c.awaitHealth(0, lost+"Start the node on that directory, or start it without")

		c.disks[4] = old
		start(4)
		c.expect(c.nodes[0], "t", 10)
	})
}
