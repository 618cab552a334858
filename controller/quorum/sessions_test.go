package quorum

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/decide"
	"ottla/protocol"
)

// registerBroker has a node's broker registered.
func (c *cluster) registerBroker(n *node) protocol.BrokerEpoch {
	c.t.Helper()
	return c.registerProcess(n, 1)
}

// registerProcess registers one process of a broker; they count from 1.
func (c *cluster) registerProcess(n *node, process byte) protocol.BrokerEpoch {
	c.t.Helper()
	req := brokerRegistration(n.id, process)
	r := c.request(req).(*kmsg.BrokerRegistrationResponse)
	if r.ErrorCode != 0 {
		c.t.Fatalf("broker %d is not registered: %d", n.id, r.ErrorCode)
	}
	return protocol.BrokerEpoch(r.BrokerEpoch)
}

func brokerRegistration(id protocol.BrokerID, process byte) *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.Version, req.BrokerID, req.ClusterID, req.IncarnationID = 4, int32(id), "the-cluster", [16]byte{process, byte(id)}
	l := kmsg.NewBrokerRegistrationRequestListener()
	l.Name, l.Host, l.Port = "PLAINTEXT", "localhost", 9092
	req.Listeners, req.LogDirs = append(req.Listeners, l), append(req.LogDirs, [16]byte{2, byte(id)})
	for name, r := range decide.Supported() {
		f := kmsg.NewBrokerRegistrationRequestFeature()
		f.Name, f.MinSupportedVersion, f.MaxSupportedVersion = name, r.Min, r.Max
		req.Features = append(req.Features, f)
	}
	return req
}

func (c *cluster) beat(n *node, epoch protocol.BrokerEpoch) {
	c.t.Helper()
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = int32(n.id), int64(epoch), int64(n.shown.Offset())
	if r := c.request(req).(*kmsg.BrokerHeartbeatResponse); r.ErrorCode != 0 {
		c.t.Fatalf("heartbeat of broker %d: %d", n.id, r.ErrorCode)
	}
}

func (c *cluster) fenced(n *node) bool { return c.awaitLeader().shown.Broker(n.id).Fenced }

// TestSilentBrokersAreFenced: who is heard of stays in service, who is not is fenced after a session, and a new leader gives everybody one of its own.
func TestSilentBrokersAreFenced(t *testing.T) {
	const session = 2 * time.Second
	c := newCluster(t, 11)
	c.session = session
	for n := range 3 {
		c.add(n > 0)
	}
	c.run(1)
	c.grow(1)
	first, epochs := c.leader(), map[*node]protocol.BrokerEpoch{}
	for _, n := range c.nodes {
		epochs[n] = c.registerBroker(n)
	}
	pass := func(d time.Duration, beating ...*node) {
		for range int(d / (session / 4)) {
			for _, n := range beating {
				c.beat(n, epochs[n])
			}
			c.run(int(session / 4 / tick))
		}
	}
	two, three := c.nodes[1], c.nodes[2]
	pass(session, two, three)
	if c.fenced(two) || c.fenced(three) {
		t.Fatal("who is heard of is fenced")
	}
	pass(session+session/2, three)
	if !c.fenced(two) || c.fenced(three) {
		t.Fatalf("broker 2 is fenced: %v; broker 3: %v", c.fenced(two), c.fenced(three))
	}
	pass(session/2, two, three)
	if c.fenced(two) {
		t.Fatal("broker 2 is heard of again, and fenced")
	}

	// The leader dies, and its broker with it.
	first.kill()
	c.until("another one leads", func() bool { return c.leader() != nil && c.leader() != first })
	pass(session/2, two, three)
	if c.fenced(first) {
		t.Fatal("a new leader fences before a session is over")
	}
	pass(session, two, three)
	if !c.fenced(first) || c.fenced(two) || c.fenced(three) {
		t.Fatalf("fenced: %v, %v, %v", c.fenced(first), c.fenced(two), c.fenced(three))
	}
	if !c.leader().soleVoter() && c.leader().Deadline().IsZero() {
		t.Error("nothing is timed")
	}
}

