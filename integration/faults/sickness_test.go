//go:build faults

package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	model "ottla/integration/volume"
)

// This file has the faults that leave a node alive. The cluster's heal undoes each of them.

// slowDisk has each request of a node's volume take so long. An fsync that also commits the journal takes three.
func (c *cluster) slowDisk(n *node, latency time.Duration) {
	c.Helper()
	limits := model.Baseline
	limits.LatencyMs = float64(latency.Milliseconds())
	c.must(n.disk.Limit(limits), "slow the volume down")
	c.did("the disk of node %d takes %v", n.number, latency)
	c.restoreDiskLater(n)
}

// hangDisk has a node's volume complete no request.
func (c *cluster) hangDisk(n *node) {
	c.Helper()
	c.must(n.disk.Hang(), "hang the volume")
	c.did("the disk of node %d hangs", n.number)
	c.restoreDiskLater(n)
}

func (c *cluster) restoreDiskLater(n *node) {
	restore := c.goesOn(fmt.Sprintf("the disk of node %d is sick", n.number), func() {
		c.must(n.disk.Limit(model.Baseline), "restore the volume")
	})
	c.Cleanup(restore) // a process that waits for its disk ignores SIGKILL
}

// starve moves a node into a cgroup that may use a percentage of one core.
func (c *cluster) starve(n *node, percent int) {
	c.Helper()
	cgroup, err := newCPUCgroup(percent)
	c.must(err, "create a cgroup")
	enter := func(dir string) error { return os.WriteFile(filepath.Join(dir, "cgroup.procs"), []byte(n.pid()), 0) }
	c.Cleanup(c.goesOn(fmt.Sprintf("node %d is starved", n.number), func() {
		if n.running() {
			c.must(enter(filepath.Dir(cgroup)), "leave the cgroup")
		}
		c.must(os.Remove(cgroup), "remove the cgroup")
	}))
	c.must(enter(cgroup), "enter the cgroup")
	c.did("node %d gets %d %% of a core", n.number, percent)
}

// delay adds to each round trip between a node and any other host, half of it each way.
func (c *cluster) delay(n *node, roundTrip time.Duration) {
	c.Helper()
	c.expose(weather{delay: roundTrip / 2}, n)
}

// firewall drops all that the other nodes send to a node's port. The node's own connections and its clients work.
// A routing rule sends those packets to a gateway that does not exist, so no packet filter is needed.
func (c *cluster) firewall(n *node) {
	c.Helper()
	const gateway, table = "10.0.255.253", "100"
	rule := func(verb string) []string {
		return []string{"ip", "rule", verb, "to", n.host.address, "ipproto", "tcp", "dport", "9092", "lookup", table}
	}
	for _, peer := range c.except(n) {
		peer.host.cut(&host{address: gateway})
		peer.host.run("ip", "route", "replace", "default", "via", gateway, "table", table)
		peer.host.run(rule("add")...)
	}
	c.did("the other nodes cannot connect to node %d", n.number)
	c.goesOn(fmt.Sprintf("node %d is behind a firewall", n.number), func() {
		for _, peer := range c.except(n) {
			peer.host.run(rule("del")...)
		}
	})
}

// routingRules needs a kernel that routes by port.
func routingRules() string {
	if missing := hosts(); missing != "" {
		return missing
	}
	if _, err := shell("unshare", "--net", "ip", "rule", "add", "dport", "9092", "lookup", "100"); err != nil {
		return "needs routing rules: " + err.Error()
	}
	return ""
}
