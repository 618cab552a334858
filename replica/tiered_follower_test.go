package replica

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

// leaderAlone has six records in two epochs on broker 1 only, of which four are tiered.
func leaderAlone(t *testing.T) *fleet {
	f := newTieredFleet(t, 1)
	f.produceAt(1, 10, 50, 30)
	f.change(1, 1)
	f.produceAt(1, 20, 40, 50)
	f.upload(1, 4)
	return f
}

func TestIdleFollowersLearnTheTierState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFleet(t, 1, 2)
		f.produceAt(1, 10, 20, 30, 40)
		f.catchUp(1, 2)
		for _, state := range []log.TierState{{End: 3}, {End: 4, Cleaned: 2}} {
			f.must(f.remote(1).leader.Announce(state))
			f.exchange(2, 1)
			if got := f.part(2).log.TierState(); got != state {
				t.Errorf("the follower knows %+v, want %+v", got, state)
			}
		}
		f.must(f.remote(1).leader.AdvanceLogStart(1))
		f.catchUp(1, 2)
		f.expectLog("trimmed", 2, 1, 2, 4)
		if reply := f.answer(2, 1, f.brokers[2].sessions[1].NextRequest(true)); len(reply) != 4 {
			t.Errorf("a response without news has %d bytes", len(reply))
		}
	})
}

func TestEmptyFollowerStartsAtTheTieredEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderAlone(t)
		f.must(f.remote(1).leader.AdvanceLogStart(1))
		if lag := f.part(1).ReplicaLag(2); lag != 2 {
			t.Errorf("the follower lacks %d records", lag)
		}
		f.exchange(2, 1) // without a reset to the log start offset first
		f.expectLog("restarted", 2, 1, 4, 4)
		if all, err := f.part(2).log.Producers(); err != nil || len(all) != 1 || all[0].LastSequence != 3 {
			t.Errorf("producers %+v, %v", all, err)
		}
		if got, want := f.part(2).log.LeaderEpochs(), f.part(1).log.LeaderEpochs(); !slices.Equal(got, want) {
			t.Errorf("epochs %v, want %v", got, want)
		}
		f.catchUp(1, 2)
		f.insync(1, 2)
		f.change(2, 1, 2)
		f.catchUp(2, 1)
		f.expectLog("a follower with more local records than its leader", 1, 1, 1, 6)
		if at, err := f.firstOffset(2, 1); at != 1 || err != nil {
			t.Errorf("the new leader serves offset %d, %v", at, err)
		}
		if epoch, end, err := f.part(2).EpochEnd(-1, 0); epoch != 0 || end != 3 || err != nil {
			t.Errorf("epoch %d ends at %d, %v", epoch, end, err)
		}
	})
}

func TestRestartsDoNotHoldUpPartitionsThatAreInSync(t *testing.T) {
	for _, logStart := range []protocol.Offset{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 3)
			f.apply(slices.Concat(topicOn("t", 5, []int32{1, 2, 3}, []int32{1}, 1),
				topicOn("live", 1, []int32{1, 2}, []int32{1, 2}, 1), []*record.Record{tieredConfig("true")})...)
			produce := func(topic string, n int32) {
				p, err := f.brokers[1].Leader(topicID(topic), n)
				f.must(err)
				b := batch.NewBuilder()
				b.Add(10, nil, []byte("some value"))
				f.must(p.Append(b.Build(nil), 1, log.AppendOptions{Origin: log.Client}, &log.AppendInfo{}))
				f.must(p.log.Flush())
			}
			for n := range int32(10) {
				produce("t", n/2)
			}
			f.bucket.batches = make([][]byte, 2)
			for _, r := range f.brokers[1].remotes {
				f.must(errors.Join(r.leader.Announce(log.TierState{End: 2}), r.leader.AdvanceLogStart(logStart)))
			}
			end := func(topic string, n int32) protocol.Offset {
				return f.brokers[2].table.partition(topicID(topic), n).log.LogEndOffset()
			}
			restarted := func() (count int) {
				for n := range int32(5) {
					count += int(end("t", n) / 2)
				}
				return count
			}
			for round := protocol.Offset(1); restarted() < 5; round++ {
				before := restarted()
				produce("live", 0)
				f.retry(2, 1, time.Second)
				if restarted() > before+1 || end("live", 0) != round || round > 100 {
					t.Fatalf("response %d restarted %d logs, and the live partition ends at %d",
						round, restarted()-before, end("live", 0))
				}
			}
		})
	}
}

