package tier

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// uploaded returns a replica that has uploaded n records in epoch 0, and no longer leads.
func (w *world) uploaded(n int) *broker {
	b := w.broker(0, tieredConfig()).lead(0, false)
	b.produce(n)
	w.flush()
	b.resign()
	return b
}

func TestALeaderThatDisagreesWithTheBucketRestartsAtItsEnd(t *testing.T) {
	for name, fill := range map[string]func(*broker){
		"empty":    func(*broker) {},
		"behind":   func(b *broker) { b.produce(12) },
		"diverged": func(b *broker) { b.produce(12); b.epoch = 1; b.produce(20) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, tenBatches, func(w *world) {
				w.uploaded(25)
				b := w.broker(0, tieredConfig())
				fill(b)
				b.lead(2, true)
				pass(time.Second)
				r := b.leader.restart
				if r == nil || r.LogStart != 0 || r.Offset != 25 || !slices.Equal(r.Epochs, []checkpoint.Epoch{{}}) {
					w.Fatalf("restart %+v", r)
				}
				if warned := w.logged.count(`WARN msg="restarted`) > 0; warned == (name == "empty") {
					w.Errorf("log:\n%s", &w.logged.text)
				}
				b.produce(5)
				w.flush()
				b.wantTiered(append(values(0, 0, 25), values(2, 25, 30)...))
			})
		})
	}
}

func TestARestartKeepsTheLogStartOffsetOnlyWithinTheHistoryOfTheBucket(t *testing.T) {
	for name, c := range map[string]struct {
		epoch       protocol.LeaderEpoch // of the log's records from offset 5 on
		records     int
		start, want protocol.Offset
	}{
		"behind":                       {1, 10, 12, 12},
		"diverged":                     {0, 30, 12, 0},
		"diverged past the tiered end": {0, 30, 28, 0},
		"diverged in a later epoch":    {2, 30, 28, 0},
		"diverged and emptied":         {2, 23, 28, 0},
		"emptied at the tiered end":    {1, 20, 25, 25},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, tenBatches, func(w *world) {
				old, b := w.broker(0, tieredConfig()), w.broker(0, tieredConfig())
				old.produce(5)
				old.lead(1, false).produce(20)
				w.flush()
				old.resign()

				b.produce(5)
				b.epoch = c.epoch
				b.produce(c.records)
				w.must(b.log.AdvanceLogStart(c.start))
				b.lead(3, true)
				pass(3 * time.Second)
				b.wantEntry(c.want, 25)
			})
		})
	}
}

// A restart would take the log end offset back, and assign committed offsets again.
func TestAnEmptyLogKeepsItsEndUnlessItsEpochsContradictTheBucket(t *testing.T) {
	for name, c := range map[string]struct {
		epochs     []checkpoint.Epoch
		start, end protocol.Offset
	}{
		"the same epoch":   {[]checkpoint.Epoch{{}}, 25, 28},
		"no epoch":         {nil, 25, 28},
		"only a later one": {[]checkpoint.Epoch{{Epoch: 1, Start: 26}}, 25, 28},
		"another epoch":    {[]checkpoint.Epoch{{Epoch: 1, Start: 20}}, 0, 25},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, tenBatches, func(w *world) {
				w.uploaded(25)
				b := w.broker(0, tieredConfig())
				w.must(b.log.RestartAt(log.Restart{LogStart: 28, Offset: 28, Epochs: c.epochs}))
				b.lead(2, true)
				pass(3 * time.Second)
				if e := b.entry(); min(e.Start, 25) != c.start || b.log.LogEndOffset() != c.end {
					w.Errorf("entry %+v, log end offset %d", e, b.log.LogEndOffset())
				}
			})
		})
	}
}

