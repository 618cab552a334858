package replica

import (
	"sync"
	"testing"
	"testing/synctest"

	"ottla/protocol"
	"ottla/protocol/config"
)

func TestRetentionStaysBelowTheHighWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t) // has ten committed records, in segments of three
		f.apply(setConfig(config.Topic, "t", "retention.bytes", "0"))
		f.produce(1, 5)
		f.catchUp(1, 2)
		for id, b := range f.brokers {
			b.store.Retain()
			if o := f.part(id).Offsets(); o.LogStart < 9 || o.HighWatermark != 10 {
				t.Errorf("while a follower lacks records, broker %d has %+v", id, o)
			}
		}
		f.catchUp(1, 2, 3)
		for id, b := range f.brokers {
			b.store.Retain()
			if o := f.part(id).Offsets(); o.LogStart != 15 {
				t.Errorf("when all is committed, broker %d has %+v", id, o)
			}
		}
	})
}

func TestRetentionOnAFullDiskStaysBelowTheHighWatermark(t *testing.T) {
	for name, c := range map[string]struct {
		isr    []int32
		minISR string
	}{
		"a follower lags":           {[]int32{1, 2, 3}, "2"},
		"outside the ISR":           {[]int32{1, 3}, "2"},
		"below min.insync.replicas": {[]int32{1, 2}, "3"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := onThree(t)
			f.apply(setConfig(config.Topic, "t", "retention.bytes", "0"),
				setConfig(config.Topic, "t", "min.insync.replicas", c.minISR))
			f.produce(1, 5)
			f.catchUp(1, 2)
			f.insync(c.isr...)
			for _, id := range []protocol.BrokerID{1, 2} {
				f.fillDisk(id)
				f.brokers[id].store.Retain()
				if o := f.part(id).Offsets(); o.LogStart < 9 || o.LogStart > 10 || o.HighWatermark > 10 {
					t.Errorf("%s: broker %d has %+v", name, id, o)
				}
			}
		})
	}
}

func TestAFollowerThatCannotAppendLearnsTheHighWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t)
		f.produce(1, 5)
		f.catchUp(1, 2)
		f.leaveFree(2, 0)
		f.produce(1, 12) // needs a new segment
		f.catchUp(1, 3)
		f.exchange(2, 1)
		if o := f.part(2).Offsets(); o.LogEnd != 15 || o.HighWatermark != 15 {
			t.Errorf("the follower has %+v", o)
		}
	})
}

func (f *fleet) leaveFree(id protocol.BrokerID, bytes int64) {
	disk := f.brokers[id].disk
	disk.SetCapacity(1 << 30)
	space, err := disk.Space("data")
	f.must(err)
	disk.SetCapacity(space.Total - space.Free + bytes)
}

// fillDisk leaves less than the 5 % of a broker's disk that are kept free.
func (f *fleet) fillDisk(id protocol.BrokerID) {
	b := f.brokers[id]
	filler, err := b.disk.Create("filler")
	f.must(err)
	_, err = filler.WriteAt(make([]byte, 8<<20), 0)
	f.must(err)
	f.leaveFree(id, 200<<10)
	var running sync.WaitGroup
	running.Go(func() {
		if err := b.store.Run(f.t.Context()); err != nil {
			f.t.Error(err)
		}
	})
	f.t.Cleanup(running.Wait)
	synctest.Wait()
	if !b.store.Full() {
		f.t.Fatal("the disk is not full")
	}
}