// TestASoleVoterWatchesBrokers: it does not tick, but sessions end.
func TestASoleVoterWatchesBrokers(t *testing.T) {
	c := newCluster(t, 12)
	c.session = 2 * time.Second
	n := c.add(false)
	c.registerBroker(n)
	if !n.Deadline().IsZero() {
		t.Fatal("its own broker is waited for")
	}
	other := &node{id: 2, shown: n.shown}
	c.registerBroker(other)
	at := n.Deadline()
	if at.IsZero() || at.After(c.now.Add(c.session)) {
		t.Fatalf("deadline %v, now is %v", at, c.now)
	}
	for end := c.now.Add(c.session); !at.IsZero() && at.Before(end); at = n.Deadline() {
		c.now = at
		n.Expire(at)
		n.turn()
	}
	n.Expire(at)
	if len(n.sessions.fence) != 0 {
		t.Fatal("who was never in service is fenced")
	}
	if !n.Deadline().IsZero() {
		t.Fatal("who is fenced is waited for")
	}
}

// soleVoterWithBrokers has brokers 2, 3 and 4 in service. They are not members of the quorum.
func soleVoterWithBrokers(t *testing.T) (n *node, heartbeat func(protocol.BrokerID)) {
	c := newCluster(t, 13)
	c.session = 2 * time.Second
	n = c.add(false)
	heartbeat = func(id protocol.BrokerID) {
		epoch := int64(n.shown.Broker(id).Epoch)
		n.ask(&kmsg.BrokerHeartbeatRequest{BrokerID: int32(id), BrokerEpoch: epoch, CurrentMetadataOffset: epoch})
	}
	for _, id := range []protocol.BrokerID{2, 3, 4} {
		c.registerBroker(&node{id: id})
		heartbeat(id)
	}
	return n, heartbeat
}

// After a pause of the whole process, the driver can run before the heartbeats are read from their sockets.
func TestAPausedProcessFencesOnlySilentBrokers(t *testing.T) {
	for pause := 2 * time.Second; pause < 3200*time.Millisecond; pause += 70 * time.Millisecond {
		for _, timerFirst := range []bool{true, false} {
			n, heartbeat := soleVoterWithBrokers(t)
			n.c.now = n.c.now.Add(pause)
			if timerFirst {
				n.Expire(n.c.now)
			}
			for range 9 {
				heartbeat(2)
				n.c.run(10)
				if n.shown.Broker(2).Fenced || n.shown.Broker(3).Fenced {
					t.Fatalf("a pause of %v has fenced a live broker", pause)
				}
				heartbeat(3)
			}
			if !n.shown.Broker(4).Fenced {
				t.Fatalf("a silent broker is in service a session after a pause of %v", pause)
			}
		}
	}
}

func TestRepeatedPausesKeepNoDeadBrokerInService(t *testing.T) {
	for _, pause := range []time.Duration{1100 * time.Millisecond, 2500 * time.Millisecond} {
		n, _ := soleVoterWithBrokers(t)
		for range 6 {
			n.c.now = n.c.now.Add(pause - tick)
			n.c.run(1)
		}
		if !n.shown.Broker(2).Fenced {
			t.Errorf("pauses of %v keep a dead broker in service", pause)
		}
	}
}

func TestAnIdleSoleVoterFencesAfterOneSession(t *testing.T) {
	n, _ := soleVoterWithBrokers(t)
	for began := n.c.now; !n.shown.Broker(2).Fenced; {
		n.c.now = n.Deadline().Add(time.Millisecond)
		if waited := n.c.now.Sub(began); waited > n.c.session+tick {
			t.Fatalf("a silent broker is in service after %v", waited)
		}
		n.Expire(n.c.now)
		n.turn()
		n.c.deliver()
	}
}

func TestAPauseGivesALostBrokerNoMoreTime(t *testing.T) {
	n, _ := soleVoterWithBrokers(t)
	n.c.now = n.c.now.Add(1100 * time.Millisecond)
	n.Lost(n.c.now, 2, n.shown.Broker(2).Epoch)
	n.c.run(1)
	if !n.shown.Broker(2).Fenced {
		t.Error("the lost broker is in service")
	}
}
