//go:build faults

package faults

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// linkCases are links that are cut in ways that leave somebody with half of the truth, or that are bad.
func linkCases() []fault {
	impatient := "replica.lag.time.max.ms=1000"
	return []fault{
		{id: "B01", name: "a leader, and active controller, is cut off from the others, and not from clients", needs: []need{hosts}, runs: 1, run: repeat(3, leaderInMinority)},
		{id: "B02", name: "a leader hears nothing of the others, which hear it", needs: []need{hosts}, runs: 1, run: repeat(3, leaderDeaf)},
		{id: "B04", name: "five nodes in a ring: each reaches its two neighbours alone", needs: []need{hosts}, runs: 1, run: repeat(5, ring, impatient)},
		{id: "B06", name: "a tenth of all frames is lost, the others are late by up to 100 ms", needs: []need{taps}, runs: 1, run: copied(12, badWeather)},
		{id: "B07", name: "the link of one follower carries a megabit a second", needs: []need{taps}, runs: 1, run: repeat(3, slowLink, impatient)},
		{id: "B09", name: "clients and a node vanish without a word: their connections", needs: []need{hosts, tool("bash")}, runs: 1, run: repeat(3, halfOpen, "connections.max.idle.ms=1000")},
		{id: "B10", name: "records change on the wire, and no checksum of TCP sees it", needs: []need{taps}, runs: 1, run: repeat(3, mangled)},
		{id: "B11", name: "a leader is cut off from the others and back again, every 200 ms", needs: []need{hosts}, runs: 1, run: repeat(3, flapping)},
	}
}

// leaderInMinority: the minority acknowledges nothing after the others have a leader, and they go on.
func leaderInMinority(c *cluster) {
	n := c.active()
	l := c.loadCopies(1, durableModes[:2], c.from(n))
	c.operate()
	began := time.Now()
	c.isolate(n, c.except(n)...)
	c.freshWrite(l, n, began)
	c.refusesRecords(n, l)
	c.must(c.operators.waitAcked(10), "of the majority")
}

// refusesRecords demands that a node that was cut off acknowledges nothing. What it is sent goes when it hears of its successor.
func (c *cluster) refusesRecords(n *node, l *load) {
	c.Helper()
	conn, err := dialRaw(n.kafka)
	c.must(err, "dial")
	defer conn.close()
	req, resp := newProduce(l.topic, -1), kmsg.NewPtrProduceResponse()
	req.TimeoutMillis = 500
	addBatch(req, 0, plainBatch("to the minority"))
	c.must(conn.call(req, resp), "produce")
	if resp.Topics[0].Partitions[0].ErrorCode == 0 {
		c.Errorf("zombie: node %d has acknowledged a record that the others do not know of", n.number)
	}
}

// leaderDeaf: the others get its heartbeats and its answers as far as it can give any. It has to notice that nobody answers it.
func leaderDeaf(c *cluster) {
	n := c.active()
	l := c.loadCopies(1, durableModes[:2], c.from(n))
	began := time.Now()
	c.cut(c.except(n), []*node{n})
	c.freshWrite(l, n, began)
	c.refusesRecords(n, l)
}

// ring has five controllers each of which sees a majority, and no two the same one. There may be no endless election: whoever leads has a majority, and those who do not hear it are told so by who does.
func ring(c *cluster) {
	c.wantVoters(5)
	l := c.loadCopies(5, durableModes[:2], c.nodes)
	c.operate()
	before, active := c.term(), c.active()
	for i, n := range c.nodes {
		c.isolate(n, c.nodes[(i+2)%5])
	}
	elapse(session)
	c.must(l.waitAckedBy(l.produce(active, durableModes[0], kgo.SeedBrokers(active.kafka)), 100), "a client who knows whom the controller sees")
	c.note("records are acknowledged")
	c.must(c.operators.waitAcked(10), "in the ring")
	c.note("metadata changes")
	terms := c.term() - before
	c.outcome.Figures["terms"] = max(c.outcome.Figures["terms"], float64(terms))
	if terms > 5 {
		c.Errorf("endless election: %d terms in a few seconds", terms)
	}
	c.heal()
	c.wantVoters(3) // so that all can stop in order
}

// wantVoters has the quorum grow or shrink to so many. It asks the active controller, because a node that has been
// cut off from that closes its clients' connections until its metadata has caught up.
func (c *cluster) wantVoters(count int) {
	c.Helper()
	conn, err := dialRaw(c.active().kafka)
	c.must(err, "dial")
	defer conn.close()
	c.must(conn.setBrokers("ottla.quorum.voters", fmt.Sprint(count)), "%d voters", count)
	c.must(poll("voters", func() bool {
		_, voters, err := c.nodes[0].quorum()
		return err == nil && len(voters) == count
	}), "want %d", count)
}

// term is the newest that any node knows of.
func (c *cluster) term() (newest int64) {
	c.Helper()
	for _, n := range c.nodes {
		s, err := n.state()
		c.must(err, "state of node %d", n.number)
		newest = max(newest, s.Term)
	}
	return newest
}

