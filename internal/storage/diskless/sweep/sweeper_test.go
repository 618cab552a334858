package sweep

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/prefix"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

var topicID = protocol.TopicID{1}

// cluster has one object in each of the storage epochs 1 to 5. Broker 1 sweeps, 2 leads the topic, 3 has a replica
// that is not in sync, and 4 leads the catalog.
type cluster struct {
	*testing.T
	img      *image.Image
	bucket   *buckettest.Memory
	sweepers [5]*Sweeper

	oldest     [5]batch.StorageEpoch
	journalErr [5]error
	ownerErr   error
	beforeCall func(to protocol.BrokerID) error
}

func (c *cluster) Generation(context.Context) (prefix.Generation, error) { return 2, nil }
func (c *cluster) Confirm(context.Context) (prefix.Generation, error)    { return 2, c.ownerErr }

func (c *cluster) apply(records ...*record.Record) {
	c.img, _ = c.img.Apply(c.img.Offset()+1, 1, records)
}

func (c *cluster) addTopic(name string, id protocol.TopicID, replicas ...int32) {
	c.apply(record.Of(&record.Topic{Name: name, Id: id[:]}), record.Of(&record.Partition{
		TopicId: id[:], Replicas: replicas, Directories: make([]byte, 16*len(replicas)), Isr: replicas[:1],
		Leader: replicas[0],
	}))
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{T: t, img: image.Empty(), bucket: buckettest.NewMemory()}
	c.beforeCall = func(protocol.BrokerID) error { return nil }
	for id := protocol.BrokerID(1); id <= 4; id++ {
		c.apply(record.Of(&record.BrokerRegistration{Id: int32(id), IncarnationId: make([]byte, 16)}))
		c.oldest[id], c.sweepers[id] = log.NoPointer, New(c.options(id))
	}
	c.addTopic("t", topicID, 2, 3)
	c.addTopic(protocol.CatalogTopic, protocol.TopicID{2}, 4)
	c.apply(record.Of(&record.Config{ResourceType: int32(config.Broker), Name: config.StorageID, Value: new("id")}))
	c.apply(c.img.PointerRecords("t", true)...)
	c.apply(c.img.StorageEpochRecords(5)...)
	for epoch := range batch.StorageEpoch(5) {
		c.bucket.Set(shared.Key(batch.SharedObject{Generation: 1, Epoch: epoch + 1, Serial: 0xab}), []byte("x"))
	}
	return c
}

func (c *cluster) options(id protocol.BrokerID) Options {
	img := func() *image.Image { return c.img }
	return Options{
		Broker: id, Bucket: c.bucket, Owner: c, Image: img, Newest: img, Logger: slog.New(slog.DiscardHandler),
		Settings: func() config.Values { return config.Values{} }, Go: func(round func()) { round() },
		OldestPointer: func(protocol.TopicIDPartition, protocol.LeaderEpoch) (batch.StorageEpoch, error) {
			return c.oldest[id], nil
		},
		FlushJournal: func(context.Context) error { return c.journalErr[id] },
		RaiseEpoch: func(_ context.Context, to int32) error {
			c.apply(c.img.StorageEpochRecords(to)...)
			return nil
		},
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			if err := c.beforeCall(to); err != nil {
				return nil, err
			}
			return c.sweepers[to].Serve(ctx, request)
		},
	}
}

func (c *cluster) expectAfter(minutes, objects int, failure string) {
	c.Helper()
	for range minutes {
		for _, s := range c.sweepers[1:] {
			s.Step(c.Context(), time.Now())
		}
		time.Sleep(time.Minute)
	}
	keys, s := c.bucket.Keys(shared.KeyPrefix), c.sweepers[1].Status()
	if len(keys) != objects || s.Objects != int64(objects) ||
		!strings.Contains(s.Failure.Error, failure) || failure == "" && s.Failure.Error != "" {
		c.Fatalf("the store has %v, and the status is %+v; want %d objects and %q", keys, s, objects, failure)
	}
}

func TestObjectsGoAfterTheDelayOnceNoLeaderAcceptsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.expectAfter(11, 5, "")
		c.expectAfter(1, 2, "")
		c.expectAfter(10, 0, "")
		idle := c.img
		if c.expectAfter(60, 0, ""); c.img != idle {
			t.Error("the metadata of an idle cluster changes")
		}
	})
}

func TestTheDelayOutlastsTheSweeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for _, objects := range []int{5, 5, 5, 5, 5, 2, 1, 0} {
			c.sweepers[1] = New(c.options(1))
			c.expectAfter(2, objects, "")
		}
		if c.expectAfter(20, 0, ""); len(c.bucket.Keys(NotePrefix)) != 1 {
			t.Errorf("the notes are %v, want only the last", c.bucket.Keys(NotePrefix))
		}
	})
}

func TestANoteOfAnotherHistoryDeletesNothingThatIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.oldest[3] = 3
		c.bucket.Set(note{generation: 2, floor: 4}.key(), []byte("x"))
		c.expectAfter(30, 3, "")
	})
}

