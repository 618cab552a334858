package replica

import (
	"testing"
	"testing/synctest"

	"ottla/protocol"
	"ottla/protocol/config"
)

// A follower that is proposed for the in-sync set counts before the set has changed: were it held back from then on, everybody who writes would wait for the throttle.
func TestWhoCountsIsNotThrottled(t *testing.T) {
	for _, side := range []string{"leader", "follower"} {
		t.Run(side, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1}, 1)...)
				f.apply(setConfig(config.Topic, "t", side+".replication.throttled.replicas", "0:1,0:2"), setConfig(config.Broker, "", side+".replication.throttled.rate", "1"))
				f.produce(1, 1)
				f.exchange(2, 1)
				f.exchange(2, 1) // the follower tells that it has everything
				f.produce(1, 1)
				f.exchange(2, 1)
				if end := f.part(2).log.LogEndOffset(); end != 2 {
					t.Errorf("the follower ends at %d", end)
				}
				f.exchange(2, 1)
				if high := protocol.Offset(f.part(1).highWatermark.Load()); high != 2 {
					t.Errorf("%d is committed", high)
				}
			})
		})
	}
}