// badWeather: a frame from node to node goes over two wires.
func badWeather(c *cluster, l *load, _ int) {
	began := time.Now()
	c.expose(weather{loss: 0.05, late: 50 * time.Millisecond}, c.nodes...)
	elapse(2 * time.Second)
	for producer := range durableModes[:2] {
		c.must(l.waitAckedBy(producer, 50), "in bad weather")
	}
	c.measured("gap_ms", l.silence(0, began))
}

// slowLink: the load writes more than the link carries, and a producer with acks=1 goes on while others wait for all. That follower is in sync no longer, nobody waits for it then, and it comes back.
func slowLink(c *cluster) {
	l := c.loadCopies(1, everyMode[:3], c.nodes)
	slow := c.any(c.except(c.leader(l, 0), c.active()))
	began := time.Now()
	c.expose(weather{speed: 1e6 / 8}, slow)
	c.must(poll("one follower", func() bool {
		_, inSync, err := c.leader(l, 0).leaderOf(l.topic, 0)
		return err == nil && inSync == 2
	}), "node %d is still in sync", slow.number)
	c.measured("gap_ms", l.silence(0, began))
	without := time.Now()
	c.must(l.waitAcked(2000), "without the slow follower")
	c.measured("slowest_ms", l.slowest(without))
	c.heal()
	c.inSync(l)
}

// flapping: each cut is too short for a session to end. So hardly anybody changes, and records go on all the time.
func flapping(c *cluster) {
	n := c.active()
	l := c.loadCopies(1, durableModes[:2], c.from(n))
	terms, epochs := c.term(), c.epoch(l)
	const cuts = 15
	for range cuts {
		end := c.isolate(n, c.except(n)...)
		elapse(200 * time.Millisecond)
		end()
		elapse(200 * time.Millisecond)
	}
	c.must(l.waitAcked(100), "afterwards")
	terms, epochs = c.term()-terms, c.epoch(l)-epochs
	c.outcome.Figures["terms"] = max(c.outcome.Figures["terms"], float64(terms))
	c.outcome.Figures["leader_epochs"] = max(c.outcome.Figures["leader_epochs"], float64(epochs))
	if terms > cuts/2 || epochs > cuts/2 {
		c.Errorf("no rest: %d terms and %d leader epochs in %d cuts", terms, epochs, cuts)
	}
}

// epoch is the newest leader epoch of partition 0 that any node knows of.
func (c *cluster) epoch(l *load) (newest int64) {
	c.Helper()
	for _, n := range c.nodes {
		// A node whose metadata is stale closes its clients' connections until it has caught up.
		c.must(poll("an answer", func() bool {
			conn, err := dialRaw(n.kafka)
			c.must(err, "dial")
			defer conn.close()
			resp, err := conn.metadata(l.topic)
			if err == nil {
				newest = max(newest, int64(resp.Topics[0].Partitions[0].LeaderEpoch))
			}
			return err == nil
		}), "metadata of node %d", n.number)
	}
	return newest
}

// mangled has records change on their way to leaders, from producers, and to followers. Both have to notice. franz-go gives such records up by choice, so those who send here are others.
func mangled(c *cluster) {
	l := c.loadCopies(12, []mode{durableModes[1], durableModes[1]}, c.nodes)
	wires := c.expose(weather{mangle: 0.05}, c.nodes...)
	c.must(poll("mangled records", func() bool {
		for _, x := range wires {
			if x.mangled.Load() < 10 {
				return false
			}
		}
		return true
	}), "the load has too few records")
	c.must(l.waitAcked(100), "while records change")
}

// halfOpen: a client's machine and a node's are gone, and nobody says so. Those who had connections with them close them by themselves.
func halfOpen(c *cluster) {
	l := c.loadCopies(1, durableModes[:2], c.nodes)
	n := c.active()
	gone := c.any(c.except(n))
	client := c.lan().host()
	const held = 30
	line := append(client.enter(), "bash", "-c", fmt.Sprintf("for i in {1..%d}; do exec {fd}<>/dev/tcp/%s; printf '%s' >&$fd; done; exec sleep infinity", held, strings.Replace(n.kafka, ":", "/", 1), smallRequest))
	holder := c.background(line...)
	c.must(poll("connections of a client", func() bool { return n.host.connectedTo(client.address) == held }), "connect")
	client.cut(n.host)
	n.host.cut(client)
	holder()
	began := time.Now()
	c.isolate(gone, c.except(gone)...)
	c.kill(gone)
	c.must(poll("no connections to who is gone", func() bool {
		return n.host.connectedTo(client.address) == 0 && n.host.connectedTo(gone.host.address) == 0
	}), "half-open")
	c.measured("closed_ms", time.Since(began))
	c.must(l.waitAcked(100), "without them")
	client.release()
}

// smallRequest is ApiVersions in version 0, as printf has it: who has never said anything is turned out for another reason.
const smallRequest = `\0\0\0\012\0\022\0\0\0\0\0\0\377\377`
