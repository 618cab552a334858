package replica

import (
	"errors"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

func (f *fleet) allowPointers() {
	f.apply(append(f.image.PointerRecords("t", true), setConfig(config.Topic, "t", config.DisklessEnable, "true"))...)
}

// producePointer has broker 1 append a pointer to b. No broker can read its object.
func (f *fleet) producePointer(b []byte, epoch batch.StorageEpoch) error {
	pointer := batch.AppendPointer(nil, *header(b), batch.SharedObject{Epoch: epoch}, int32(len(b)), 0)
	err := f.part(1).Append(pointer, acksAll, log.AppendOptions{Origin: log.Pointer}, new(log.AppendInfo))
	return errors.Join(err, f.part(1).log.Flush())
}

func TestEveryReplicaReportsItsOldestPointerInItsLeaderEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, id := newTieredFleet(t, 1, 2), protocol.TopicIDPartition{ID: topicID("t")}
		f.allowPointers()
		f.apply(f.image.StorageEpochRecords(5)...)
		if err := f.producePointer(records(1), 3); !errors.Is(err, kerr.NotEnoughReplicas) {
			t.Errorf("a pointer that is two epochs old: %v", err)
		}
		f.must(errors.Join(f.producePointer(records(1), 4), f.producePointer(records(1), 5)))
		expect := func(broker protocol.BrokerID, epoch protocol.LeaderEpoch, want batch.StorageEpoch) {
			t.Helper()
			if got, err := f.brokers[broker].OldestPointer(id, epoch); got != want || (err != nil) != (want == 0) {
				t.Errorf("broker %d in leader epoch %d: %d (%v), want %d", broker, epoch, got, err, want)
			}
		}
		for end, want := range []batch.StorageEpoch{4, 5, log.NoPointer} {
			f.must(f.remote(1).leader.Announce(log.TierState{End: protocol.Offset(end)}))
			f.catchUp(1, 2)
			expect(1, 0, want)
			expect(2, 0, want)
		}

		response := f.part(2).follower.Load()
		response.beginWrite()
		expect(2, 0, log.NoPointer)
		f.change(1, 1, 2)
		expect(1, 0, 0)
		expect(2, 1, 0)
		response.partition.endWrite()
		expect(2, 1, log.NoPointer)
	})
}

func TestAFollowerTakesNoPointerBeforeItsMetadataAllowsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFleet(t, 1, 2)
		late, known := f.brokers[2], f.image
		delete(f.brokers, 2)
		f.allowPointers()
		f.brokers[2] = late
		f.must(f.producePointer(records(1), 1))
		f.catchUp(1, 2)
		f.expectLog("behind", 2, 0, 0, 0)
		if n := f.part(1).currentSubscribers()[0].repeats; n > 0 {
			t.Errorf("the follower has asked for the pointer %d more times", n)
		}
		late.Manager.Apply(f.image, image.Diff(known, f.image))
		f.catchUp(1, 2)
		f.expectLog("informed", 2, 0, 0, 1)
	})
}

func TestPointersCountAsTheirRecordsForWaitersTrafficAndLoads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, b := newTieredFleet(t, 1, 2), records(100)
		f.allowPointers()
		f.catchUp(1, 2)
		both := 2 * int64(len(b))
		leader, follower := f.part(1).waitBytes(both), f.part(2).waitBytes(both)
		for _, enough := range []bool{false, true} {
			f.must(f.producePointer(b, 1))
			if f.catchUp(1, 2); leader.woken != enough || follower.woken != enough {
				t.Errorf("woken on the leader: %v, on the follower: %v, want %v", leader.woken, follower.woken, enough)
			}
		}
		size := maps.Collect(f.brokers[1].Sizes())[protocol.TopicIDPartition{ID: topicID("t")}]
		if traffic := f.brokers[1].ClientTraffic(); size != both || traffic.BytesIn != both {
			t.Errorf("size %d and %+v, want %d bytes", size, traffic, both)
		}
	})
}

func TestRangeObjectsStandInForTieredPointers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, b := newTieredFleet(t, 1), records(2)
		f.allowPointers()
		f.must(f.producePointer(b, 1))
		expect := func(want error) {
			t.Helper()
			if at, err := f.firstOffset(1, 0); !errors.Is(err, want) || err == nil && at != 0 {
				t.Errorf("a read finds offset %d, %v; want %v", at, err, want)
			}
			for _, ts := range []int64{1, maxTimestamp} {
				if at, err := f.part(1).OffsetForTimestamp(ts, 0); !errors.Is(err, want) || err == nil && at.Offset != 0 {
					t.Errorf("timestamp %d: %+v, %v; want %v", ts, at, err, want)
				}
			}
		}
		expect(kerr.KafkaStorageError)
		f.bucket.batches = [][]byte{b, b}
		f.must(f.remote(1).leader.Announce(log.TierState{End: 2}))
		expect(nil)
	})
}
