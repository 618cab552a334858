package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"ottla"
	"ottla/integration/txnclient"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/restore"
	"ottla/protocol"
)

const mirrorStore = "file:///store"

// newStoredMirrorRig has one node on each side. The target has an object store.
func newStoredMirrorRig(t *testing.T) *mirrorRig {
	return newMirrorRig(t, 1, 1, func(r *mirrorRig) {
		r.source.configure = func(c *ottla.Config) { c.Properties = maps.Clone(smallShareTopics) }
		r.target.configure = func(c *ottla.Config) {
			c.Storage, c.Properties = mirrorStore, maps.Clone(smallShareTopics)
			c.Properties["log.retention.check.interval.ms"] = "5000"
			c.Properties["ottla.storage.object.bytes"] = "1024" // only whole objects are compacted
		}
	})
}

func (r *mirrorRig) tierCopy(topic string) {
	r.target.nodes[0].setResourceConfigs(r.t, kmsg.ConfigResourceTypeTopic, topic,
		"remote.storage.enable", "true", "local.retention.ms", "1000")
}

func (s *mirrorSide) deleteBefore(topic string, offset int64) error {
	var before kadm.Offsets
	before.AddOffset(topic, 0, offset, -1)
	deleted, err := s.all.admin(s.t).DeleteRecords(s.t.Context(), before)
	return errors.Join(err, deleted.Error())
}

func (r *mirrorRig) restoreTarget() {
	closeNode(r.t, r.target.nodes[0].Node)
	config := r.target.nodeConfig(0)
	config.Data = "/restored"
	store, err := bucket.Open(bucket.Config{URL: mirrorStore, FS: config.FS})
	if err == nil {
		_, err = restore.Run(r.t.Context(), restore.Options{
			Bucket: store, URL: mirrorStore, FS: config.FS, Data: config.Data, NodeID: 1, Secret: testSecret,
			Logger: quiet, Waiting: func(time.Duration) {},
		})
	}
	if err != nil {
		r.t.Fatal(err)
	}
	r.target.start(0, config)
}

func TestATieredCopyKeepsWhatItsSourceHasAndIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStoredMirrorRig(t)
		r.source.createTopic("t", 1, "retention.ms", "2000") // which the source checks after five minutes
		r.source.createTopic("local", 1)
		r.source.fill(r.source.all, "local", 0, 3)
		r.source.fill(r.source.all, "t", 0, 5)
		r.create()
		r.tierCopy("t")
		r.target.nodes[0].expectKeptFrom(t, 0)

		r.setReachable(false)
		r.source.fill(r.source.all, "t", 5, 20)
		if err := r.source.deleteBefore("t", 10); err != nil {
			t.Fatal(err)
		}
		r.setReachable(true)
		r.awaitCaughtUp()
		n := r.target.nodes[0]
		n.expectKeptFrom(t, 10)
		if local, err := n.admin(t).ListLocalLogStartOffsets(t.Context(), "t"); local["t"][0].Offset != 20 {
			t.Fatalf("the local log starts at %+v, want 20: %v", local, err)
		}

		r.restoreTarget()
		r.source.fill(r.source.all, "t", 20, 25)
		r.awaitCaughtUp()
		r.expectSameBatches("local", 0)
		for i, record := range r.target.all.consumeAll(t, "t", 15) {
			if record.Offset != int64(10+i) || string(record.Value) != fmt.Sprint(10+i) {
				t.Fatalf("record %d is %s at offset %d", i, record.Value, record.Offset)
			}
		}
	})
}

func TestAQueueDeletesCopiedRecordsOnlyAfterThePromotion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStoredMirrorRig(t)
		r.source.createTopic("t", 1, "ottla.retention", "until-finished")
		r.source.fill(r.source.all, "t", 0, 8)
		if err := r.source.deleteBefore("t", 3); err != nil {
			t.Fatal(err)
		}
		r.create()
		n := r.target.nodes[0]
		n.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"})
		n.finishJobs(t, "q", 4, kgo.AckAccept)
		n.finishJobs(t, "q", 1, kgo.AckReject)
		if err := r.target.deleteBefore("t", 5); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("DeleteRecords: %v", err)
		}
		n.expectKeptFrom(t, 3)
		n.expectEndOffset(t, "dlq.q", 1)
		r.must(api.Request{Op: api.Promote})
		n.expectKeptFrom(t, 8)
	})
}

