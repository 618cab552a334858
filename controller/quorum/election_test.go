package quorum

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/fitness"
	"ottla/log/vfs"
	"ottla/protocol"
)

// slowDisk has each sync of one node take some ticks. Meanwhile the node neither ticks, nor receives, nor sends.
type slowDisk struct {
	c       *cluster
	n       *node
	busy    int // ticks
	in, out []*Message
}

func (c *cluster) slowDown(n *node, ticks int) *slowDisk {
	d := &slowDisk{c: c, n: n}
	n.disk.Set(vfs.Rule{Ops: vfs.OpSync, Before: func() { d.busy += ticks }})
	c.lose = func(from, to *node, m *Message) bool {
		switch {
		case d.busy > 0 && from == n:
			d.out = append(d.out, m)
		case d.busy > 0 && to == n:
			d.in = append(d.in, m)
		default:
			return false
		}
		return true
	}
	return d
}

func (d *slowDisk) tick() {
	c := d.c
	c.now = c.now.Add(tick)
	d.busy = max(d.busy-1, 0)
	if d.busy == 0 {
		c.queue, d.out = append(c.queue, d.out...), nil
		waited := d.in
		d.in = nil
		c.deliver()
		for _, m := range waited {
			d.n.Step(m)
		}
	}
	for _, n := range c.up() {
		if n != d.n || d.busy == 0 {
			n.Expire(c.now)
			n.turn()
		}
	}
	c.deliver()
}

func TestElectionsBackOffUntilASlowVoterAnswersInTime(t *testing.T) {
	for seed := range uint64(12) {
		c := of(t, 400+seed, 3)
		gone := c.leader()
		term := gone.term
		gone.kill()
		disk := c.slowDown(c.up()[seed%2], []int{40, 40, 120}[seed%3])
		for n := range 5 {
			var a *answer
			for ticks := 0; a == nil || a.resp == nil; ticks++ {
				if ticks > int(2*time.Minute/tick) {
					t.Fatalf("seed %d: change %d is never committed", seed, n)
				}
				if l := c.leader(); l != nil && (a == nil || a.err != nil) {
					a = l.ask(propertyOf(n + 1))
				}
				disk.tick()
			}
		}
		if elections := c.up()[0].Status().Term - term; elections > 8 {
			t.Errorf("seed %d: %d elections", seed, elections)
		}
	}
}

func TestAFollowerWithASlowDiskWaitsAsLongForItsLeader(t *testing.T) {
	const syncTicks = 40
	c := of(t, 419, 3)
	l := c.leader()
	followers := slices.DeleteFunc(slices.Clone(c.up()), func(n *node) bool { return n == l })
	slow := followers[0]
	disk := c.slowDown(slow, syncTicks)
	l.ask(propertyOf(1))
	for range 2 * syncTicks {
		disk.tick()
	}
	followers[1].kill()
	c.lose = func(from, _ *node, _ *Message) bool { return from == l }
	c.run(syncTicks)
	if slow.Leader() != l.RaftID() {
		t.Error("the follower has given up its leader within the time of one of its own syncs")
	}
	c.run(2 * sickPatience * electionTicks)
	if slow.Leader() == l.RaftID() {
		t.Error("the follower never gives up a silent leader")
	}
}

func TestAPatientLeaderStillStepsDownWithoutAMajority(t *testing.T) {
	c := of(t, 420, 3)
	l := c.leader()
	l.election.patience = maxPatience
	c.lose = func(from, to *node, _ *Message) bool { return from == l || to == l }
	c.run((maxPatience + 2) * electionTicks)
	if l.leads {
		t.Error("the isolated node still leads")
	}
}

func TestAPatientLeaderStepsDownIfItsOnlyVoterCannotHearIt(t *testing.T) {
	const patience = 4
	c := of(t, 429, 3)
	l := c.leader()
	followers := slices.DeleteFunc(slices.Clone(c.up()), func(n *node) bool { return n == l })
	followers[0].kill()
	l.election.patience = patience
	c.lose = func(from, _ *node, _ *Message) bool { return from == l }
	l.ask(propertyOf(1))
	c.run((patience + 3) * electionTicks)
	if l.leads {
		t.Error("the node still leads, although it can commit nothing")
	}
}

