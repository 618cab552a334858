package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/purgatory"
	"ottla/protocol"
)

type ignoredWake struct{}

func (ignoredWake) Wake() {}

// acknowledges tells whether a producer with acks=all whose records end at end would be answered at once.
func acknowledges(p *Partition, end protocol.Offset) bool {
	var w purgatory.Waiter
	purgatory.New().Start(&w, ignoredWake{}, time.Time{})
	w.Offset(p.Waiters(), end)
	w.Arm(0)
	return w.Finish() == purgatory.Reached
}

func TestLeaderThatLostCommittedRecordsAsFollowerWaitsForTheISR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1)...)
		replicate := func(follower, leader protocol.BrokerID) {
			for range 4 {
				f.exchange(follower, leader)
			}
		}
		f.produce(1, 10)
		replicate(2, 1)
		f.expect("broker 3 lags", [2]protocol.Offset{10, 10}, [2]protocol.Offset{10, 10}, [2]protocol.Offset{0, 0})
		f.change(3, 3) // unclean
		f.produce(3, 2)
		replicate(2, 3)
		f.insync(3, 2)
		f.change(2, 2, 3)
		f.produce(2, 1)
		if end := f.part(2).log.LogEndOffset(); end != 3 {
			t.Fatalf("the new leader's log ends at %d, want 3", end)
		}
		if acknowledges(f.part(2), 3) {
			t.Error("a record is acknowledged that only the leader has")
		}
		replicate(3, 2)
		if !acknowledges(f.part(2), 3) {
			t.Error("a record is not acknowledged that the whole ISR has")
		}
	})
}
