package replica

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// Positions in a batch.
const (
	baseOffsetByte  = 5
	leaderEpochByte = 14
	magicByte       = 16
	payloadByte     = batch.HeaderSize + 4
)

// Coordinators and dead letters read through a LeaderLog.
func TestLeadershipReadOfACorruptBatchGivesUpTheReplica(t *testing.T) {
	for _, at := range []int64{baseOffsetByte, payloadByte} {
		synctest.Test(t, func(t *testing.T) {
			f := onThree(t)
			b := f.brokers[1]
			b.flip(t, b.segments(t)[0], at)
			l, err := b.LeaderLog(topicID("t"), 0, f.part(1).Offsets().Epoch)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := l.Read(0, nil); !errors.Is(err, log.ErrCorrupt) {
				t.Fatalf("byte %d: the read returns %d bytes, %v", at, len(got), err)
			}
			b.wants(t, "after the read", image.Lost)
		})
	}
}

func TestFollowerCopiesNoCorruptHeaderAboveTheHighWatermark(t *testing.T) {
	for _, at := range []int64{baseOffsetByte, leaderEpochByte} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 2)
			f.apply(topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
			f.produce(1, 1)
			leader := f.brokers[1]
			leader.flip(t, leader.segments(t)[0], at)
			for range 4 {
				f.exchange(2, 1)
				time.Sleep(2 * time.Second) // the follower pauses after an error
				f.brokers[2].sessions[1].Resume(time.Now())
			}
			if end := f.part(2).log.LogEndOffset(); end != 0 || f.part(1).Corruption() == nil {
				t.Fatalf("byte %d: the follower ends at %d, and the leader reports %v", at, end, f.part(1).Corruption())
			}
		})
	}
}

func TestRepairsTellsThatAnOnlyReplicaIsOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 1)
		f.apply(topicOn("t", 1, []int32{1}, []int32{1}, 1)...)
		for range 3 {
			f.produce(1, 1)
		}
		b := f.brokers[1]
		if err := b.store.Close(); err != nil {
			t.Fatal(err)
		}
		b.flip(t, b.segments(t)[0], magicByte)
		f.restart(1, b.disk)
		b = f.brokers[1]
		b.store.Describe() // as the request for health does, which loads the log
		got := b.Repairs()
		if len(got) != 1 || !got[0].Offline || !got[0].Alone || got[0].Partition != (protocol.TopicPartition{Topic: "t"}) {
			t.Fatalf("the repairs are %+v", got)
		}
	})
}
