package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// eagerFollower returns a fleet of two, and an exchange in which broker 2 fetches ahead if it may, and never flushes.
func eagerFollower(t *testing.T) (f *fleet, exchange func()) {
	f = newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
	s := f.brokers[2].Follow(1)
	s.FetchesAhead = func(*log.Log) bool { return true }
	return f, func() { f.must(s.ApplyResponse(f.answer(2, 1, s.NextRequest(true)))) }
}

func TestFetchingAheadAcknowledgesOnlyWhatIsFlushed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, exchange := eagerFollower(t)
		for range 3 {
			f.produce(1, 2)
			exchange()
		}
		exchange()
		f.expect("before the flush", [2]protocol.Offset{6, 0}, [2]protocol.Offset{6, 0})
		f.must(f.part(2).log.Flush())
		f.produce(1, 2)
		exchange()
		exchange()
		f.expect("after it", [2]protocol.Offset{8, 6}, [2]protocol.Offset{8, 6})
		f.must(f.part(2).log.Flush())
		exchange()
		f.expect("without further records", [2]protocol.Offset{8, 8}, [2]protocol.Offset{8, 8})
	})
}

func TestLagIsMeasuredByAcknowledgementsThatTrailTheLogEnd(t *testing.T) {
	s, from := isrState{followers: []followerState{{broker: 2, inISR: true}}}, &Subscription{broker: 2}
	now := time.Unix(1000, 0)
	play := func(kind peer.RequestKind, first, behind protocol.Offset) time.Duration {
		for end := first; end < first+60; end++ {
			now = now.Add(time.Second)
			s.recordFetch(from, &peer.PartitionRequest{Kind: kind, Offset: end - behind}, end, now)
		}
		return now.Sub(s.followers[0].caughtUpAt)
	}
	if lag := play(peer.AcknowledgeOnly, 2, 2); lag > 4*time.Second {
		t.Errorf("a follower that is two seconds behind lags by %v", lag)
	}
	if lag := play(peer.FetchOnly, 62, 0); lag < time.Minute {
		t.Errorf("a follower that has not flushed for a minute lags by %v", lag)
	}
}