func TestNotesOfOtherGenerationsAndFutureEpochsDoNotShortenTheDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for _, n := range []note{{generation: 1, floor: 4}, {generation: 3, floor: 4}, {generation: 2, floor: 6}} {
			c.bucket.Set(n.key(), []byte("x"))
		}
		c.expectAfter(11, 5, "")
		c.expectAfter(1, 2, "")
	})
}

func TestALostNoteIsWrittenAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.expectAfter(12, 2, "")
		if err := c.bucket.Delete(t.Context(), c.bucket.Keys(NotePrefix)); err != nil {
			t.Fatal(err)
		}
		c.expectAfter(15, 0, "")
	})
}

func TestRestartsAddNoNotesWhileTheFloorStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.oldest[3] = 1
		for range 3 {
			c.sweepers[1] = New(c.options(1))
			c.expectAfter(2, 5, "")
		}
		if notes := c.bucket.Keys(NotePrefix); len(notes) != 1 {
			t.Errorf("the notes are %v, want one", notes)
		}
	})
}

func TestAReplicaThatIsNotInSyncKeepsItsObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.oldest[3] = 3
		c.expectAfter(45, 3, "")
		c.expectAfter(15, 3, "the replica of t-0 on broker 3 needs them")
		c.oldest[2], c.sweepers[1] = 3, New(c.options(1))
		c.expectAfter(6, 3, "t-0 needs them for old records")
		c.apply(record.Of(&record.TopicDeletion{TopicId: topicID[:]}))
		c.expectAfter(60, 0, "")
	})
}

func TestTheSweepGoesOnWithoutADeadBrokerThatCannotLead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.oldest[2], c.oldest[3] = 4, 1
		setELR := func(ids ...int32) {
			c.apply(record.Of(&record.PartitionChange{TopicId: topicID[:], Elr: &record.BrokerList{Ids: ids}}))
		}
		c.apply(record.Of(&record.BrokerFencing{Id: 3, Epoch: int64(c.img.Broker(3).Epoch), Fenced: true}))
		c.expectAfter(25, 5, "goes on without it in about")
		setELR(3)
		c.expectAfter(60, 5, "topic/t min.insync.replicas=1")
		setELR()
		c.expectAfter(25, 2, "t-0 needs them for old records") // those of the leader
	})
}

func TestNothingIsDeletedInDoubt(t *testing.T) {
	broken := errors.New("broken")
	for failure, fault := range map[string]func(c *cluster){
		"may need them: broken": func(c *cluster) {
			c.beforeCall = func(protocol.BrokerID) error { return broken }
		},
		"broker 1 may need them: upload the journal": func(c *cluster) { c.journalErr[1] = broken },
		"broker 2 may need them: upload the journal": func(c *cluster) { c.journalErr[2] = broken },
		"broker 4 may need them: upload the journal": func(c *cluster) { c.journalErr[4] = broken },
		"owns the store":     func(c *cluster) { c.ownerErr = broken },
		"has not registered": func(c *cluster) { c.sweepers[2].o.Incarnation[0]++ },
		"t-0 has changed": func(c *cluster) {
			c.beforeCall = func(to protocol.BrokerID) error {
				if to == 3 {
					c.apply(record.Of(&record.PartitionChange{TopicId: topicID[:], Leader: new(int32(2))}))
				}
				return nil
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			fault(c)
			c.expectAfter(60, 5, failure)
		})
	}
}

func TestSparedObjectsAreCountedUntilTheyAreGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		if err := prefix.Spare(t.Context(), c.bucket, 2); err != nil {
			t.Fatal(err)
		}
		c.bucket.Set(shared.Key(batch.SharedObject{Generation: 2, Epoch: 3}), []byte("x"))
		if c.expectAfter(16, 5, ""); c.sweepers[1].Status().Spared != 5 {
			t.Errorf("the status is %+v, want 5 spared objects", c.sweepers[1].Status())
		}
		c.bucket.Remove(prefix.SpareDir + "2")
		c.expectAfter(30, 0, "")
	})
}

func TestSlowDeletionsShowAsABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.expectAfter(11, 5, "")
		release := c.bucket.Stall(bucket.OpDelete)
		go c.sweepers[1].Step(t.Context(), time.Now())
		time.Sleep(time.Hour)
		if s := c.sweepers[1].Status(); s.Backlog != 3 || s.BacklogMs != time.Hour.Milliseconds() {
			t.Errorf("during the round: %+v", s)
		}
		release()
		synctest.Wait()
		if s := c.sweepers[1].Status(); s.Backlog != 0 || s.BacklogMs != 0 {
			t.Errorf("after the round: %+v", s)
		}
	})
}

func TestWhatExceedsARoundStaysInTheBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.expectAfter(11, 5, "")
		for o := (batch.SharedObject{Generation: 2, Epoch: 1, Serial: 1}); o.Serial <= maxDeletions; o.Serial++ {
			c.bucket.Set(shared.Key(o), []byte("x"))
		}
		c.expectAfter(2, 5, "")
		if s := c.sweepers[1].Status(); s.Backlog != 3 || s.BacklogMs != 120_000 {
			t.Errorf("%+v", s)
		}
	})
}