func TestQuickCommitsEndTheBackOff(t *testing.T) {
	c := of(t, 421, 3)
	for _, n := range c.nodes {
		n.election.patience = maxPatience
	}
	for n := range 6 {
		c.retention(n + 1)
	}
	c.run(int(stableTicks))
	for _, n := range c.nodes {
		if got := n.patience(); got != 1 {
			t.Errorf("node %d has a patience of %d", n.id, got)
		}
	}
}

func TestNoBrokerStepsAsideWhileTheCrashedControllerCountsAsInService(t *testing.T) {
	c := newCluster(t, 423)
	c.govern, c.session = true, 2*time.Second
	for n := range 3 {
		c.add(n > 0)
	}
	for _, n := range c.nodes {
		c.register(n)
	}
	c.until("three voters", func() bool { return len(c.voters()) == 3 && !c.leader().changing() })
	epochs := map[*node]protocol.BrokerEpoch{}
	for _, n := range c.nodes {
		epochs[n] = c.registerBroker(n)
	}
	c.reportFitness(epochs, nil)
	crashed := c.leader()
	crashed.kill()
	c.until("a successor", func() bool { return c.leader() != nil && c.leader().mayDecide() })
	l := c.leader()
	sick := slices.DeleteFunc(c.up(), func(n *node) bool { return n == l })[0]
	for range 12 {
		c.reportFitness(epochs, sick)
		if l.shown.HasUnfit() && !l.shown.Broker(crashed.id).Fenced {
			t.Fatal("the sick broker has left its ISRs to a dead one")
		}
	}
	if l.shown.Unfit(sick.id) == nil {
		t.Error("the sick broker has not stepped aside after the crashed one was fenced")
	}
}

// reportFitness sends a heartbeat of each running node, and lets a quarter of a second pass. sick may be nil.
func (c *cluster) reportFitness(epochs map[*node]protocol.BrokerEpoch, sick *node) {
	for _, n := range c.up() {
		latency := time.Millisecond
		if n == sick {
			latency = time.Second
		}
		req := kmsg.NewPtrBrokerHeartbeatRequest()
		req.BrokerID, req.BrokerEpoch = int32(n.id), int64(epochs[n])
		req.CurrentMetadataOffset = int64(n.shown.Offset())
		steady := fitness.Latency{Sustained: latency, Typical: latency, Latest: latency}
		disk := fitness.Gauge{Latency: steady, Capacity: 1}
		(&fitness.Report{Disks: []fitness.Disk{{Gauge: disk}}}).AddTo(req)
		c.request(req)
	}
	c.run(10)
}

func TestASickActiveControllerHandsOverAndIsMarkedByItsSuccessor(t *testing.T) {
	c := newCluster(t, 422)
	c.govern, c.session = true, 2*time.Second
	for n := range 3 {
		c.add(n > 0)
	}
	epochs := map[*node]protocol.BrokerEpoch{}
	for _, n := range c.nodes {
		c.register(n)
	}
	c.until("three voters", func() bool { return len(c.voters()) == 3 && !c.leader().changing() })
	for _, n := range c.nodes {
		epochs[n] = c.registerBroker(n)
	}
	sick := c.leader()
	report := func(rounds int) {
		for range rounds {
			c.reportFitness(epochs, sick)
		}
	}
	c.watching = func() {
		if sick.leads && sick.speculative.HasUnfit() {
			t.Fatal("the sick node has written the mark itself")
		}
	}
	report(8)
	if l := c.leader(); l == sick || l.shown.Unfit(sick.id) == nil {
		t.Fatalf("node %d leads, and node %d has the mark %v", l.id, sick.id, l.shown.Unfit(sick.id))
	}

	c.set("ottla.step.aside.enable", "false")
	report(8)
	if slices.ContainsFunc(c.nodes, func(n *node) bool { return n.shown.HasUnfit() }) {
		t.Error("the mark outlives the setting")
	}
}
