//go:build faults

package faults

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// sessionCases are brokers that the active controller loses sight of, or believes to have.
func sessionCases() []fault {
	return []fault{
		{id: "fence", name: "a broker is killed: how long until it is out of service", runs: 1, run: repeat(3, brokerKilled)},
		{id: "D10", name: "a broker is cut off from the other nodes, and not from clients", needs: []need{hosts}, runs: 1, run: repeat(3, brokerSilent)},
		{id: "reset", name: "connections of living brokers are reset", needs: []need{resets}, runs: 1, run: repeat(3, brokersReset)},
		{id: "D13", name: "a copy of a broker's folder is started beside it", runs: 1, run: repeat(3, brokerDoubled)},
	}
}

// brokerKilled kills both brokers that are not the active controller's, one after the other.
func brokerKilled(c *cluster) {
	active := c.active()
	c.operate()
	for _, n := range c.except(active) {
		began := time.Now()
		c.kill(n)
		c.measured("fenced_ms", c.outOfService(n, active, began))
		c.heal()
	}
}

// brokerSilent: who reaches the broker is served as before where it has the only replica, and the cluster has taken it out of service. Where others have replicas too they lead, and it acknowledges nothing.
func brokerSilent(c *cluster) {
	active := c.active()
	n := c.any(c.except(active))
	l := c.loadOn(n)
	copied := c.loadCopies(1, durableModes[:2], c.from(n))
	c.operate()
	began := time.Now()
	c.isolate(n, c.except(n)...)
	c.measured("fenced_ms", c.outOfService(n, active, began))
	c.freshWrite(copied, n, began)
	c.must(l.waitAcked(100), "while nobody hears of the broker")
}

// brokersReset: a connection that ends says nothing of who has made it, as long as somebody answers at its address.
func brokersReset(c *cluster) {
	for _, n := range c.nodes {
		c.loadOn(n)
	}
	c.operate()
	for range 20 {
		c.reset(c.any(c.nodes))
		elapse(c.between(time.Millisecond, 200*time.Millisecond))
		for _, n := range c.nodes {
			if n.logged("broker is fenced") {
				c.Fatalf("fenced: a broker whose connections were reset\n%s", n.tail())
			}
		}
	}
}

// brokerDoubled: the copy is refused, with a word about why, and the first goes on.
func brokerDoubled(c *cluster) {
	n := c.any(c.nodes)
	l := c.loadOn(n)
	c.operate()
	dir := filepath.Join(c.dir, c.name("copy"))
	wake := c.pause(n) // a copy of one moment
	// The other threads run on until one has taken the signal, which a thread in fsync does late.
	_, err := syscall.Wait4(n.cmd.Process.Pid, nil, syscall.WUNTRACED, nil)
	c.must(err, "wait until the node has stopped")
	c.must(os.CopyFS(dir, os.DirFS(n.data)), "copy")
	wake()
	double := c.place(dir)
	double.number, double.args = n.number, n.args
	c.did("start a copy of node %d", n.number)
	c.refuses(double, "another process runs as node")
	c.must(l.waitAcked(100), "beside the copy")
	if !n.running() {
		c.Errorf("the first process of node %d has ended\n%s", n.number, n.tail())
	}
}

// outOfService waits until another node does not name a broker any more, and tells how long that took.
func (c *cluster) outOfService(n, via *node, began time.Time) time.Duration {
	c.Helper()
	conn, err := dialRaw(via.kafka)
	c.must(err, "dial")
	defer conn.close()
	pause := time.NewTicker(time.Millisecond)
	defer pause.Stop()
	for range pause.C {
		brokers, err := conn.brokers()
		c.must(err, "brokers")
		if !slices.Contains(brokers, n.number) {
			return time.Since(began)
		}
		if time.Since(began) > patience {
			c.Fatalf("node %d is in service %v after it was lost", n.number, patience)
		}
	}
	return 0
}

// inService is who is in service, as a node sees it; nobody if it does not answer.
func (n *node) inService() []int32 {
	c, err := dialRaw(n.kafka)
	if err != nil {
		return nil
	}
	defer c.close()
	ids, err := c.brokers()
	if err != nil {
		return nil
	}
	return ids
}

// brokers is who is in service, by id.
func (c *rawConn) brokers() (ids []int32, err error) {
	req, resp := kmsg.NewPtrMetadataRequest(), kmsg.NewPtrMetadataResponse()
	req.Version, req.Topics = 12, []kmsg.MetadataRequestTopic{}
	err = c.call(req, resp)
	for _, b := range resp.Brokers {
		ids = append(ids, b.NodeID)
	}
	return ids, err
}
