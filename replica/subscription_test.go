package replica

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/log"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/peer"
)

// subscribe is a follower's first call on a connection, without a want.
func (f *fleet) subscribe(from, to protocol.BrokerID, session uint64) *Subscription {
	f.t.Helper()
	b := f.brokers[from]
	call, wants, err := peer.ScanReplicate((&peer.Replicate{Session: session, Begins: true, BrokerEpoch: b.epoch}).Append(nil))
	if err != nil {
		f.t.Fatal(err)
	}
	s, err := f.brokers[to].Subscribe(from, call, wants)
	if err != nil {
		f.t.Fatal(err)
	}
	return s
}

func wantOf(topic string, epoch protocol.LeaderEpoch, offset protocol.Offset) *peer.PartitionRequest {
	last := protocol.NoLeaderEpoch
	if offset > 0 {
		last = epoch
	}
	return &peer.PartitionRequest{TopicIDPartition: protocol.TopicIDPartition{ID: topicID(topic)}, LeaderEpoch: epoch, Offset: offset, LastEpoch: last}
}

// next is what Next gives, with the records let go of.
func (s *Subscription) next(most int, first bool) (p peer.PartitionResponse, ok bool) {
	var r log.Range
	ok = s.Next(most, first, &p, &r)
	if r.Source != nil {
		r.Source.Release()
	}
	return p, ok
}

// Who asks again for the records that it was sent cannot use them. Who asks again after an error, or in another epoch, has no complaint: the leader would read a whole segment for it.
func TestOnlyRecordsThatWereSentAreDoubted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
		f.produce(1, 5)
		s := f.subscribe(2, 1, 1)
		ask := func(epoch protocol.LeaderEpoch) (repeated int) {
			w := wantOf("t", epoch, 0)
			s.handle(w)
			s.next(1<<20, true)
			return s.subscriberOf(w.TopicIDPartition).repeats
		}
		for range 3 {
			if n := ask(1); n > 0 {
				t.Fatalf("it knows of the next epoch first, and has complained %d times", n)
			}
		}
		if got := []int{ask(0), ask(0), ask(0)}; !slices.Equal(got, []int{0, 1, 2}) {
			t.Errorf("records that it cannot use: it has complained %v times", got)
		}
	})
}

// A call of an old connection may still be read when the next one has begun. It may neither take that one's place nor take back what the follower has told since: nobody would tell it again.
func TestAnEndedConnectionIsNotHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
		f.produce(1, 5)
		old := f.subscribe(2, 1, 1)
		late := old.subscriberOf(wantOf("t", 0, 0).TopicIDPartition)
		s := f.subscribe(2, 1, 2)
		s.handle(wantOf("t", 0, 5))
		f.expect("told", [2]protocol.Offset{5, 5})
		late.handle(wantOf("t", 0, 3))
		f.produce(1, 1)
		if p, ok := s.next(1<<20, true); !ok || p.Size == 0 {
			t.Errorf("what was appended goes to %+v, %v", p, ok)
		}
		if m := f.part(1).isr.find(2); m.end != 5 {
			t.Errorf("the follower is taken to end at %d", m.end)
		}
	})
}

// What does not fit into a reply is news for the next one: that one may have looked before, and wait.
func TestWhatDoesNotFitIsNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, append(topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1), topicOn("u", 1, []int32{1, 2}, []int32{1, 2}, 1)...)...)
		f.produce(1, 1)
		s := f.subscribe(2, 1, 1)
		s.handle(wantOf("t", 0, 0))
		seen := s.News().Visible()
		if p, ok := s.next(1, false); ok {
			t.Fatalf("%+v fits into one byte", p)
		}
		if s.News().Visible() == seen {
			t.Error("a call that waits is not told")
		}
	})
}

