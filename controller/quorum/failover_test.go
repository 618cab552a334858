package quorum

import (
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
)

// TestForgottenLeaderIsReplacedAtOnce: the voters that know it gone do not wait for the election timeout, and do not split the votes.
func TestForgottenLeaderIsReplacedAtOnce(t *testing.T) {
	for seed := range uint64(30) {
		c := of(t, 100+seed, []int{3, 5}[seed%2])
		gone := c.leader()
		c.run(int(seed % 7))
		term := gone.term
		gone.kill()
		for _, n := range c.up() {
			n.Forget(gone.raftID)
			n.turn()
		}
		ticks := 0
		for ; c.leader() == nil; ticks++ {
			c.run(1)
		}
		if l := c.leader(); ticks > campaignTicks || l.term != term+1 {
			t.Errorf("seed %d: %d ticks, term %d after %d", seed, ticks, l.term, term)
		}
	}
}

// TestTheNextSuccessorTakesItsTurn: the first one is gone too.
func TestTheNextSuccessorTakesItsTurn(t *testing.T) {
	c := of(t, 11, 5)
	gone := c.leader()
	gone.kill()
	var first *node
	for _, n := range c.up() {
		n.Forget(gone.raftID)
		if n.election.failover.rounds < maxCampaigns {
			first = n
		}
	}
	first.kill()
	ticks := 0
	for ; c.leader() == nil; ticks++ {
		c.run(1)
	}
	if ticks > 3*campaignTicks {
		t.Errorf("%d ticks", ticks)
	}
}

// TestForgottenByMistake: a leader that is there stays, and so does its term.
func TestForgottenByMistake(t *testing.T) {
	c := of(t, 12, 3)
	l := c.leader()
	term := l.term
	for round := range 10 {
		for i, n := range c.nodes {
			if n != l && (round%2 == 0 || i == 1) {
				n.Forget(l.raftID)
				n.turn()
			}
		}
		c.run(40)
		c.retention(round + 1)
	}
	if c.leader() == nil || c.leader().term > term+10 {
		t.Errorf("leader %v", c.leader())
	}
	c.checkEqual()
	// One voter alone never gets the others to leave a leader that they hear.
	c = of(t, 13, 3)
	l, term = c.leader(), c.leader().term
	for range 20 {
		c.nodes[1].Forget(l.raftID)
		c.nodes[1].turn()
		c.run(10)
	}
	if c.leader() != l || l.term != term {
		t.Errorf("term %d became %d", term, c.leader().term)
	}
}

// TestSuccessorWaitsForWhoNoticesLater: voters do not find out at the same moment that the leader is gone. The last of them decides when there is another, not the next turn.
func TestSuccessorWaitsForWhoNoticesLater(t *testing.T) {
	for seed := range uint64(20) {
		c := of(t, 200+seed, 3)
		gone := c.leader()
		gone.kill()
		left := c.up()
		if seed%2 == 1 {
			left[0], left[1] = left[1], left[0]
		}
		for _, n := range left {
			c.run(2)
			n.Forget(gone.raftID)
			n.turn()
		}
		if c.run(1); c.leader() == nil {
			t.Errorf("seed %d: no leader", seed)
		}
	}
}

// TestSuccessorWithTheLongerLog: whose turn it is may lack an entry that the leader has sent to another. That one does not wait for its turn.
func TestSuccessorWithTheLongerLog(t *testing.T) {
	for seed := range uint64(20) {
		c := of(t, 300+seed, 3)
		gone := c.leader()
		ahead := c.up()[(slices.Index(c.up(), gone)+1+int(seed%2))%3]
		c.lose = func(_, to *node, m *pb.Message) bool { return m.GetType() == pb.MsgApp && to != ahead }
		gone.ask(propertyOf(1))
		c.deliver()
		gone.kill()
		for _, n := range c.up() {
			n.Forget(gone.raftID)
			n.turn()
		}
		c.lose = nil
		if c.run(2); c.leader() == nil {
			t.Errorf("seed %d: no leader", seed)
		}
	}
}