func TestALogWithoutTheEpochAtTheTieredEndKeepsItsRecordsUnlessTheyAreOlder(t *testing.T) {
	for name, c := range map[string]struct {
		start    protocol.Offset
		epoch    protocol.LeaderEpoch // of the log's first record, at offset 28
		restarts bool
	}{
		"an older epoch":                        {28, 0, true},
		"an older epoch after a compaction gap": {0, 0, true},
		"the same epoch":                        {28, 1, false},
		"a later epoch":                         {28, 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, tenBatches, func(w *world) {
				old, b := w.broker(0, tieredConfig()).lead(1, false), w.broker(0, tieredConfig())
				old.produce(25)
				w.flush()
				old.resign()

				w.must(b.log.ResetTo(c.start))
				builder := batch.NewBuilder()
				builder.Add(time.Now().UnixMilli(), nil, []byte("v"))
				raw := builder.Build(nil)
				batch.Place(raw, 28, c.epoch)
				w.must(b.log.Append(raw, log.AppendOptions{Origin: log.Replica}, new(log.AppendInfo)))
				b.lead(3, true)
				pass(3 * time.Second)
				if b.status().Held || (b.leader.restart != nil) != c.restarts {
					w.Errorf("status %+v, restart %+v", b.status(), b.leader.restart)
				}
			})
		})
	}
}

func TestSwitchingTieringOnReplacesAnEntryThatTheCatalogHasNotDropped(t *testing.T) {
	for name, held := range map[string]bool{"by the same leader": false, "by a held successor": true} {
		t.Run(name, func(t *testing.T) {
			run(t, tenBatches, func(w *world) {
				w.uploaded(25)
				b := w.broker(0, tieredConfig())
				b.epoch = 1 // elected uncleanly while tiering was off
				b.produce(12)
				w.activation.Add(1)
				b.lead(2, held)
				w.flush()
				b.wantTiered(values(1, 0, 12))
				if e := b.entry(); e.Discarded != 25 {
					w.Errorf("%+v", e)
				}
			})
		})
	}
}

func TestAServingLeaderThatDivergesUploadsNothing(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		w.uploaded(10)
		b := w.broker(0, tieredConfig())
		b.epoch = 1
		b.produce(30)
		b.lead(1, false)
		pass(time.Minute)
		b.wantWait(WaitDiverged, true)
		if b.wantEntry(0, 10); b.log.TierState().End != 0 || w.logged.count("is failing") != 1 {
			w.Errorf("announced %+v; log:\n%s", b.log.TierState(), &w.logged.text)
		}
	})
}

func TestLostMarkersAreWrittenAsTheLastFooterSays(t *testing.T) {
	for name, keepsLog := range map[string]bool{"log reaches the tiered end": true, "empty log": false} {
		t.Run(name, func(t *testing.T) {
			run(t, tenBatches, func(w *world) {
				old, next := w.broker(0, tieredConfig()), w.broker(0, tieredConfig())
				fill := func(b *broker) {
					b.transact(1, 0)
					b.transact(2, 0)
					b.produce(9)
					b.transact(3, 0) // after the tiered end, so its coordinator decides
				}
				if fill(old); keepsLog {
					fill(next)
				}
				old.endTransaction(1, true)
				old.endTransaction(2, false)
				old.lead(0, false)
				pass(time.Second)
				old.wantEntry(0, 10)
				old.resign()

				next.lead(1, true)
				pass(time.Second)
				want := []log.TransactionEnd{{ProducerID: 1, Commit: true}, {ProducerID: 2}}
				if l := next.leader; !slices.Equal(l.markers, want) || (l.restart == nil) != keepsLog {
					w.Errorf("markers %+v, restart %+v", l.markers, l.restart)
				}
			})
		})
	}
}

func TestAStalledStoreBlocksNeitherConfirmationsNorTrims(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.uploaded(20)
		defer w.bucket.Stall()()
		for i := range int32(12) {
			other := w.broker(i+1, tieredConfig())
			other.produce(10)
			other.lead(0, false)
		}
		pass(time.Second)
		b.produce(10)
		b.lead(1, true)
		pass(time.Second)
		if b.status().Held {
			w.Fatal("the leadership is held")
		}
		w.must(b.log.AdvanceLogStart(15))
		pass(2 * time.Second)
		b.wantEntry(15, 20)
	})
}