// A follower that comes back is sent old records of many partitions. What a producer waits for is sent before them.
func TestOldRecordsHoldUpNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, append(topicOn("t", 1, []int32{1, 2}, []int32{1}, 1), topicOn("u", 1, []int32{1, 2}, []int32{1, 2}, 1)...)...)
		f.produce(1, 5)
		s := f.subscribe(2, 1, 1)
		s.handle(wantOf("t", 0, 0))
		s.handle(wantOf("u", 0, 0))
		u, err := f.brokers[1].Leader(topicID("u"), 0)
		if err != nil {
			t.Fatal(err)
		}
		u.mustAppend(t, 1, 1)
		for _, topic := range []string{"u", "t"} {
			if p, ok := s.next(1<<20, true); !ok || p.ID != topicID(topic) || p.Size == 0 {
				t.Errorf("%+v, %v, want records of %s", p, ok, topic)
			}
		}
	})
}

// Who comes back gets a partition as a whole before the next one's turn comes: so that is in sync as early as it can be.
func TestOldRecordsComeOnePartitionAfterTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, append(topicOn("t", 1, []int32{1, 2}, []int32{1}, 1), topicOn("u", 1, []int32{1, 2}, []int32{1}, 1)...)...)
		s := f.subscribe(2, 1, 1)
		for _, topic := range []string{"t", "u"} {
			p, err := f.brokers[1].Leader(topicID(topic), 0)
			if err != nil {
				t.Fatal(err)
			}
			p.mustAppend(t, 1, 1)
			p.mustAppend(t, 1, 1)
			if err := p.log.Flush(); err != nil {
				t.Fatal(err)
			}
			s.handle(wantOf(topic, 0, 0))
		}
		first, _ := s.next(1, true)
		again := wantOf("t", 0, 1)
		again.TopicIDPartition = first.TopicIDPartition
		s.handle(again)
		if second, ok := s.next(1, true); !ok || second.ID != first.ID {
			t.Errorf("%+v, and then %+v", first, second)
		}
	})
}

// A follower that asks again in a new epoch, before the error about the last one has left, has nothing to be told; what is there for others is not held up by that.
func TestAnOvertakenErrorHoldsUpNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, append(topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1), topicOn("u", 1, []int32{1, 2}, []int32{1, 2}, 1)...)...)
		s := f.subscribe(2, 1, 1)
		s.handle(wantOf("t", 1, 0)) // of an epoch that the leader does not know
		s.handle(wantOf("t", 0, 0))
		p, err := f.brokers[1].Leader(topicID("u"), 0)
		if err != nil {
			t.Fatal(err)
		}
		p.mustAppend(t, 1, 1)
		s.handle(wantOf("u", 0, 0))
		if got, ok := s.next(1<<20, true); !ok || got.ID != topicID("u") || got.Size == 0 {
			t.Errorf("%+v, %v", got, ok)
		}
		if got, ok := s.next(1<<20, true); ok {
			t.Errorf("and then %+v", got)
		}
	})
}

// A high watermark means nothing to a log that is no prefix of the leader's.
func TestWhoDivergesHearsNoHighWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1}, 1)...)
		f.produce(1, 3) // committed: 2 is not in sync
		f.change(2, 2)
		f.produce(2, 9)
		f.change(1, 1)
		f.produce(1, 4)
		s := f.subscribe(2, 1, 1)
		s.handle(&peer.PartitionRequest{TopicIDPartition: wantOf("t", 0, 0).TopicIDPartition, LeaderEpoch: 2, Offset: 9, LastEpoch: 1})
		f.part(1).announceOffsets()
		var p peer.PartitionResponse
		if s.NextOffsets(&p) {
			t.Errorf("told %+v", p)
		}
		if p, ok := s.next(1<<20, true); !ok || p.DivergingEpoch != 0 || p.HighWatermark != protocol.NoOffset {
			t.Errorf("told %+v, %v", p, ok)
		}
	})
}

