package replica

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/record"
	"ottla/log/vfs"
	"ottla/protocol"
)

// era is a leadership of broker 1 or 2 in an epoch of its own: first come records that the other one copies, then some that it does not.
type era struct {
	leader         protocol.BrokerID
	copied, lonely int
}

// forks are the forms in which the logs of two brokers can have parted. Broker 2 leads in the end, in one more epoch, and 1 follows.
var forks = []struct {
	name string
	eras []era
}{
	{"the follower is behind", []era{{1, 3, 0}, {2, 0, 4}}},
	{"the follower is ahead", []era{{1, 3, 4}}},
	{"the follower is ahead, and the leader has gone on", []era{{1, 3, 4}, {2, 0, 2}}},
	{"each has an epoch that the other has not", []era{{1, 3, 0}, {1, 0, 2}, {2, 0, 5}}},
	{"each has several of them, by turns", []era{{1, 3, 0}, {1, 0, 2}, {2, 0, 1}, {1, 0, 2}, {2, 0, 3}}}, // KIP-279
	{"no epoch is in both", []era{{1, 0, 3}, {2, 0, 4}}},
	{"no epoch is in both, and there are several", []era{{1, 0, 2}, {2, 0, 1}, {1, 0, 2}, {2, 0, 5}}},
	{"the leader has nothing", []era{{1, 0, 3}}},
	{"epochs without records lie between", []era{{1, 3, 0}, {2, 0, 0}, {1, 0, 2}, {2, 0, 0}, {2, 0, 1}}},
}

// TestA14LogsThatHaveParted (fault case A14): whatever the form, a follower cuts its log where the two parted, no lower, and then has the leader's, byte by byte. It is the same after a restart in between.
func TestA14LogsThatHaveParted(t *testing.T) {
	for _, c := range forks {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for _, restarts := range []bool{false, true} {
					f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
					common := f.parted(c.eras)
					f.change(2, 2)
					if restarts {
						f.restart(1, f.brokers[1].disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 1))
					}
					f.joins(common)
				}
			})
		})
	}
}

// parted plays the eras, and tells up to where both logs are the same.
func (f *fleet) parted(eras []era) (common protocol.Offset) {
	f.t.Helper()
	for _, e := range eras {
		f.change(int32(e.leader), int32(e.leader))
		for range e.copied {
			f.say(e.leader)
		}
		if other := 3 - e.leader; e.copied > 0 {
			f.exchange(other, e.leader)
			f.exchange(other, e.leader)
		}
		common += protocol.Offset(e.copied)
		for range e.lonely {
			f.say(e.leader)
		}
	}
	return common
}

// say appends a record that is like no other.
func (f *fleet) say(by protocol.BrokerID) {
	f.t.Helper()
	time.Sleep(time.Millisecond)
	f.produce(by, 1)
}

// joins has 1 follow 2 until it has everything, and demands that its log was never shorter than what both had.
func (f *fleet) joins(common protocol.Offset) {
	f.t.Helper()
	if _, err := f.brokers[2].Leader(topicID("t"), 0); err != nil {
		f.t.Fatal(err)
	}
	for range 10 {
		f.exchange(1, 2)
		l := f.part(1).log
		if end := l.LogEndOffset(); end < common {
			f.t.Fatalf("cut at %d; up to %d both had the same", end, common)
		}
		if err := l.Flush(); err != nil { // what a restart has found is told when it is synced
			f.t.Fatal(err)
		}
	}
	f.same(1, 2)
}

// same demands that two brokers have the same records.
func (f *fleet) same(a, b protocol.BrokerID) {
	f.t.Helper()
	x, y := f.part(a).log, f.part(b).log
	if x.LogEndOffset() != y.LogEndOffset() {
		f.t.Fatalf("%d ends at %d, %d at %d", a, x.LogEndOffset(), b, y.LogEndOffset())
	}
	for at := range x.LogEndOffset() {
		if !bytes.Equal(rawAt(f.t, x, at), rawAt(f.t, y, at)) {
			f.t.Errorf("offset %d differs", at)
		}
	}
}

