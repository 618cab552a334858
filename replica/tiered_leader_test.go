package replica

import (
	"context"
	"errors"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/record"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
	"ottla/protocol/config"
)

func partitionChange(leader int32, isr ...int32) *record.Record {
	id := topicID("t")
	return record.Of(&record.PartitionChange{TopicId: id[:], Leader: &leader, Isr: &record.BrokerList{Ids: isr}})
}

func TestRemoteIsClosedOnceWhenItsLeadershipEnds(t *testing.T) {
	for name, end := range map[string]func(*fleet){
		"another leader": func(f *fleet) { f.change(2, 1, 2, 3) },
		"no leader":      func(f *fleet) { f.change(-1, 1) },
		"tiering off":    func(f *fleet) { f.apply(tieredConfig("false")) },
		"topic deleted":  func(f *fleet) { f.apply(deletion("t")) },
		"led by another broker in between": func(f *fleet) {
			f.apply(partitionChange(2, 1, 2, 3), partitionChange(1, 1, 2, 3))
		},
		"manager stopped": func(f *fleet) {
			ctx, cancel := context.WithCancel(context.Background())
			cancel()
			f.must(f.brokers[1].Run(ctx))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newTieredFleet(t, 1, 2, 3)
				r := f.remote(1)
				if r.leader.MetadataOffset() != f.image.Offset() || r.leader.Partition().ID != topicID("t") {
					t.Fatalf("attached %+v", r.leader)
				}
				end(f)
				_, err := r.leader.Offsets()
				for _, err := range []error{
					err, r.leader.Announce(log.TierState{}), r.leader.AdvanceLogStart(0), r.leader.Confirm(nil, nil),
				} {
					if !errors.Is(err, kerr.NotLeaderForPartition) {
						t.Errorf("a call after the end returns %v", err)
					}
				}
				f.brokers[1].stopTiering()
				if r.closed != 1 {
					t.Errorf("closed %d times", r.closed)
				}
			})
		})
	}
}

func TestRemoteLastsIntoTheNextEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFleet(t, 1, 2, 3)
		f.change(1, 1, 2)
		f.apply(setConfig(config.Topic, "t", "retention.ms", "1000000"))
		r := f.remote(1)
		if o, err := r.leader.Offsets(); err != nil || o.Epoch != 1 || r.leader.Epoch() != 0 || r.closed != 0 {
			t.Errorf("offsets %+v, %v; began in epoch %d, closed %d times", o, err, r.leader.Epoch(), r.closed)
		}
	})
}

func TestRemoteIsClosedWhenTheLogGoesOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, disk := newFleet(t, 1), vfs.NewFaulty(vfs.NewMem())
		f.restart(1, disk)
		f.apply(append(topic("t", 1), tieredConfig("true"))...)
		f.produce(1, 1)
		disk.Set(vfs.Rule{Ops: vfs.OpSync, Err: syscall.EIO})
		f.part(1).mustAppend(t, 1, 1)
		if f.part(1).log.Flush() == nil {
			t.Fatal("the flush succeeds")
		}
		synctest.Wait()
		f.brokers[1].turn()
		f.change(1, 1)
		if all := f.brokers[1].remotes; len(all) != 1 || all[0].closed != 1 {
			t.Errorf("%d attached, the first closed %d times", len(all), all[0].closed)
		}
	})
}

func TestWhichLeadershipsAreHeld(t *testing.T) {
	restart := func(f *fleet, id protocol.BrokerID) {
		f.must(f.brokers[id].store.Close())
		f.restart(id, f.brokers[id].disk)
	}
	for name, c := range map[string]struct {
		elect func(*fleet) // makes broker 2 the leader
		held  bool
	}{
		"clean failover":         {func(f *fleet) { f.change(2, 2, 3) }, false},
		"to the last in the ISR": {func(f *fleet) { f.insync(1, 2); f.change(2, 2) }, false},
		"there and back": {func(f *fleet) {
			f.change(2, 1, 2, 3)
			f.change(1, 1, 2, 3)
			f.change(2, 1, 2, 3)
		}, false},
		"unclean election":         {func(f *fleet) { f.insync(1); f.change(2, 2) }, true},
		"from the ELR":             {func(f *fleet) { f.change(-1); f.change(2, 2) }, true},
		"unclean within one image": {func(f *fleet) { f.apply(partitionChange(1, 1), partitionChange(2, 2)) }, true},
		"restarted in the ISR":     {func(f *fleet) { restart(f, 2); f.change(2, 2, 3) }, true},
		"restarted and caught up":  {func(f *fleet) { restart(f, 2); f.catchUp(1, 2); f.change(2, 2, 3) }, false},
		"restarted as the leader":  {func(f *fleet) { f.change(2, 2); restart(f, 2) }, true},
		"empty disk, not caught up": {func(f *fleet) {
			f.restart(2, vfs.NewMem())
			f.exchange(2, 1) // starts at the tiered end, below the high watermark
			f.change(2, 2, 3)
		}, true},
		"rejoined the ISR": {func(f *fleet) {
			f.insync(1)
			f.catchUp(1, 2)
			f.insync(1, 2)
			f.change(2, 2)
		}, false},
		"elected again while held": {func(f *fleet) {
			f.insync(1)
			f.change(2, 2)
			f.change(-1, 2)
			f.change(2, 2)
		}, true},
		"held into the next epoch": {func(f *fleet) { f.insync(1); f.change(2, 2); f.change(2, 2) }, true},
		"elected again once confirmed": {func(f *fleet) {
			f.insync(1)
			f.change(2, 2)
			f.must(f.remote(2).leader.Confirm(nil, nil))
			f.change(-1, 2)
			f.change(2, 2)
		}, false},
		"tiering switched on after an unclean election": {func(f *fleet) {
			f.apply(tieredConfig("false"))
			f.insync(1)
			f.change(2, 2)
			f.apply(tieredConfig("true"))
		}, false},
		"tiering switched off while held": {func(f *fleet) {
			f.insync(1)
			f.change(2, 2)
			f.apply(tieredConfig("false"))
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newTieredFleet(t, 1, 2, 3)
				f.produceAt(1, 10, 20, 30)
				f.catchUp(1, 2, 3)
				f.upload(1, 2)
				c.elect(f)
				_, err := f.brokers[2].Leader(topicID("t"), 0)
				if held := f.remote(2).leader.Held(); held != c.held || (err != nil) != c.held {
					t.Errorf("held: %v, want %v; clients get %v", held, c.held, err)
				}
			})
		})
	}
}

func TestHeldLeaderRestartsAtTheTieredEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFleet(t, 1, 2, 3)
		f.produceAt(1, 10, 20)
		f.catchUp(1, 2, 3)
		f.insync(1)
		f.produceAt(1, 30, 40, 50, 60)
		f.upload(1, 4)
		f.change(2, 2)
		r := f.remote(2)
		if _, err := r.leader.Offsets(); !errors.Is(err, kerr.LeaderNotAvailable) {
			t.Errorf("offsets while held: %v", err)
		}
		_, readErr := f.firstOffset(2, 0)
		appendErr := f.part(2).Append(records(1), 1, log.AppendOptions{}, &log.AppendInfo{})
		if !errors.Is(readErr, kerr.NotLeaderForPartition) || !errors.Is(appendErr, kerr.NotLeaderForPartition) {
			t.Errorf("a consumer gets %v, and a producer %v", readErr, appendErr)
		}
		f.catchUp(2, 1, 3)
		f.expectLog("a held leader truncates no follower", 1, 0, 0, 6)

		restart := log.Restart{Offset: 4, Epochs: []checkpoint.Epoch{{}}, Producers: r.producers.AppendSnapshot(nil)}
		f.must(r.leader.Confirm(&restart, nil))
		if o, err := r.leader.Offsets(); err != nil || o.HighWatermark != 4 {
			t.Fatalf("offsets %+v, %v", o, err)
		}
		if r.leader.Confirm(&restart, nil) == nil {
			t.Error("a leader that serves clients restarts")
		}
		f.produceAt(2, 70)
		f.catchUp(2, 1, 3)
		f.expectLog("confirmed", 2, 0, 4, 5)
		f.expectLog("ahead of the bucket", 1, 0, 0, 5)
		f.expectLog("behind the bucket", 3, 0, 4, 5)
		if got := header(rawAt(t, f.part(1).log, 4)).MaxTimestamp; got != 70 {
			t.Errorf("the old leader keeps its own record, of time %d", got)
		}
	})
}

func TestConfirmAppendsMarkersBelowTheMinimumISR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFleet(t, 1, 2, 3)
		f.apply(setConfig(config.Topic, "t", "min.insync.replicas", "2"))
		b := batch.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = 7, 0, 0, true
		b.Add(10, nil, []byte("open"))
		open := b.Build(nil)
		guard, err := f.part(1).StartVerification(header(open))
		f.must(err)
		f.must(f.part(1).Append(open, 1, log.AppendOptions{Origin: log.Client, Guard: guard}, &log.AppendInfo{}))
		f.catchUp(1, 2, 3)
		f.insync(1)
		f.change(2, 2)
		f.must(f.remote(2).leader.Confirm(nil, []log.TransactionEnd{{ProducerID: 7, Commit: true}}))
		f.catchUp(2, 3)
		f.insync(2, 3)
		if o, err := f.remote(2).leader.Offsets(); err != nil || o.LastStable != 2 || o.EpochStart != 2 {
			t.Errorf("offsets %+v, %v", o, err)
		}
	})
}

func TestConfirmIsRefusedOnceIfTheLogWasStillBeingWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTieredFleet(t, 1)
		follower := f.part(2).follower.Load()
		if !follower.beginWrite() {
			t.Fatal("the follower cannot write")
		}
		f.change(2, 2)
		leader, result := f.remote(2).leader, make(chan error, 1)
		go func() { result <- leader.Confirm(nil, nil) }()
		synctest.Wait()
		if len(result) > 0 {
			t.Fatal("Confirm does not wait for the follower")
		}
		follower.partition.endWrite()
		if err := <-result; !errors.Is(err, kerr.LeaderNotAvailable) || !leader.Held() {
			t.Fatalf("the first call returns %v", err)
		}
		f.must(leader.Confirm(nil, nil))
	})
}