func TestRepairedReplicaStartsAtTheTieredEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFleet(t, 1, 2)
		f.produceAt(1, 10, 20, 30)
		f.catchUp(1, 2)
		f.upload(1, 2)
		f.assign(2, image.Lost, 1, 1)
		f.brokers[2].turn()
		f.assign(2, protocol.DirectoryID{}, 1, 1)
		f.catchUp(1, 2)
		f.expectLog("repaired", 2, 0, 2, 3)
	})
}

func TestOvertakenFollowerWaitsForTheStoreAndDeletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFleet(t, 1)
		f.produceAt(1, 10)
		f.catchUp(1, 2)
		f.produceAt(1, 20, 30, 40, 50)
		f.upload(1, 4)
		f.dropLocal(1, 3)
		for _, f.bucket.err = range []error{&log.PendingError{}, errStoreDown} {
			for range 4 {
				f.retry(2, 1, restartPatience)
			}
			f.expectLog("without the store", 2, 0, 0, 1)
		}
		f.bucket.err = nil
		f.retry(2, 1, time.Second)
		f.catchUp(1, 2)
		f.expectLog("with the store", 2, 0, 4, 5)
	})
}

func TestEmptyFollowerCopiesLocalRecordsWithoutTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderAlone(t)
		f.bucket.err = errStoreDown
		f.exchange(2, 1)
		f.expectLog("the store fails", 2, 0, 0, 6)
		f.bucket.err = &log.PendingError{}
		f.catchUp(1, 3)
		f.expectLog("the store is slow", 3, 0, 0, 0)
		f.retry(3, 1, restartPatience)
		f.expectLog("the store has stalled", 3, 0, 0, 6)
	})
}

func TestFollowerDivergesBelowItsLocalStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFleet(t, 1, 2)
		f.produceAt(1, 10, 20)
		f.catchUp(1, 2)
		f.insync(1)
		f.produceAt(1, 30, 40, 50)
		f.upload(1, 4)
		f.dropLocal(1, 4)
		f.bucket = fakeBucket{} // the catalog has lost the entry
		f.change(2, 2)
		f.must(f.remote(2).leader.Confirm(nil, nil))
		f.produceAt(2, 60, 70)
		f.upload(2, 3)
		f.catchUp(2, 1)
		f.expectLog("after the truncation", 1, 0, 3, 4)
	})
}

func TestEmptyFollowerKeepsNoLogStartOffsetOfAnotherHistory(t *testing.T) {
	for name, forget := range map[string]bool{"with its epochs": false, "without epochs": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newTieredFleet(t, 1)
				f.produceAt(1, 10, 20, 30)
				old := f.part(1).log
				if f.must(old.AdvanceLogStart(3)); forget {
					f.must(old.RestartAt(log.Restart{LogStart: 3, Offset: 3}))
				}
				f.change(2, 2)
				f.must(f.remote(2).leader.Confirm(nil, nil))
				f.produceAt(2, 40, 50, 60, 70)
				f.catchUp(2, 1)
				f.expectLog("after the unclean election", 1, 0, 0, 4)
			})
		})
	}
}

func TestEmptyFollowerIsResetOnlyIfNothingReliesOnItsLogEnd(t *testing.T) {
	id := topicID("t")
	for name, c := range map[string]struct {
		leave func(*fleet)
		start protocol.Offset
	}{
		"unknown to the leadership": {func(f *fleet) { f.change(1, 1) }, 0},
		"accepted before":           {func(f *fleet) { f.insync(1) }, 3},
		"in the ELR": {func(f *fleet) {
			f.change(1, 1)
			f.apply(record.Of(&record.PartitionChange{TopicId: id[:], Elr: &record.BrokerList{Ids: []int32{2}}}))
		}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 2, topicOn("t", 1, []int32{1, 2}, []int32{1, 2}, 1)...)
				f.produceAt(1, 10, 20, 30)
				f.catchUp(1, 2)
				f.must(f.part(2).log.AdvanceLogStart(3)) // its retention runs before the leader's
				f.must(f.brokers[2].store.Close())
				c.leave(f)
				f.restart(2, f.brokers[2].disk)
				f.catchUp(1, 2)
				f.expectLog("after its restart", 2, c.start, c.start, 3)
			})
		})
	}
}