// TestA15TheSameLeaderInAnotherEpoch (case A15): a leader that has lost its end with its power, and is elected again, is followed as any other one is: what it has lost goes everywhere (KAFKA-7164).
func TestA15TheSameLeaderInAnotherEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
		f.produce(1, 3)
		f.exchange(2, 1)
		leader, err := f.brokers[1].Leader(topicID("t"), 0)
		if err != nil {
			t.Fatal(err)
		}
		leader.mustAppend(t, 4, 1) // not synced
		f.exchange(2, 1)
		if end := f.part(2).log.LogEndOffset(); end != 7 {
			t.Fatalf("the follower ends at %d", end)
		}
		f.restart(1, f.brokers[1].disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 0))
		f.change(1, 1, 2)
		f.say(1)
		f.say(1)
		for range 4 {
			f.exchange(2, 1)
		}
		if end := f.part(1).log.LogEndOffset(); end != 5 {
			t.Errorf("the leader ends at %d", end)
		}
		f.same(1, 2)
	})
}

// TestAnUncleanLeaderSaysSo (case A16): records may be lost by that, and somebody has to tell which.
func TestAnUncleanLeaderSaysSo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
		for _, c := range []struct {
			leader, isr int32
			says        bool
		}{{2, 2, false}, {2, 2, false}, {1, 1, true}} {
			var said bytes.Buffer
			f.brokers[protocol.BrokerID(c.leader)].o.Logger = slog.New(slog.NewTextHandler(&said, nil))
			f.change(c.leader, c.isr)
			f.produce(protocol.BrokerID(c.leader), 1)
			if says := strings.Contains(said.String(), "level=WARN") && strings.Contains(said.String(), "partition=t-0"); says != c.says {
				t.Errorf("%d leads, unclean %v: %s", c.leader, c.says, &said)
			}
		}
	})
}

// A reassignment ends with the change that has the last of those who were added in sync, and may have it lead at once: nothing is lost by that.
func TestWhoWasAddedLeadsCleanly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1}, []int32{1}, 1)...)
		var said bytes.Buffer
		f.brokers[2].o.Logger = slog.New(slog.NewTextHandler(&said, nil))
		id, only, both, none, leader := topicID("t"), &record.BrokerList{Ids: []int32{2}}, &record.BrokerList{Ids: []int32{1, 2}}, &record.BrokerList{}, int32(2)
		f.apply(record.Of(&record.PartitionChange{TopicId: id[:], Replicas: both, Directories: make([]byte, 32), Adding: only, Removing: &record.BrokerList{Ids: []int32{1}}}))
		f.apply(record.Of(&record.PartitionChange{TopicId: id[:], Replicas: only, Directories: make([]byte, 16), Isr: only, Leader: &leader, Adding: none, Removing: none}))
		f.produce(2, 1)
		if strings.Contains(said.String(), "level=WARN") {
			t.Error(&said)
		}
	})
}

// A follower is back so soon that it is still taken for in sync, and its disk has lost records. It must not be elected until it has them again.
func TestWhoLacksWhatIsCommittedIsNotInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
		f.produce(1, 5)
		f.exchange(2, 1)
		f.exchange(2, 1)
		f.expect("committed", [2]protocol.Offset{5, 5})
		f.restart(2, vfs.NewMem())
		f.exchange(2, 1)
		f.brokers[1].Step(time.Now())
		f.proposed(1, 1)
		f.insync(1)
		f.exchange(2, 1)
		f.brokers[1].Step(time.Now())
		f.proposed(2, 1, 2)
	})
}

// An emptied log has no leader epoch that would show its divergence.
func TestEmptyFollowerGoesBackToTheStartOfAnUncleanLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		f.apply(topicOn("t", 1, []int32{1, 2, 3}, []int32{1}, 1)...)
		f.produceAt(1, 10, 20, 30)
		f.must(f.part(1).log.ResetTo(3))
		f.change(2, 2)
		f.produceAt(2, 40, 50, 60, 70)
		f.catchUp(2, 1)
		f.expectLog("after the unclean election", 1, 0, 0, 4)
	})
}