func TestClaimsAreBoundedAndHeldPartitionsComeFirst(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		var begun atomic.Int32
		release := make(chan struct{})
		w.catalog.hook(func(context.Context, catalog.Request) error {
			begun.Add(1)
			<-release
			return nil
		}, nil)
		b := w.broker(0, tieredConfig())
		for i := range int32(100) {
			id := protocol.TopicIDPartition{ID: topicID, Partition: i + 1}
			w.m.Lead(Leadership{Leader: &leader{log: b.log}, Partition: id})
		}
		pass(time.Second)
		b.lead(0, true)
		pass(time.Second)
		if n := int(begun.Load()); n != jobLimits[claimJob] {
			w.Errorf("%d claims at once", n)
		}
		for range jobLimits[claimJob] + 1 {
			release <- struct{}{}
			pass(0)
		}
		if b.status().Held {
			w.Error("the held partition waits behind the others")
		}
		close(release)
	})
}

func TestAHeldLeaderServesNoRecordThatItsPredecessorDeleted(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		old := w.uploaded(20).lead(1, false)
		w.must(old.log.AdvanceLogStart(15))
		pass(2 * time.Second)
		old.resign()
		b := w.broker(0, tieredConfig())
		b.produce(20)
		b.lead(2, true)
		pass(time.Second)
		if _, err := b.fetch(14); !errors.Is(err, kerr.OffsetOutOfRange) || b.log.LogStartOffset() != 15 {
			w.Errorf("read: %v; log start offset %d", err, b.log.LogStartOffset())
		}
	})
}

func TestRecordsThatAreNowhereAreAnErrorUntilTheyAreDeleted(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		w.uploaded(10)
		b := w.broker(0, tieredConfig())
		w.must(b.log.RestartAt(log.Restart{Offset: 30, Epochs: []checkpoint.Epoch{{}}}))
		b.lead(1, true)
		pass(time.Second)
		b.produce(10)
		pass(time.Minute)
		b.wantWait(WaitMissing, true)
		_, err := b.fetch(10)
		if !errors.Is(err, kerr.KafkaStorageError) || !strings.Contains(err.Error(), "10 up to 30") {
			w.Errorf("read: %v", err)
		}
		if _, _, err := b.p.OffsetForTimestamp(0, 10, 30); !errors.Is(err, kerr.KafkaStorageError) {
			w.Errorf("search: %v", err)
		}
		if f := w.m.Verify(w.Context(), VerifyRequest{})[0].Findings; len(f) != 1 || f[0].Base != 10 || f[0].Next != 30 {
			w.Errorf("findings %+v", f)
		}
		w.must(b.log.AdvanceLogStart(30))
		w.flush()
		b.wantTiered(values(1, 30, 40))
	})
}

func TestRecordsDiscardedBySwitchingOffAreNoError(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.broker(0, tieredConfig())
		w.catalog.entries[b.id] = catalog.Entry{Claim: 1, Discarded: 40, LastEpoch: -1}
		w.must(b.log.RestartAt(log.Restart{Offset: 30, Epochs: []checkpoint.Epoch{{}}}))
		b.produce(20)
		b.lead(1, true)
		w.flush()
		b.wantEntry(30, 50)
	})
}

func TestALostLastFooterKeepsThePartitionOnline(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		w.uploaded(20)
		key := w.bucket.Keys("")[1]
		w.bucket.Remove(key)
		b := w.broker(0, tieredConfig()).lead(1, true)
		pass(footerPatience - time.Second)
		if !b.wantWait(WaitDamaged, false).Held {
			w.Fatal("the leader gives up the producer state while producers may still retry")
		}
		pass(5 * time.Second)
		b.produce(10)
		w.flush()
		b.wantEntry(0, 30)
		if d := b.status().Damaged; len(d) != 1 || d[0].Key != key || !errors.Is(d[0].Err, bucket.ErrNotFound) {
			w.Errorf("damaged: %+v", d)
		}
	})
}

