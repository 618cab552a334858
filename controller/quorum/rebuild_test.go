package quorum

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

func TestUncommittedFencingStartsNoRebuildTimer(t *testing.T) {
	c := governed(t, 3)
	c.until("all nodes vote", func() bool { return len(c.voters()) == 3 && c.level() && !c.leader().changing() })
	first := c.leader()
	a := &arranged{c, map[protocol.BrokerID]protocol.BrokerEpoch{}}
	for _, b := range first.shown.Brokers() {
		a.epochs[b.ID] = b.Epoch
	}
	a.serveAll(3)
	a.place("t", 1, 1, 2)

	c.lose = func(from, to *node, _ *Message) bool { return from == first || to == first }
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.WantFence = 2, int64(a.epochs[2]), true
	first.ask(req)
	first.placement.reviewBy(c.now)
	first.turn()
	if !first.speculative.Broker(2).Fenced || first.shown.Broker(2).Fenced {
		t.Fatal("the fencing is not pending")
	}
	c.until("the others have a leader", func() bool { return c.leader() != nil && c.leader() != first })
	c.lose = nil
	c.until("the old leader has caught up", c.level)
	c.run(int(time.Minute / tick))
	if first.shown.Broker(2).Fenced {
		t.Fatal("the fencing has been committed")
	}
	if since, runs := first.rebuilding.downSince[2]; runs {
		t.Errorf("broker 2 is in service, but has counted as down for %v", c.now.Sub(since))
	}
}