func TestDeadLettersWaitForThePromotionOfTheirTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStoredMirrorRig(t)
		r.source.createTopic("t", 1)
		r.source.createTopic("dlq.q", 1, "errors.deadletterqueue.group.enable", "true", "max.message.bytes", "9000000")
		r.source.fill(r.source.all, "t", 0, 1)
		r.create()
		n := r.target.nodes[0]
		err := groupadmin.SetTopicConfigs(t.Context(), n.client(t), "dlq.q", map[string]*string{"max.message.bytes": nil})
		if !strings.Contains(fmt.Sprint(err), "source") {
			t.Errorf("the refusal of a config names no cause: %v", err)
		}
		n.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"})
		n.finishJobs(t, "q", 1, kgo.AckReject)
		time.Sleep(2 * time.Minute)
		n.expectEndOffset(t, "dlq.q", 0)
		n.expectExplained(t, "q", "mirror")
		r.must(api.Request{Op: api.Promote})
		time.Sleep(time.Minute)
		n.expectEndOffset(t, "dlq.q", 1)
	})
}

func TestACompactedCopyFollowsItsSourcesCleaner(t *testing.T) {
	for _, tiered := range []bool{false, true} {
		t.Run(fmt.Sprint("tiered=", tiered), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const count = 60
				r := newStoredMirrorRig(t)
				r.source.createTopic("t", 1, "cleanup.policy", "compact", "internal.segment.bytes", "400")
				if r.create(); tiered {
					r.tierCopy("t")
				}
				source, cl := r.source.nodes[0], r.source.all.client(t, kgo.DefaultProduceTopic("t"))
				source.setResourceConfigs(t, kmsg.ConfigResourceTypeBroker, "", "log.cleaner.io.max.bytes.per.second", "1")
				for i := range count {
					if err := cl.ProduceSync(t.Context(), kgo.KeyStringRecord(fmt.Sprint(i%3), "v")).FirstErr(); err != nil {
						t.Fatal(err)
					}
					time.Sleep(500 * time.Millisecond)
				}
				time.Sleep(40 * time.Second)
				if kept := r.target.offsetsUpTo("t", count-1); len(kept) != count {
					t.Fatalf("before the source's cleaner has run, the copy has %d records", len(kept))
				}
				source.setResourceConfigs(t, kmsg.ConfigResourceTypeBroker, "", "log.cleaner.io.max.bytes.per.second", "1e9")
				time.Sleep(3 * time.Minute)
				kept := r.target.offsetsUpTo("t", count-1)
				for offset := range r.source.offsetsUpTo("t", count-1) {
					if !kept[offset] {
						t.Errorf("the copy lacks offset %d", offset)
					}
				}
				if len(kept) > count/2 {
					t.Errorf("the copy still has %d records", len(kept))
				}
			})
		})
	}
}

// offsetsUpTo consumes a topic of one partition until it has the record at offset last.
func (s *mirrorSide) offsetsUpTo(topic string, last protocol.Offset) map[protocol.Offset]bool {
	cl := s.all.client(s.t, kgo.ConsumeTopics(topic))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	offsets := map[protocol.Offset]bool{}
	for !offsets[last] {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.t.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) { offsets[protocol.Offset(r.Offset)] = true })
	}
	return offsets
}

func TestOnlyTheSourceEndsACopiedTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logged := new(logText)
		r := newMirrorRig(t, 1, 1, func(r *mirrorRig) {
			r.target.configure = func(c *ottla.Config) { c.Logger = logged.logger() }
		})
		r.source.createTopic("t", 1)
		begin := func(s *mirrorSide, opts ...kgo.Opt) (*kgo.Client, error) {
			cl := s.all.client(t, append(opts, kgo.TransactionalID("id"), kgo.TransactionTimeout(10*time.Minute))...)
			return cl, errors.Join(cl.BeginTransaction(), cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		}
		commit := func(cl *kgo.Client, err error) {
			t.Helper()
			if err := errors.Join(err, txnclient.End(t.Context(), cl, kgo.TryCommit)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second) // for the marker
		}
		r.create()
		open, openErr := begin(r.source)
		// An old client adds the partition before it is refused, so its abort sends a marker there.
		for range 2 {
			if _, err := begin(r.target, kgo.MaxVersions(kversion.V3_5_0())); !errors.Is(err, kerr.PolicyViolation) {
				t.Fatalf("a local transaction: %v", err)
			}
		}
		time.Sleep(150 * time.Second) // two scans for hanging transactions
		commit(open, openErr)
		r.awaitCaughtUp()
		r.expectSameBatches("t", 0)
		r.must(api.Request{Op: api.Promote})
		commit(begin(r.target))
		r.target.all.consumeAll(t, "t", 2, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		if text := logged.String(); strings.Contains(text, "hanging") || strings.Contains(text, "marker") {
			t.Errorf("the target has logged:\n%s", text)
		}
	})
}
