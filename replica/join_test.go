package replica

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/record"
	"ottla/log/vfs"
	"ottla/protocol"
)

// A follower is always a round trip behind a leader that writes all the time. It joins nevertheless.
func TestWhoCatchesUpJoinsUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1}, 1)...)
		s := f.brokers[2].Follow(1)
		f.produce(1, 5)
		for range 10 {
			reply := f.answer(2, 1, s.NextRequest(true))
			f.produce(1, 1)
			if err := s.ApplyResponse(reply); err != nil {
				t.Fatal(err)
			}
			f.brokers[2].store.RunFlush()
		}
		if len(f.brokers[1].proposals) == 0 && !f.part(1).isr.pending {
			t.Errorf("the follower is not proposed: %+v", f.part(1).isr)
		}
	})
}

// Nobody waits for long for a follower that was about to join and is gone.
func TestWhoIsGoneIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1}, 1)...)
		s := f.brokers[2].Follow(1)
		f.produce(1, 5)
		reply := f.answer(2, 1, s.NextRequest(true))
		f.produce(1, 1)
		if err := s.ApplyResponse(reply); err != nil {
			t.Fatal(err)
		}
		f.brokers[2].store.RunFlush()
		f.answer(2, 1, s.NextRequest(true))
		f.produce(1, 1)
		f.expect("it is waited for", [2]protocol.Offset{7, 6})
		f.brokers[1].Step(time.Now())
		f.apply(record.Of(&record.BrokerFencing{Id: 2, Epoch: int64(f.brokers[2].epoch), Fenced: true}))
		time.Sleep(time.Second)
		f.brokers[1].Step(time.Now())
		f.expect("it is not", [2]protocol.Offset{7, 7})
	})
}

// Who lacks a few records is about to join: their flush does not wait for the megabytes that another partition lacks.
func TestFewOldRecordsAreFlushedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1}, 1)...)
		disk := vfs.NewFaulty(vfs.NewMem())
		f.restart(2, disk)
		store := f.brokers[2].store
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- store.Run(ctx) }()
		time.Sleep(time.Nanosecond)
		free := make(chan struct{})
		disk.Set(vfs.Rule{Ops: vfs.OpSync, Path: "t-0/", Before: func() { <-free }})
		copied := func(topic string, count int) {
			p, err := f.brokers[1].Leader(topicID(topic), 0)
			if err != nil {
				t.Fatal(err)
			}
			p.mustAppend(t, count, 1)
			if err := p.log.Flush(); err != nil {
				t.Fatal(err)
			}
			f.exchange(2, 1)
			synctest.Wait()
		}
		copied("t", 20_000)
		f.apply(topicOn("u", 1, []int32{1, 2}, []int32{1}, 1)...)
		copied("u", 1)
		if u := f.brokers[2].table.partition(topicID("u"), 0).log; u.LogEndOffset() != 1 || u.DurableEndOffset() != 1 {
			t.Errorf("one record of %d is durable up to %d", u.LogEndOffset(), u.DurableEndOffset())
		}
		close(free)
		cancel()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	})
}
