package replica

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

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
				if high := protocol.Offset(f.part(1).high.Load()); high != 2 {
					t.Errorf("%d is committed", high)
				}
			})
		})
	}
}

func TestTheLeaderBacksOffOnlyWithoutAThrottle(t *testing.T) {
	var limits throttles
	limits.out.rate = math.MaxInt64
	now, throttled := time.Now(), &Partition{}
	throttled.flags.set(pacedCopy, true)
	until := now.Add(time.Second)
	limits.backOffUntil.Store(&until)
	if at := limits.nextChunk(&Partition{}, now); !at.Equal(until) {
		t.Errorf("the next chunk is due at %v, want %v", at, until)
	}
	if at := limits.nextChunk(&Partition{}, until); !at.IsZero() {
		t.Errorf("the next chunk is held until %v after the pause", at)
	}
	if at := limits.nextChunk(throttled, now); !at.IsZero() {
		t.Errorf("a partition with a throttle of its own is held until %v", at)
	}
}
