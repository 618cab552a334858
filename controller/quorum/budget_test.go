package quorum

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// TestLargeChangesLeaveTimeForOthers: however many of them wait, a turn decides or applies one, and the next one comes without a tick.
func TestLargeChangesLeaveTimeForOthers(t *testing.T) {
	c := of(t, 21, 3)
	l := c.leader()
	c.beat(l, c.registerBroker(l))
	c.checkEqual()
	var answers []*answer
	for i := range 4 {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = fmt.Sprint("wide-", i), 5000, 1
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Version, req.Topics = 7, append(req.Topics, topic)
		a := &answer{}
		l.Submit(protocol.Itself, req, func(resp kmsg.Response, err error) { *a = answer{resp, err} })
		answers = append(answers, a)
	}
	l.turn()
	one := l.Machine.budget.bytes
	if len(l.queue.waiting) != 3 || one < readyBytes {
		t.Fatalf("%d requests wait after a turn of %d bytes", len(l.queue.waiting), one)
	}
	c.lose = func(_, _ *node, _ *Message) bool {
		for _, n := range c.nodes {
			if n.Machine.budget.bytes >= readyBytes+one {
				t.Fatalf("node %d: a turn of %d bytes", n.id, n.Machine.budget.bytes)
			}
		}
		return false
	}
	for due := true; due; {
		due = false
		c.deliver()
		for _, n := range c.nodes {
			if !n.Deadline().After(c.now) {
				due = true
				n.turn()
			}
		}
	}
	for i, a := range answers {
		if a.resp == nil || a.resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != 0 {
			t.Errorf("request %d: %+v, %v", i, a.resp, a.err)
		}
	}
	if shown := c.nodes[2].shown.PartitionCount(); shown != 4*5000 {
		t.Errorf("a follower shows %d partitions", shown)
	}
}

// TestRequestsGatherWhileOneIsOnItsWay: those that come meanwhile follow it together, but for heartbeats, which let all go.
func TestRequestsGatherWhileOneIsOnItsWay(t *testing.T) {
	c := of(t, 14, 3)
	l := c.leader()
	first := l.ask(propertyOf(1))
	sent := l.lastIndex
	second, third := l.ask(propertyOf(2)), l.ask(propertyOf(3))
	if l.lastIndex != sent {
		t.Errorf("entry %d is sent before %d is committed", l.lastIndex, sent)
	}
	c.until("the first is answered", first.given)
	if l.lastIndex != sent+2 {
		t.Errorf("entries up to %d are sent when %d is committed", l.lastIndex, sent)
	}
	fourth := l.ask(propertyOf(4))
	l.ask(kmsg.NewPtrBrokerHeartbeatRequest())
	if l.lastIndex != sent+3 {
		t.Error("a heartbeat waits for a commit")
	}
	c.until("all are answered", func() bool { return second.given() && third.given() && fourth.given() })
}
