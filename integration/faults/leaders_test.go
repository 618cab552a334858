//go:build faults

package faults

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// leaderCases are partitions with three replicas whose leaders live, and are not to lead any more.
func leaderCases() []fault {
	return []fault{
		{id: "H07", name: "every node is restarted in turn, in order", runs: 1, run: copied(12, rollingRestart)},
		{id: "freeze", name: "a partition's leader is paused until others have taken over", runs: 1, run: copied(1, leaderFrozen)},
		{id: "A11", name: "a leader is cut off from the active controller, and not from followers and clients", needs: []need{hosts}, runs: 1, run: copied(12, leaderUnheard)},
		{id: "A12", name: "a leader sleeps for two sessions, and wakes with requests waiting", runs: 1, run: copied(1, leaderOversleeps)},
		{id: "A17", name: "leaderships move away and back, by request", runs: 1, run: copied(12, leadersElected)},
	}
}

// rollingRestart measures the longest time without an acknowledgement.
func rollingRestart(c *cluster, l *load, _ int) {
	for _, n := range c.nodes {
		began := time.Now()
		c.did("restart node %d", n.number)
		n.stop()
		c.start(n)
		c.inSync(l)
		c.must(l.waitAckedBy(0, 100), "after the restart of node %d", n.number)
		c.measured("gap_ms", l.silence(0, began))
	}
}

// leaderFrozen measures when a client that knows nothing writes again, which comes when there is another leader.
func leaderFrozen(c *cluster, l *load, _ int) {
	n := c.leader(l, 0)
	began := time.Now()
	c.pause(n)
	c.freshWrite(l, n, began)
}

// freshWrite has a new client write to partition 0 as soon as the others name another leader than n. It does not ask n, which would say nothing: how long a client waits for that is its own business.
func (c *cluster) freshWrite(l *load, n *node, began time.Time) {
	c.Helper()
	next := c.leader(l, 0, n)
	c.measured("other_leader_ms", time.Since(began))
	c.must(l.waitAckedBy(l.produce(next, durableModes[0], kgo.SeedBrokers(next.kafka)), 1), "a new client")
	c.measured("fresh_write_ms", time.Since(began))
}

// leaderUnheard: the controller gives its partitions to others, while it goes on to be asked for acknowledgements, and followers still answer it.
func leaderUnheard(c *cluster, l *load, _ int) {
	c.must(poll("all voters", c.votersHeard), "before the cut") // else it costs the controller its majority, and the next one hears everybody
	active := c.active()
	n := c.any(c.except(active))
	began := time.Now()
	c.isolate(n, active)
	c.measured("fenced_ms", c.outOfService(n, active, began))
	elapse(c.between(0, time.Second))
}

// leaderOversleeps has several producers wait at a leader that sleeps. What it finds when it wakes it may not acknowledge, unless the records are in the log that the others have written since.
func leaderOversleeps(c *cluster, l *load, _ int) {
	for range 8 {
		c.must(l.waitAckedBy(l.produce(c.nodes[0], durableModes[1]), 1), "one more producer")
	}
	n := c.leader(l, 0)
	began := time.Now()
	wake := c.pause(n)
	c.freshWrite(l, n, began)
	elapse(time.Until(began.Add(2 * session)))
	wake()
}

// session is how long the active controller waits for the heartbeat of a broker whose connection stands.
const session = 2 * time.Second

// leadersElected moves leaderships away by restarts, and asks for the preferred leaders all the time.
func leadersElected(c *cluster, l *load, _ int) {
	began := time.Now()
	for _, n := range c.nodes {
		n.stop()
		c.did("restart node %d", n.number)
		c.start(n)
		c.must(poll("preferred leaders", func() bool { return c.preferred(l, n) }), "elect node %d", n.number)
	}
	c.must(l.waitAckedBy(0, 100), "after the elections")
	c.measured("gap_ms", l.silence(0, began))
}

// preferred asks for the preferred leaders, and tells whether a node leads those partitions again that it is the first replica of.
func (c *cluster) preferred(l *load, n *node) bool {
	c.Helper()
	conn, err := dialRaw(c.nodes[0].kafka)
	c.must(err, "dial")
	defer conn.close()
	req, resp := kmsg.NewPtrElectLeadersRequest(), kmsg.NewPtrElectLeadersResponse()
	req.Version, req.TimeoutMillis = 2, int32(patience.Milliseconds())
	c.must(conn.call(req, resp), "elect leaders")
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil && !errors.Is(err, kerr.NotController) {
		c.Fatalf("elect leaders: %v", err)
	}
	for p := range l.parts {
		if leader, _, err := c.nodes[0].leaderOf(l.topic, p); err != nil || l.copies[int(p)%len(l.copies)] == n && leader != n.number {
			return false
		}
	}
	return true
}
