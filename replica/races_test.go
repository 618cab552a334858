package replica

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// TestA08AProposalIsAboutOneProcess (fault case A08): a follower has caught up, and loses its power and its disk while the leader's word about that is under way. What the leader has proposed names the
// process that is gone, so the controller refuses it (decide, alter_partition.txt); what that process still says is not heard; and the next one joins when it has everything itself.
func TestA08AProposalIsAboutOneProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1)...)
		f.produce(1, 5)
		for range 2 {
			f.exchange(2, 1)
			f.exchange(3, 1)
		}
		b := f.brokers[1]
		b.refusal = kerr.IneligibleReplica
		b.sendISRChanges()
		was := f.proposed(1, 1, 2, 3)
		late := slices.Clone(f.brokers[3].sessions[1].NextRequest(true))
		f.process = protocol.ID{1}
		f.apply(record.Of(&record.BrokerRegistration{Id: 3, IncarnationId: f.process[:]}))
		f.restart(3, vfs.NewMem())
		if now := f.image.Broker(3).Epoch; was == now {
			t.Fatalf("the controller cannot know that the proposal is about an earlier process than that of epoch %d", now)
		}
		if _, err := peer.ScanReplicated(f.answer(3, 1, late), peer.AgeReplicateVersion); protocol.ErrorCode(err) != kerr.StaleBrokerEpoch.Code {
			t.Errorf("the earlier process is told %v", err)
		}
		f.produce(1, 1)
		f.exchange(2, 1)
		f.exchange(2, 1)
		f.expect("refused, and not voided", [2]protocol.Offset{6, 5})
		b.refusal = nil
		time.Sleep(time.Second)
		b.Step(time.Now())
		f.proposed(2, 1, 2)
		f.insync(1, 2)
		f.expect("voided", [2]protocol.Offset{6, 6})
		f.exchange(3, 1) // it says that it has nothing
		b.Step(time.Now())
		if n := len(b.proposals); n != 2 {
			t.Fatalf("an empty replica is to join: %+v", b.proposals[n-1])
		}
		f.exchange(3, 1)
		b.Step(time.Now())
		if is := f.proposed(3, 1, 2, 3); is != f.image.Broker(3).Epoch {
			t.Errorf("proposed is the process of epoch %d", is)
		}
	})
}

// proposed demands that broker 1 has proposed so many sets, the last one of which this is, and gives the epoch in which its last member was proposed.
func (f *fleet) proposed(count int, want ...protocol.BrokerID) protocol.BrokerEpoch {
	f.t.Helper()
	all := f.brokers[1].proposals
	if len(all) != count || !slices.Equal(members(all[count-1][0].ISR), want) {
		f.t.Fatalf("proposed %+v; want %d, the last one %v", all, count, want)
	}
	return all[count-1][0].ISR[len(want)-1].Epoch
}

// TestA10WhoIsProposedCounts (case A10): the controller has taken a follower into the in-sync set, the leader has not heard of it, and dies. Whatever it has committed since, the new member has, so that one may lead.
func TestA10WhoIsProposedCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1)...)
		f.produce(1, 5)
		for range 2 {
			f.exchange(2, 1)
			f.exchange(3, 1)
		}
		f.brokers[1].sendISRChanges()
		f.proposed(1, 1, 2, 3)
		leader := f.brokers[1]
		delete(f.brokers, 1) // it hears of nothing from here on
		f.insync(1, 2, 3)
		f.brokers[1] = leader
		f.say(1)
		f.exchange(2, 1)
		f.exchange(2, 1)
		f.expect("without the new member", [2]protocol.Offset{6, 5})
		f.exchange(3, 1)
		f.exchange(3, 1)
		f.expect("with it", [2]protocol.Offset{6, 6})
		f.say(1)
		f.exchange(2, 1)
		f.exchange(2, 1)
		f.expect("and without it again", [2]protocol.Offset{7, 6})
		delete(f.brokers, 1)
		f.change(3, 2, 3)
		f.say(3)
		for range 3 {
			f.exchange(2, 3)
		}
		if high := protocol.Offset(f.part(3).highWatermark.Load()); high != 7 {
			t.Errorf("the next leader has committed %d", high)
		}
		f.same(2, 3)
	})
}
