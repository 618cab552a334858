//go:build faults

package faults

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactionCases are transactions whose coordinators, leaders and clients fail. What single producers meet is in producers_test.go.
func transactionCases() []fault {
	return []fault{
		{id: "F01", name: "the answer to an idempotent batch is lost with the leader, and the last five batches are sent again", runs: 3, run: alone(3, sentAgain)},
		{id: "F02", name: "producer snapshots are gone after a crash", runs: 1, run: alone(1, snapshotsGone)},
		{id: "F03", name: "sequence numbers start again from 0, and the leader is killed", runs: 1, run: alone(3, sequencesWrap)},
		{id: "F04", name: "records are read, processed and written exactly once, and brokers are killed", runs: 3, run: makersKilled},
		{id: "F05", name: "a producer is replaced in the middle of a transaction, and goes on", runs: 3, run: alone(3, instanceReplaced)},
		{id: "F06", name: "a transaction's coordinator is killed in each of its states", needs: []need{failpoints}, runs: 1, run: coordinatorsKilled},
		{id: "F07", name: "a transaction's coordinator is restarted in order, and another one goes on", runs: 2, run: alone(3, coordinatorMoves)},
		{id: "F08", name: "a batch of an aborted transaction comes when the next one is open", runs: 10, run: alone(3, lateWrite)},
		{id: "F09", name: "a commit comes again when the next transaction is open", runs: 10, run: alone(3, lateEnd)},
		{id: "F10", name: "a producer vanishes in the middle of a transaction", runs: 1, run: alone(3, producerVanishes)},
		{id: "F11", name: "two producers use one transactional id", runs: 1, run: repeat(3, hijacked, quickAborts...)},
		{id: "F12", name: "a partition's leader is killed between a transaction's records and its marker", runs: 3, run: alone(3, leaderDiesBefore)},
		{id: "F13", name: "transfers between ten accounts, while everything happens to the nodes", runs: 1, run: transfers},
		{id: "F14", name: "many transactions overlap, and are aborted, over several segments", runs: 1, run: alone(1, abortedInOrder)},
		{id: "F15", name: "a marker is lost with an unclean election, and an administrator ends the transaction", runs: 1, run: repeat(3, markerLost, quickAborts...)},
	}
}

// transfers goes on until so many transactions were committed as TRANSACTIONS says; without it for three troubles. Every 20,000 are judged, in a cluster of their own.
func transfers(r *rig) {
	total := 0
	if s := os.Getenv("TRANSACTIONS"); s != "" {
		var err error
		total, err = strconv.Atoi(s)
		r.must(err, "TRANSACTIONS")
	}
	const judged = 20_000
	tellers := 4
	if total > 0 {
		tellers = 20
	}
	for done := 0; ; {
		c := r.cluster(3, quickAborts...)
		a := c.accounts(tellers, tellers)
		c.suffer(3, troubles())
		for done+int(a.committed.Load()) < total && a.committed.Load() < judged {
			elapse(c.between(0, 5*time.Second))
			c.suffer(1, troubles())
		}
		c.must(a.waitCommitted(50), "after the faults")
		c.end()
		if done += int(a.committed.Load()); done >= total {
			return
		}
	}
}

// makersKilled kills who coordinates the group, who coordinates a transaction, and who leads what is written to.
func makersKilled(r *rig) {
	c := r.cluster(3, quickAborts...)
	a := c.accounts(2, 2)
	for run := range r.runs {
		switch run % 3 {
		case 0:
			c.killBriefly(c.coordinator(ofGroups, a.name))
		case 1:
			c.killBriefly(c.coordinator(ofTransactions, a.idOf(4)))
		case 2:
			c.killBriefly(c.leader(&load{topic: a.made}, 0))
		}
		c.heal()
		c.must(a.waitCommitted(30), "after the kill")
	}
	c.end()
}

// moment is a state of a transaction in which its coordinator is killed.
type moment struct {
	name string
	// held is a failpoint of every node but the coordinator, or of all, by which the transaction gets no further: what they cannot write to, of six partitions.
	held      func(topic string) string
	everybody bool
	ends      bool // before the kill the producer asks for the commit, and
	answered  bool // is told that it is decided
	over      bool // the markers are written
}

var moments = []moment{
	{name: "ongoing"},
	{name: "being decided", held: func(string) string { return slowFlushes("__transaction_state", time.Second) }, ends: true},
	{name: "decided", held: func(topic string) string { return "delay=1s:write:" + topic + "-*/*.log" }, everybody: true, ends: true, answered: true},
	{name: "half told", held: func(topic string) string { return "delay=1s:write:" + topic + "-[012]/*.log" }, everybody: true, ends: true, answered: true},
	{name: "complete", ends: true, answered: true, over: true},
}

// coordinatorsKilled kills one in each state. Whatever was answered stands; else the producer asks the next one.
func coordinatorsKilled(r *rig) {
	c := r.clusterOf("failpoint", r.folders(3), quickAborts...)
	for range r.runs {
		for _, m := range moments {
			c.killedWhen(m)
		}
	}
	c.end()
}

