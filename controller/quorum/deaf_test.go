package quorum

import (
	"testing"
	"time"
)

func TestAPatientLeaderThatHearsNothingFencesNoBrokerAndSoonStepsDown(t *testing.T) {
	c := newCluster(t, 423)
	c.session = 2 * time.Second
	for n := range 3 {
		c.add(n > 0)
	}
	c.run(1)
	c.grow(1)
	for _, n := range c.nodes {
		c.register(n)
		epoch := c.registerBroker(n)
		c.until("the registration is known", c.level)
		c.beat(n, epoch)
	}
	deaf := c.leader()
	deaf.election.patience = maxPatience
	c.lose = func(_, to *node, _ *Message) bool { return to == deaf }
	c.run(int(c.session / tick))
	if deaf.HearsMajority() {
		t.Error("the leader takes its majority for granted after a whole session")
	}
	c.run(2 * electionTicks)
	if deaf.leads {
		t.Error("the leader has not stepped down")
	}
	successor := c.awaitLeader()
	for _, n := range c.nodes {
		if successor.speculative.Broker(n.id).Fenced {
			t.Errorf("broker %d is fenced", n.id)
		}
	}
}