func TestFollowerThatIsResetPastTheTieredEndGetsTheEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderAlone(t)
		f.must(f.remote(1).leader.AdvanceLogStart(6))
		f.catchUp(1, 2)
		f.expectLog("reset", 2, 6, 6, 6)
		got, want := f.part(2).log.LeaderEpochs(), f.part(1).log.LeaderEpochs()
		if len(got) != 1 || got[0].Start != 3 || !slices.Equal(got, want) {
			t.Errorf("epochs %v, want %v from offset 3", got, want)
		}
	})
}

func TestFollowerWithOlderMetadataWaitsForTheConfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		f.apply(topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1)...)
		f.produceAt(1, 10, 20, 30)
		f.catchUp(1, 2)
		next, delta := f.image.Apply(f.image.Offset()+1, 1, []*record.Record{tieredConfig("true")})
		f.brokers[1].Apply(next, delta)
		f.upload(1, 2)
		f.catchUp(1, 2, 3)
		f.expectLog("not tiered yet", 3, 0, 0, 0)
		f.brokers[2].Apply(next, delta)
		f.brokers[3].Apply(next, delta)
		f.catchUp(1, 2, 3)
		f.expectLog("tiered", 3, 0, 2, 3)
		if end := f.part(2).log.TierState().End; end != 2 {
			t.Errorf("the idle follower knows the tiered end %d", end)
		}
	})
}

func TestConsumersReadTieredOffsetsFromTheLeaderOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderAlone(t)
		f.catchUp(1, 2)
		f.insync(1, 2)
		if _, err := f.firstOffset(2, 3); !errors.Is(err, kerr.NotLeaderForPartition) {
			t.Errorf("below the follower's local start offset: %v", err)
		}
		if at, err := f.firstOffset(2, 4); at != 4 || err != nil {
			t.Errorf("at the follower's local start offset: %d, %v", at, err)
		}
		f.brokers[1].rackAware = true
		rack := "b"
		f.apply(record.Of(&record.BrokerRegistration{Id: 2, IncarnationId: make([]byte, 16), Rack: &rack}))
		tiered, local := f.part(1).Closest("b", 3), f.part(1).Closest("b", 4)
		if tiered != protocol.NoBroker || local != 2 {
			t.Errorf("consumers are referred to brokers %d and %d", tiered, local)
		}
	})
}

func TestDeleteRecordsOfTieredOffsetsReachesFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderAlone(t)
		f.dropLocal(1, 3)
		f.catchUp(1, 2, 3)
		if low, err := f.part(1).DeleteRecords(2); low != 2 || err != nil {
			t.Fatalf("the log starts at %d, %v", low, err)
		}
		result := errors.New("still waiting")
		f.part(1).AwaitDeleted(2, func(err error) { result = err })
		f.brokers[1].store.Checkpoint()
		f.catchUp(1, 2, 3)
		f.must(result)
		f.expectLog("the leader", 1, 2, 3, 6)
		f.expectLog("a follower", 2, 2, 4, 6)
		if _, err := f.firstOffset(1, 1); !errors.Is(err, kerr.OffsetOutOfRange) {
			t.Errorf("a deleted offset: %v", err)
		}
		_, err := f.part(1).DeleteRecords(5) // beyond the tiered end
		f.must(err)
		f.restart(3, vfs.NewMem())
		f.catchUp(1, 3)
		f.expectLog("a new follower", 3, 5, 5, 6)
	})
}

func TestLocalRetentionKeepsTheLogStartUntilTieringIsSwitchedOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		f.static = map[string]string{"log.segment.bytes": "100"} // one batch each
		f.apply(append(topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1), tieredConfig("true"),
			setConfig(config.Topic, "t", "retention.ms", "-1"),
			setConfig(config.Topic, "t", "local.retention.ms", "1"))...)
		f.produceAt(1, 10, 20, 30, 40)
		for range 2 {
			f.catchUp(1, 2)
		}
		f.upload(1, 3)
		f.catchUp(1, 2)
		f.brokers[1].store.Retain()
		f.brokers[2].store.Retain()
		f.catchUp(1, 2, 3)
		for id := range f.brokers {
			f.expectLog("after local retention", id, 0, 3, 4)
		}
		f.apply(tieredConfig("false"))
		for id := range f.brokers {
			f.expectLog("switched off", id, 3, 3, 4)
		}
	})
}