func (c *cluster) killedWhen(m moment) {
	c.Helper()
	topic := c.replicated(6)
	x := c.begun("id of "+topic, c.rnd.IntN(2) == 0)
	var want []string
	for p := range int32(6) {
		want = append(want, "in partition "+strconv.Itoa(int(p)))
		x.put(topic, p, want[p])
	}
	n := c.coordinator(ofTransactions, x.id)
	held := c.except(n)
	if m.everybody {
		held = c.nodes
	}
	if m.held != nil {
		for _, h := range held {
			h.setFailpoints(m.held(topic))
		}
	}
	c.note("a transaction is %s", m.name)
	told := make(chan error, 1)
	if m.ends {
		again := *x // of before the end: who asks once more has heard nothing
		go func() { told <- again.end(true) }()
	}
	if m.answered {
		c.must(<-told, "commit")
	} else {
		elapse(c.between(0, 50*time.Millisecond))
	}
	if m.over {
		c.settled(topic)
	} else if m.answered {
		elapse(c.between(0, 100*time.Millisecond)) // the partitions that can be told are
	}
	c.kill(n)
	for _, h := range c.except(n) {
		h.setFailpoints("")
	}
	if m.ends && !m.answered {
		<-told
	}
	x.finish(true) // also for the second time
	c.holds(topic, want...)
	c.heal()
}

// coordinatorMoves restarts the coordinator in order, in the middle of a transaction; what it knew the next one knows.
func coordinatorMoves(c *cluster, topic string) {
	other := c.replicated(1)
	x := c.begun("id of "+topic, c.rnd.IntN(2) == 0)
	x.put(topic, 0, "before")
	n := c.coordinator(ofTransactions, x.id)
	c.did("restart node %d", n.number)
	n.stop()
	x.put(other, 0, "after")
	c.start(n)
	x.finish(true)
	c.holds(topic, "before")
	c.holds(other, "after")
}

// hijacked: whoever begins shuts the other one out, and nothing of both is ever in one transaction.
func hijacked(c *cluster) {
	a := c.accounts(1, 1)
	for i := range uint32(2) {
		rnd := rand.New(rand.NewPCG(c.rnd.Uint64(), 7))
		a.writers.Go(func() { a.rawTeller(100+i, "hijacked "+a.bank, rnd) })
	}
	c.did("two producers begin with one id")
	elapse(2 * time.Second)
	c.must(a.waitCommitted(50), "beside the two")
}

// markerLost: a replica that lacks a transaction's marker leads by force. The coordinator has done its part, so an administrator finds what is open, and ends it as kafka-transactions does.
func markerLost(c *cluster) {
	behind, ahead, via := c.nodes[0], c.nodes[1], c.nodes[2]
	topic := c.name("unclean")
	ask, err := dialRaw(via.kafka)
	c.must(err, "dial")
	defer ask.close()
	c.must(ask.createOn(topic, 1, ahead.number, behind.number), "create")
	l := &load{rig: c.rig, topic: topic, parts: 1, judged: true, copies: []*node{ahead, behind}}
	c.inSyncAre(l, 2)
	x := c.begun("id of "+topic, false)
	x.put(topic, 0, "in both replicas")
	back := c.kill(behind)
	c.inSyncAre(l, 1)
	x.finish(true)
	c.holds(topic, "in both replicas")
	c.kill(ahead)
	back()
	c.must(behind.awaitReady(), "start")
	c.must(poll("an unclean leader", func() bool { return ask.electUncleanly(topic) == nil }), "elect")
	c.did("node %d is made leader without the marker", behind.number)
	conn, err := behind.raw()
	c.must(err, "dial")
	var open kmsg.DescribeProducersResponseTopicPartitionActiveProducer
	c.must(poll("the open transaction", func() bool {
		open, err = conn.openTransaction(topic)
		return err == nil && open.CurrentTxnStartOffset >= 0
	}), "find: %v", err)
	// Any replica describes its producers, so the node may not know yet that it leads.
	c.must(poll("the new leader", func() bool {
		err = conn.abort(topic, open)
		return !errors.Is(err, kerr.NotLeaderForPartition)
	}), "abort")
	c.must(err, "abort")
	c.holds(topic)
	c.heal()
	c.inSync(l)
	l.ends = c.settled(topic)[topic]
	c.loads = append(c.loads, l)
}

// openTransaction is the producer of a topic's first partition that has written there.
func (c *rawConn) openTransaction(topic string) (p kmsg.DescribeProducersResponseTopicPartitionActiveProducer, err error) {
	req, resp := kmsg.NewPtrDescribeProducersRequest(), kmsg.NewPtrDescribeProducersResponse()
	req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	if err := c.call(req, resp); err != nil {
		return p, err
	}
	found := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(found.ErrorCode); err != nil {
		return p, err
	}
	i := slices.IndexFunc(found.ActiveProducers, func(p kmsg.DescribeProducersResponseTopicPartitionActiveProducer) bool {
		return p.CurrentTxnStartOffset >= 0
	})
	if i < 0 {
		return p, kerr.InvalidTxnState
	}
	return found.ActiveProducers[i], nil
}

// abort writes the marker that a transaction lacks.
func (c *rawConn) abort(topic string, of kmsg.DescribeProducersResponseTopicPartitionActiveProducer) error {
	req, resp := kmsg.NewPtrWriteTxnMarkersRequest(), kmsg.NewPtrWriteTxnMarkersResponse()
	req.Version = 1
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch = of.ProducerID, int16(of.ProducerEpoch), max(0, of.CoordinatorEpoch)
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{0}}}
	req.Markers = append(req.Markers, m)
	if err := c.call(req, resp); err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Markers[0].Topics[0].Partitions[0].ErrorCode)
}