// Two followers catch up at the same time: one is proposed, and the other as soon as that is decided, although nothing more is appended.
func TestWhoCatchesUpMeanwhileJoinsToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, topicOn("t", 1, []int32{1, 2, 3}, []int32{1}, 1)...)
		f.produce(1, 5)
		b := f.brokers[1]
		if b.checkISRs(time.Now()) {
			t.Fatal("nobody can join yet")
		}
		for range 2 {
			f.exchange(2, 1)
			f.exchange(3, 1)
		}
		b.sendISRChanges()
		f.insync(1, 2)
		b.checkISRs(time.Now())
		b.sendISRChanges()
		if n := len(b.proposals); n != 2 || fmt.Sprint(members(b.proposals[1][0].ISR)) != "[1 2 3]" {
			t.Errorf("proposed %+v", b.proposals)
		}
	})
}

// Nobody is behind who has just been sent the first record in an hour, whatever else the partition was looked at for.
func TestAnIdleFollowerIsNotLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1)...)
		f.apply(record.Of(&record.BrokerFencing{Id: 3, Epoch: int64(f.brokers[3].epoch), Fenced: true}))
		f.produce(1, 5)
		for range 2 {
			f.exchange(2, 1)
			f.exchange(3, 1)
		}
		b := f.brokers[1]
		if b.checkISRs(time.Now()) {
			t.Fatal("everybody has everything")
		}
		time.Sleep(time.Hour)
		b.monitorJoinable() // 3 could be in service again
		f.produce(1, 1)
		b.checkISRs(time.Now())
		b.sendISRChanges()
		if len(b.proposals) > 0 {
			t.Errorf("proposed %+v", b.proposals)
		}
	})
}

// A connection that begins while a topic is being opened here tells the leader of every partition of it.
func TestAConnectionThatBeginsMeanwhileFollowsAll(t *testing.T) {
	const partitions = 5000
	f := newFleet(t, 2)
	b := f.brokers[2]
	l := b.links.link(1)
	applied := make(chan struct{})
	next, delta := f.image.Apply(f.image.Offset()+1, 1, topicOn("t", partitions, []int32{1, 2}, []int32{1, 2}, 1))
	go func() {
		b.Manager.Apply(next, delta)
		close(applied)
	}()
	for l.partitions.Load() == 0 {
		runtime.Gosched()
	}
	s := b.Follow(1)
	<-applied
	_, wants, err := peer.ScanReplicate(s.NextRequest(true))
	if err != nil {
		t.Fatal(err)
	}
	told := map[int32]bool{}
	for w := (peer.PartitionRequest{}); wants.Next(&w); {
		told[w.Partition] = true
	}
	if len(told) != partitions {
		t.Errorf("%d of %d partitions are followed", len(told), partitions)
	}
}

// An answer that cannot be true costs a replica nothing. A leader that has just lost its leadership, and cuts its log, could give it.
func TestAReplicaIsNotGivenUpForNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
		f.produce(1, 5)
		for range 2 {
			f.exchange(2, 1)
		}
		s := f.brokers[2].sessions[1]
		s.NextRequest(true)
		p := peer.PartitionResponse{TopicIDPartition: wantOf("t", 0, 0).TopicIDPartition, ErrorCode: kerr.OffsetOutOfRange.Code, DivergingEpoch: protocol.NoLeaderEpoch}
		writer := peer.ReplicateWriter{Version: peer.AgeReplicateVersion}
		if err := s.ApplyResponse(writer.Response(peer.AppendReplicated(nil, nil), &p)); err != nil {
			t.Fatal(err)
		}
		f.expect("after the answer", [2]protocol.Offset{5, 5}, [2]protocol.Offset{5, 5})
	})
}

// What a follower has in memory alone goes to disk when the topic is durable from now on: it counts as that.
func TestAFollowerBecomesDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := launch(t, vfs.NewMem(), append(topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 2), setConfig(config.Topic, "t", "ottla.durability", "memory"))...)
		l := b.table.partition(topicID("t"), 0).log
		if err := l.Append(records(3), log.AppendOptions{Origin: log.Replica}, &log.AppendInfo{}); err != nil {
			t.Fatal(err)
		}
		b.apply(setConfig(config.Topic, "t", "ottla.durability", "durable"))
		synctest.Wait()
		if end := l.DurableEndOffset(); end != 3 {
			t.Errorf("durable up to %d", end)
		}
		b.stop(t)
	})
}
