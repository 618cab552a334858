package replica

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/meta/fitness"
	"ottla/protocol"
)

func TestAFollowerThatHasSteppedAsideCopiesUnawaitedUntilItIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1)...)
		marked := f.image.Broker(3).Registration()
		image.SetUnfit(marked, &fitness.Mark{Cause: fitness.DiskSlow})
		f.apply(record.Of(marked))
		leader := f.brokers[1]
		exchange := func(follower protocol.BrokerID) {
			f.exchange(follower, 1)
			f.exchange(follower, 1)
			leader.checkISRs(time.Now())
			leader.sendISRChanges()
		}
		f.produce(1, 5)
		exchange(2)
		exchange(3)
		f.produce(1, 1)
		exchange(2)
		f.expect("3 is not waited for", [2]protocol.Offset{6, 6})
		exchange(3)
		if len(leader.proposals) > 0 || leader.Manager.isrMonitor.hasWork() {
			t.Fatalf("proposed %+v, or the partition is still watched", leader.proposals)
		}

		f.insync(1) // nothing is written, so 3 has no reason to fetch again
		leader.checkISRs(time.Now())
		leader.sendISRChanges()
		if len(leader.proposals) != 1 || fmt.Sprint(members(leader.proposals[0][0].ISR)) != "[1 2 3]" {
			t.Fatalf("proposed %+v", leader.proposals)
		}
	})
}

func TestAFollowerKnowsHowLongItsLeaderHasNotAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		follower := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...).brokers[2]
		silence := &follower.links.link(1).silence
		expect := func(after, want time.Duration) {
			t.Helper()
			silence.begin(time.Now()) // as each new connection does
			time.Sleep(after)
			if got := follower.Unanswered(1); got != want {
				t.Errorf("unanswered for %s, want %s", got, want)
			}
		}
		expect(time.Second, 0)
		expect(time.Second, 2*time.Second)
		silence.end()
		expect(time.Second, 0)
	})
}