// withLostMarker returns a replica whose open transaction was committed and uploaded in part by
// another.
func (w *world) withLostMarker() (old, next *broker) {
	old, next = w.broker(0, tieredConfig()), w.broker(0, tieredConfig())
	for _, b := range []*broker{old, next} {
		b.transact(1, 0)
		b.produce(10)
	}
	old.endTransaction(1, true)
	old.lead(0, false)
	pass(time.Second)
	old.wantEntry(0, 10)
	return old, next
}

func TestAFooterThatIsMissingForAWhileAbortsNoCommittedTransaction(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		old, next := w.withLostMarker()
		old.resign()
		w.bucket.Fail(bucket.ErrNotFound, bucket.OpGet)
		next.lead(1, true)
		pass(2 * footerPatience)
		if !next.wantWait(WaitDamaged, false).Held {
			w.Fatalf("markers %+v", next.leader.markers)
		}
		w.bucket.Fail(nil)
		pass(5 * time.Second)
		if got := next.leader.markers; !slices.Equal(got, []log.TransactionEnd{{ProducerID: 1, Commit: true}}) {
			w.Errorf("markers %+v", got)
		}
	})
}

func TestALostMarkerIsWrittenAfterEveryObjectHasBeenTrimmed(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		old, next := w.withLostMarker()
		w.must(old.log.AdvanceLogStart(10))
		pass(2 * time.Second)
		old.wantEntry(10, 10)
		old.resign()
		next.lead(1, true)
		pass(time.Second)
		if got := next.leader.markers; !slices.Equal(got, []log.TransactionEnd{{ProducerID: 1}}) {
			w.Errorf("markers %+v", got)
		}
	})
}

func TestDeletingTheStartOfAnOpenTransactionDoesNotEndIt(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		b := w.uploaded(5).lead(1, false)
		b.transact(1, 0)
		b.produce(2)
		w.must(b.log.AdvanceLogStart(7))
		pass(2 * time.Second)
		b.wantEntry(7, 7)
		b.resign()
		b.lead(2, true)
		pass(time.Second)
		if b.status().Held || len(b.leader.markers) > 0 {
			w.Errorf("status %+v, markers %+v", b.status(), b.leader.markers)
		}
	})
}

func TestSwitchingOffAndOnBeginsAnInitialUploadAgain(t *testing.T) {
	for name, noticed := range map[string]bool{"by a new leadership": true, "unseen by the replica": false} {
		t.Run(name, func(t *testing.T) {
			run(t, Settings{CompactionOff: true}, func(w *world) {
				b := w.broker(0, compactedConfig()).lead(0, false)
				b.put("a=1")
				w.flush()
				if noticed {
					b.resign()
				}
				b.put("b=1")
				w.activation.Add(1)
				if noticed {
					b.lead(0, false)
				}
				pass(5 * time.Second)
				if e := b.entry(); e.InitialEnd != 2 || len(e.Ranges) != 1 || e.Ranges[0].ID.Claim != 2 {
					w.Errorf("entry %+v", e)
				}
				b.wantTiered([]string{"a=1", "b=1"})
			})
		})
	}
}

func TestDeletingTheRecordsOfADamagedObjectAbortsTheTransactionThatItHides(t *testing.T) {
	run(t, tenBatches, func(w *world) {
		old, next := w.withLostMarker()
		old.resign()
		w.bucket.Remove(w.bucket.Keys("")[0])
		next.lead(1, true)
		if _, ok := next.p.AwaitsDeletion(); ok {
			w.Error("it awaits a deletion before it has read the store")
		}
		pass(time.Minute)
		if end, ok := next.p.AwaitsDeletion(); !ok || end != 10 {
			w.Fatalf("awaits the deletion before offset %d: %v", end, ok)
		}
		w.must(next.log.AdvanceLogStart(10))
		pass(5 * time.Second)
		if got := next.leader.markers; !slices.Equal(got, []log.TransactionEnd{{ProducerID: 1}}) {
			w.Errorf("markers %+v", got)
		}
		w.flush()
		next.wantEntry(10, 12)
	})
}
