package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/protocol"
)

// Replies that are full of new records do not keep old ones away for ever.
func TestOldRecordsAreSentAtLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, append(topicOn("t", 1, []int32{1, 2}, []int32{1}, 1), topicOn("u", 1, []int32{1, 2}, []int32{1, 2}, 1)...)...)
		f.produce(1, 5)
		s := f.subscribe(2, 1, 1)
		s.handle(wantOf("t", 0, 0))
		u, err := f.brokers[1].Leader(topicID("u"), 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range protocol.Offset(100) {
			u.mustAppend(t, 1, 1)
			s.handle(wantOf("u", 0, n))
			if p, _ := s.next(1, true); p.ID == topicID("t") {
				return
			}
		}
		t.Error("old records are never sent")
	})
}

// A partition whose follower never has all of it, since its producers are too fast, does not keep others from being copied.
func TestOldRecordsOfAllPartitionsAreSentAtLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, append(topicOn("t", 1, []int32{1, 2}, []int32{1}, 1), topicOn("u", 1, []int32{1, 2}, []int32{1}, 1)...)...)
		s := f.subscribe(2, 1, 1)
		u, err := f.brokers[1].Leader(topicID("u"), 0)
		if err != nil {
			t.Fatal(err)
		}
		add := func() {
			u.mustAppend(t, 1, 1)
			if err := u.log.Flush(); err != nil {
				t.Fatal(err)
			}
		}
		f.produce(1, 5)
		s.handle(wantOf("t", 0, 0))
		add()
		for n := range protocol.Offset(1000) {
			add()
			s.handle(wantOf("u", 0, n))
			if p, _ := s.next(1, true); p.ID == topicID("t") {
				return
			}
		}
		t.Error("another partition's old records are never sent")
	})
}

// Old records come in small portions, unless the follower takes long for new ones too; and in replies of their own.
func TestPortionsOfOldRecordsGoByTheFollowersRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, append(topicOn("t", 1, []int32{1, 2}, []int32{1}, 1), topicOn("u", 1, []int32{1, 2}, []int32{1, 2}, 1)...)...)
		for range 2*maxResponseBytes/len(records(1000)) + 1 {
			f.produce(1, 1000)
		}
		u, err := f.brokers[1].Leader(topicID("u"), 0)
		if err != nil {
			t.Fatal(err)
		}
		s := f.subscribe(2, 1, 1)
		s.handle(wantOf("u", 0, 0))
		for i, c := range []struct {
			trip    time.Duration
			portion int
		}{{time.Second, maxResponseBytes}, {4 * time.Millisecond, 1e6}, {time.Second, 1e6}, {time.Millisecond, minOldBytes}} {
			s.handle(wantOf("t", 0, protocol.Offset(i*1000)))
			u.mustAppend(t, 1, 1)
			if p, _ := s.next(maxResponseBytes, true); p.ID != topicID("u") {
				t.Fatal("new records do not come first")
			}
			if _, ok := s.next(maxResponseBytes, false); ok {
				t.Fatal("old records are in the reply that a producer waits for")
			}
			time.Sleep(c.trip)
			s.handle(wantOf("u", 0, protocol.Offset(i+1)))
			if p, _ := s.next(maxResponseBytes, true); p.Size > c.portion || p.Size < c.portion*3/4 {
				t.Errorf("after a round trip of %v: %d bytes, want about %d", c.trip, p.Size, c.portion)
			}
		}
	})
}

// Partitions that lack a little each share a reply, and come behind new records if every reply has some.
func TestOldRecordsOfManyPartitionsShareAReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 20
		f := newFleet(t, 2, append(topicOn("t", many, []int32{1, 2}, []int32{1}, 1), topicOn("u", 1, []int32{1, 2}, []int32{1, 2}, 1)...)...)
		s := f.subscribe(2, 1, 1)
		lack := func(topic string, partition int32, from protocol.Offset) {
			p, err := f.brokers[1].Leader(topicID(topic), partition)
			if err != nil {
				t.Fatal(err)
			}
			p.mustAppend(t, 1, 1)
			if err := p.log.Flush(); err != nil {
				t.Fatal(err)
			}
			w := wantOf(topic, 0, from)
			w.Partition = partition
			s.handle(w)
		}
		for partition := range int32(many) {
			lack("t", partition, 0)
		}
		for reply, want := range []int{1, 1 + many} {
			lack("u", 0, protocol.Offset(reply))
			portions := 0
			for _, ok := s.next(maxResponseBytes, true); ok; _, ok = s.next(maxResponseBytes, false) {
				portions++
			}
			if portions != want {
				t.Errorf("reply %d has %d portions, want %d", reply, portions, want)
			}
		}
	})
}

// A batch that is larger than a portion fits behind no new records: it has to come first at some time.
func TestALargeOldBatchIsSentAtLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, append(topicOn("t", 1, []int32{1, 2}, []int32{1}, 1), topicOn("u", 1, []int32{1, 2}, []int32{1, 2}, 1)...)...)
		f.produce(1, 1000*(minOldBytes/len(records(1000))+2))
		u, err := f.brokers[1].Leader(topicID("u"), 0)
		if err != nil {
			t.Fatal(err)
		}
		s := f.subscribe(2, 1, 1)
		s.handle(wantOf("t", 0, 0))
		for n := range protocol.Offset(100) {
			u.mustAppend(t, 1, 1)
			s.handle(wantOf("u", 0, n))
			for p, ok := s.next(maxResponseBytes, true); ok; p, ok = s.next(maxResponseBytes, false) {
				if p.ID == topicID("t") {
					return
				}
			}
		}
		t.Error("it is never sent")
	})
}
