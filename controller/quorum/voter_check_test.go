package quorum

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestNoVoteForLostDisks: two learners lose their disks right after their last sign of life. With votes for them the cluster would never have a leader again.
func TestNoVoteForLostDisks(t *testing.T) {
	c := of(t, 9, 1)
	first, second := c.add(true), c.add(true)
	c.change(Change{first.raftID, Learner})
	c.change(Change{second.raftID, Learner})
	c.until("learners have the log", c.level)
	promotions := []Change{{first.raftID, Voter}, {second.raftID, Voter}}
	first.wipe()
	second.wipe()
	var outcome error
	l := c.leader()
	l.ChangeMembers(promotions, func(err error) { outcome = err })
	l.turn()
	if !l.changing() {
		t.Fatalf("it was not asked who is there: %v", outcome)
	}
	c.until("it is given up", func() bool { return outcome != nil })
	if !errors.Is(outcome, kerr.RequestTimedOut) {
		t.Errorf("outcome: %v", outcome)
	}
	c.retention(1)
}

// TestAHealthyVoterIsNotExchangedForALostOne: one voter of three is gone, and so is, since a moment ago, the learner that is to take the place of another one.
func TestAHealthyVoterIsNotExchangedForALostOne(t *testing.T) {
	c := of(t, 10, 3)
	learner := c.add(true)
	c.change(Change{learner.raftID, Learner})
	c.until("the learner has the log", c.level)
	l, lost, healthy := c.leader(), c.nodes[1], c.nodes[2]
	changes := []Change{{learner.raftID, Voter}, {healthy.raftID, Learner}}
	lost.wipe()
	learner.wipe()
	var outcome error
	l.ChangeMembers(changes, func(err error) { outcome = err })
	l.turn()
	c.until("it is given up", func() bool { return outcome != nil })
	if !errors.Is(outcome, kerr.RequestTimedOut) {
		t.Errorf("outcome: %v", outcome)
	}
	c.retention(1)
}

// TestRollCallEndsWithTheLeadership: whoever asked for the change hears of it.
func TestRollCallEndsWithTheLeadership(t *testing.T) {
	c := of(t, 11, 3)
	learner := c.add(true)
	c.change(Change{learner.raftID, Learner})
	c.until("the learner has the log", c.level)
	l := c.leader()
	answers := 0
	var outcome error
	c.lose = func(from, to *node, _ *Message) bool { return from == l || to == l }
	l.ChangeMembers([]Change{{learner.raftID, Voter}, {c.nodes[1].raftID, Learner}}, func(err error) { outcome, answers = err, answers+1 })
	l.turn()
	c.until("it leads no more", func() bool { return !l.leads })
	c.run(2 * int(voterCheckTicks))
	if answers != 1 || !errors.Is(outcome, ErrNotController) {
		t.Errorf("%d answers, %v", answers, outcome)
	}
}
