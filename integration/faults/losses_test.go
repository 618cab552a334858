//go:build faults

package faults

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/faults/history"
)

// lossCases are replicas that lack, or may lack, the end of what others had: by a power cut of topics in memory, by choice, or since nobody waited for them.
func lossCases() []fault {
	return []fault{
		{id: "A06", name: "the power of all brokers is cut at one moment, ottla.durability=memory", needs: []need{loops}, runs: 1, run: allForget},
		{id: "A09", name: "a follower's disk becomes too slow, then the leader is killed", needs: []need{failpoints}, runs: 1, run: slowFollower},
		{id: "A16", name: "a replica that was not in sync is made leader, on purpose", runs: 1, run: repeat(3, uncleanLeader)},
		{id: "A18", name: "leaders are killed under acks=1 and acks=0", runs: 2, run: weaklyAcknowledged},
		{id: "C11-cluster", name: "every node is stopped in the middle of a write: all replicas have a torn end", needs: []need{mounts, failpoints}, runs: 1, run: tornEverywhere},
	}
}

// allForget: what was in memory alone may be lost, from the end only, the same everywhere, and somebody has to say so.
func allForget(r *rig) {
	for i := range r.runs {
		c := r.clusterOnVolumes(3, "")
		l := c.loadCopies(12, []mode{{acks: -1}, {acks: 1}, {acks: -1}}, c.nodes, "ottla.durability", "memory")
		r.writeback(writebacks[i%len(writebacks)])
		elapse(r.between(10*time.Millisecond, 2*time.Second))
		c.cutPower(c.nodes...)
		l.halt()
		c.heal()
		c.inSync(l)
		h := l.history()
		verdict, lost := history.Suffix(h)
		r.hear(verdict)
		r.outcome.Counts.Add(h.Counts())
		r.outcome.Figures["lost"] += float64(lost)
		if lost > 0 && !slices.ContainsFunc(c.nodes, func(n *node) bool { return n.reportsLoss(l.topic) }) {
			r.Errorf("unreported: %d acknowledged records of %s are lost, and no node says that any may be", lost, l.topic)
		}
		l.judged = true
		c.end()
	}
}

// slowFollower: whoever cannot keep up is in sync no longer, and so cannot lead when the leader dies. What is visible never becomes less.
func slowFollower(r *rig) {
	for range r.runs {
		c := r.clusterOf("failpoint", r.folders(3), "replica.lag.time.max.ms=1000")
		l := c.loadCopies(1, durableModes[:2], c.nodes)
		leader := c.leader(l, 0)
		slow := c.any(c.except(leader))
		ends := c.watchEnd(l)
		c.did("every sync of node %d takes 2 s", slow.number)
		slow.setFailpoints(slowFlushes(l.topic, 2*time.Second))
		c.inSyncAre(l, 2)
		c.must(l.waitAckedBy(1, 100), "without the slow follower")
		began := time.Now()
		c.kill(leader)
		if next := c.leader(l, 0, leader); next == slow {
			c.Errorf("node %d leads, and was not in sync", slow.number)
		}
		slow.setFailpoints("")
		c.must(l.waitAckedBy(1, 100), "by the next leader")
		c.measured("gap_ms", l.silence(1, began))
		ends()
		c.end()
	}
}

// slowFlushes returns the failpoints that delay a topic's flushes. Those of small appends sync only the redo log.
func slowFlushes(topic string, delay time.Duration) string {
	action := "delay=" + delay.String() + ":sync:"
	return action + topic + "-*/*.log;" + action + "ottla.redo-*"
}

// watchEnd asks for the end of partition 0 all the time, whoever leads it, and demands that it never falls: what consumers can see stays.
func (c *cluster) watchEnd(l *load) (done func()) {
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		pause := time.NewTicker(5 * time.Millisecond)
		defer pause.Stop()
		highest := int64(0)
		var to *route
		defer func() { to.close() }()
		for {
			select {
			case <-stop:
				return
			case <-pause.C:
			}
			if to == nil {
				to = l.route()
				continue
			}
			end, err := to.end(l.topic)
			switch {
			case err != nil:
				to.close()
				to = nil
			case end < highest:
				c.Errorf("offset-regress: the end of %s-0 was %d, and is %d", l.topic, highest, end)
				return
			default:
				highest = end
			}
		}
	}()
	done = sync.OnceFunc(func() { close(stop); <-stopped })
	c.Cleanup(done)
	return done
}

// end asks the first leader for the end of partition 0.
func (r *route) end(topic string) (int64, error) {
	address := r.leaders[0].address
	c := r.conns[address]
	if c == nil {
		var err error
		if c, err = dialRaw(address); err != nil {
			return 0, err
		}
		r.conns[address] = c
	}
	return c.offsetAt(topic, 0, latest)
}

