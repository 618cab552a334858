package replica

import (
	"testing"
	"testing/synctest"
)

// A follower learns the high watermark after the records, in a response that has none.
func TestFollowerCountsTheBytesThatBecomeVisible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
		f.exchange(2, 1)
		size := int64(len(records(50)))
		enough, more := f.part(2).waitBytes(size), f.part(2).waitBytes(size+1)
		f.produce(1, 50)
		for range 3 {
			f.exchange(2, 1)
		}
		if !enough.woken || more.woken {
			t.Errorf("woken: the fetch of %d bytes %v, the fetch of one more %v", size, enough.woken, more.woken)
		}
	})
}

func TestNewLeaderCountsTheBytesThatItInherits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3, topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2, 3}, 1)...)
		f.exchange(2, 1)
		f.produce(1, 50)
		f.exchange(2, 1)
		f.change(2, 2, 3)
		if got := f.part(2).read(t, 0); len(got) > 0 {
			t.Fatal("the records are committed too early for this test")
		}
		size := int64(len(records(50)))
		enough, more := f.part(2).waitBytes(size), f.part(2).waitBytes(size+1)
		for range 3 {
			f.exchange(3, 2)
		}
		if !enough.woken || more.woken {
			t.Errorf("woken: the fetch of %d bytes %v, the fetch of one more %v", size, enough.woken, more.woken)
		}
	})
}

// The flusher can move the high watermark before the appender has counted the batch.
func TestReadCommittedFetchCountsBytesThatAreReportedLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 1, topicOn("t", 1, []int32{1}, []int32{1}, 1)...)
		f.produce(1, 50)
		p := f.part(1)
		s := &stable{at: 50, high: 50}
		p.stable.Store(s)
		before := s.waiters.Visible()
		p.wake(50, 700)
		if got := s.waiters.Visible() - before; got != 700 {
			t.Errorf("%d bytes became visible, want 700", got)
		}
	})
}