// uncleanLeader has the only replica that is left lead, which lacks the second half of what was acknowledged. The other one has to give that up, and say so, and a consumer that has read it is told that its offset is not there.
func uncleanLeader(c *cluster) {
	behind, ahead, via := c.nodes[0], c.nodes[1], c.nodes[2]
	topic := c.name("unclean")
	ask, err := dialRaw(via.kafka)
	c.must(err, "dial")
	defer ask.close()
	c.must(ask.createOn(topic, 1, ahead.number, behind.number), "create")
	l := &load{topic: topic, parts: 1}
	const half = 20
	put := func(n *node, what string) {
		c.Helper()
		for i := range half {
			_, err := n.produce(topic, 0, plainBatch(fmt.Sprint(what, i)))
			c.must(err, "%s", what)
			c.outcome.Counts.Acked++
		}
	}
	c.inSyncAre(l, 2)
	put(ahead, "both have ")
	back := c.kill(behind)
	c.inSyncAre(l, 1)
	put(ahead, "one has ")
	ahead.hangUp()
	c.kill(ahead)
	back()
	c.must(behind.awaitReady(), "start")
	if leader, _, err := via.leaderOf(topic, 0); err != nil || leader == behind.number {
		c.Errorf("node %d leads, which lacks what was acknowledged: %v", leader, err)
	}
	c.must(poll("an unclean leader", func() bool { return ask.electUncleanly(topic) == nil }), "elect")
	c.did("node %d is made leader of what it lacks a half of", behind.number)
	c.must(poll("records for the unclean leader", func() bool {
		_, err := behind.produce(topic, 0, plainBatch("only the unclean leader has"))
		return err == nil
	}), "produce")
	if _, err := behind.fetch(topic, 0, 2*half); !errors.Is(err, kerr.OffsetOutOfRange) {
		c.Errorf("a consumer that has read what is lost is told %v", err)
	}
	c.heal()
	c.inSyncAre(l, 2)
	if !behind.reportsLoss(topic) {
		c.Errorf("unreported: node %d leads without what was committed\n%s", behind.number, behind.tail())
	}
	end, err := behind.end(topic, 0)
	c.must(err, "end")
	if end <= half || end >= 2*half {
		c.Errorf("the log ends at %d; %d were in both replicas", end, half)
	}
	l.rig, l.judged, l.copies, l.ends = c.rig, true, []*node{ahead, behind}, map[int32]int64{0: end}
	c.loads = append(c.loads, l)
}

// electUncleanly has any replica lead that there is, if there is no leader.
func (c *rawConn) electUncleanly(topic string) error {
	req, resp := kmsg.NewPtrElectLeadersRequest(), kmsg.NewPtrElectLeadersResponse()
	req.Version, req.ElectionType, req.TimeoutMillis = 2, 1, int32(patience.Milliseconds())
	t := kmsg.NewElectLeadersRequestTopic()
	t.Topic, t.Partitions = topic, []int32{0}
	req.Topics = append(req.Topics, t)
	if err := c.call(req, resp); err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// weaklyAcknowledged: records that nobody waited for may be lost, those that were waited for may not; and whatever is there is the same everywhere, and there once.
func weaklyAcknowledged(r *rig) {
	c := r.cluster(3)
	l := c.loadCopies(12, []mode{durableModes[0], {acks: 1}, {acks: 0}, {acks: 1}}, c.nodes)
	for range r.runs {
		c.killBriefly(c.leader(l, r.rnd.Int32N(l.parts)))
		c.heal()
		c.must(l.waitAcked(100), "after the kill")
		c.inSync(l)
	}
	c.end()
}

// tornEverywhere has each node end when half of a batch is written, and start as if the power had gone: with another boot id, and with all that the kernel had written back by chance.
func tornEverywhere(r *rig) {
	for range r.runs {
		c := r.clusterOf("failpoint", r.folders(3))
		l := c.loadCopies(4, durableModes[:2], c.nodes)
		for _, n := range c.nodes {
			n.setFailpoints(fmt.Sprintf("tear:write:%s-*/*.log:%d", l.topic, 1+r.rnd.IntN(50)))
		}
		c.must(poll("torn writes", func() bool { return len(c.running()) < 2 }), "the nodes go on")
		for _, n := range c.nodes { // the last one is written to no more
			c.kill(n)
			n.newBoot()
		}
		c.heal()
		c.must(l.waitAcked(200), "after the cut")
		c.end()
	}
}
