package cluster

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/protocol/config"
	"ottla/protocol/sasl"
)

var (
	ifAutoCreated = topicrestore.Displacement{}
	merging       = topicrestore.Displacement{Merge: true}
	replacing     = topicrestore.Displacement{Replace: true}
)

func TestEveryKindOfTopicGetsTheRecordsOfItsAutoCreatedNamesake(t *testing.T) {
	for kind, configs := range map[string][]string{
		"plain":     nil,
		"compacted": {"cleanup.policy", "compact"},
		"tiered":    {"remote.storage.enable", "true", "local.retention.ms", "1", "segment.ms", "1000"},
		"diskless":  {config.DisklessEnable, "true"},
		"append":    {"message.timestamp.type", "LogAppendTime"},
	} {
		t.Run(kind, func(t *testing.T) {
			withMerge(t, 3, func(t *testing.T, r mergeRig) {
				r.createTopic("t", 1, configs...)
				r.send("a", "b")
				r.flushStore()
				time.Sleep(5 * time.Second)
				r.send("c")
				r.remove("t")
				r.send("d", "e")
				same(t, "outcome", r.swap(ifAutoCreated), topicrestore.Outcome{Merged: true, Records: 2})
				r.send("f")
				r.expectValues("a", "b", "c", "d", "e", "f")
				r.flushStore()
				r.restart(0, 1, 2)
				r.expectQuietHealth()
				r.send("g")
				r.expectValues("a", "b", "c", "d", "e", "f", "g")
				r.expectTrash()
				r.expectNoHiddenDirectory()
			})
		})
	}
}

func TestAMergeReadsANamesakeThatIsDiskless(t *testing.T) {
	withMerge(t, 3, func(t *testing.T, r mergeRig) {
		r.send("a")
		r.remove("t")
		r.send("b")
		r.swap(ifAutoCreated)
		r.send("c")
		r.expectValues("a", "b", "c")
	}, "log.diskless.enable", "true")
}

func TestMergedRecordsJoinTheEarlierOnesOfTheirKeys(t *testing.T) {
	for name, hasher := range map[string]kgo.PartitionerHasher{
		"Java":       nil,
		"librdkafka": func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key) % uint32(n)) },
		"custom":     func(key []byte, n int) int { return int(key[len(key)-1]) % n },
	} {
		t.Run(name, func(t *testing.T) {
			withMerge(t, 3, func(t *testing.T, r mergeRig) {
				const keys = 40
				write := func(value string) {
					cl := r.all.client(t, kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.StickyKeyPartitioner(hasher)))
					defer cl.Close()
					var records []*kgo.Record
					for n := range keys {
						records = append(records, &kgo.Record{Topic: "t", Key: fmt.Append(nil, n), Value: []byte(value),
							Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte(value)}}, Timestamp: time.Now().Add(-time.Hour)})
					}
					r.check(cl.ProduceSync(t.Context(), records...).FirstErr())
				}
				r.createTopic("t", 5)
				write("before")
				r.remove("t")
				write("after")
				same(t, "outcome", r.swap(ifAutoCreated), topicrestore.Outcome{Merged: true, Records: keys})

				records, together := r.committedRecords(), 0
				same(t, "records", len(records), 2*keys)
				before := map[string]int32{}
				for _, record := range records {
					same(t, "header", string(record.Headers[0].Value), string(record.Value))
					same(t, "keeps its timestamp", time.Since(record.Timestamp) > time.Hour, true)
					if p, seen := before[string(record.Key)]; seen && p == record.Partition && string(record.Value) == "after" {
						together++
					}
					before[string(record.Key)] = record.Partition
				}
				same(t, "keys that stay together", together, keys)
			})
		})
	}
}

func TestTopicsWithDifferentNumbersOfPartitionsAreNotMerged(t *testing.T) {
	withMerge(t, 1, func(t *testing.T, r mergeRig) {
		r.send("old")
		r.remove("t")
		r.createTopic("t", 3)
		r.send("new")
		r.expectRefused(merging, "has 3 partitions and the earlier one 1")
		r.swap(replacing)
		r.expectValues("old")
		r.expectTrash("t")
	})
}

func TestAProducerDoesNotPurgeTheTopicWhoseNameItUses(t *testing.T) {
	withMerge(t, 1, func(t *testing.T, r mergeRig) {
		r.createTopic("t", 60)
		r.remove("t")
		req := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
		for range 2 {
			code := r.nodes[0].ask(t, req, 12).(*kmsg.MetadataResponse).Topics[0].ErrorCode
			same(t, "error code", code, kerr.LeaderNotAvailable.Code)
			time.Sleep(time.Second)
		}
		r.expectTrash("t")
	}, "ottla.partitions.max", "100")
}

func TestLeaderEpochsNeverGoBackUnderAName(t *testing.T) {
	withMerge(t, 1, func(t *testing.T, r mergeRig) {
		highest := int32(-1)
		expectHigher := func(after string) {
			t.Helper()
			time.Sleep(time.Second)
			topics, err := r.nodes[0].admin(t).ListTopics(t.Context(), "t")
			r.check(err)
			epoch := topics["t"].Partitions[0].LeaderEpoch
			if epoch <= highest {
				t.Errorf("after %s the leader epoch is %d, and has been %d", after, epoch, highest)
			}
			highest = epoch
		}
		r.send("a")
		expectHigher("the creation")
		r.remove("t")
		r.send("b")
		expectHigher("the auto-creation")
		for range 3 {
			r.restart(0)
			expectHigher("a restart")
			r.swap(replacing)
			expectHigher("a replacement")
		}
		r.remove("t")
		for _, e := range r.entries() {
			_, err := r.request(trash.Request{Action: trash.Purge, ID: e.ID})
			r.check(err)
		}
		r.restart(0)
		r.createTopic("t", 1)
		expectHigher("a purge")
	})
}

func TestATopicThatSomeoneHasCreatedIsMergedOrReplacedOnlyOnRequest(t *testing.T) {
	withMerge(t, 3, func(t *testing.T, r mergeRig) {
		r.send("old")
		r.remove("t")
		r.createTopic("t", 1)
		r.send("new")
		r.expectRefused(ifAutoCreated, "--merge")
		r.expectRefused(topicrestore.Displacement{Merge: true, Replace: true}, "both")

		same(t, "outcome", r.swap(replacing), topicrestore.Outcome{})
		r.send("older")
		r.expectValues("old", "older")
		r.expectTrash("t")
		r.expectRefused(merging, "could double records")
		r.swap(replacing)
		r.expectValues("new")
		r.swap(replacing)
		r.expectValues("old", "older")
		r.expectQuietHealth()
	})
}

func TestAMergeTakesAllLaterTopicsOfTheNameInOrder(t *testing.T) {
	withMerge(t, 1, func(t *testing.T, r mergeRig) {
		for _, value := range []string{"a", "b", "c"} {
			r.send(value)
			r.remove("t")
		}
		r.createTopic("t", 1)
		r.send("d")
		same(t, "merged", r.swap(merging).Records, int64(3))
		r.expectValues("a", "b", "c", "d")
		r.expectTrash()
	})
}

func TestAMergeWaitsForAnOpenTransactionAndLeavesOutAbortedOnes(t *testing.T) {
	withMerge(t, 3, func(t *testing.T, r mergeRig) {
		r.send("a")
		r.remove("t")
		r.send("b")
		aborted := r.leaveTransactionOpen("t")
		r.check(aborted.EndTransaction(t.Context(), kgo.TryAbort))
		open := r.leaveTransactionOpen("t")
		id, err := r.begin(ifAutoCreated)
		r.check(err)
		_, problem, err := r.await(id, time.Minute)
		same(t, "waits", errors.Is(err, context.DeadlineExceeded), true)
		same(t, "says why", strings.Contains(problem, "open transaction"), true)
		r.awaitHealth(0, "open transaction")
		r.send("c") // the live topic goes on serving

		r.check(open.EndTransaction(t.Context(), kgo.TryCommit))
		same(t, "merged", r.finish(id).Records, int64(3))
		r.expectValues("a", "b", "uncommitted", "c")
	})
}

func TestACancelledMergeLosesAndDoublesNothing(t *testing.T) {
	withMerge(t, 3, func(t *testing.T, r mergeRig) {
		r.send("a")
		r.remove("t")
		r.send("b")
		open := r.leaveTransactionOpen("t")
		id, err := r.begin(ifAutoCreated)
		r.check(err)
		time.Sleep(10 * time.Second) // b is copied
		r.remove("t")
		_, _, err = r.await(id, time.Minute)
		same(t, "cancelled", strings.Contains(fmt.Sprint(err), "was deleted meanwhile"), true)
		r.expectTrash("t", "t")

		r.check(open.EndTransaction(t.Context(), kgo.TryAbort))
		r.send("c")
		r.swap(merging)
		r.expectValues("a", "b", "c")
		r.expectTrash()
	})
}

func TestAMergeOutlastsRestartsAtAnyTime(t *testing.T) {
	for _, after := range []time.Duration{0, 30 * time.Millisecond, 270 * time.Millisecond, 300 * time.Millisecond} {
		t.Run(fmt.Sprint(after), func(t *testing.T) {
			withMerge(t, 3, func(t *testing.T, r mergeRig) {
				r.send("a")
				r.remove("t")
				r.send("b", "c")
				id, err := r.begin(ifAutoCreated)
				r.check(err)
				time.Sleep(after)
				r.restart(0, 1, 2)
				same(t, "merged", r.finish(id).Records, int64(2))
				r.send("d")
				r.expectValues("a", "b", "c", "d")
			})
		})
	}
}

// The group resets to the latest offset, and has none in the second partition.
func TestAGroupSkipsNoRecordOfEitherTopic(t *testing.T) {
	withMerge(t, 3, func(t *testing.T, r mergeRig) {
		commit := func(at int64) {
			var offsets kadm.Offsets
			offsets.Add(kadm.Offset{Topic: "t", At: at, LeaderEpoch: -1})
			r.check(r.all.admin(t).CommitAllOffsets(t.Context(), "readers", offsets))
		}
		r.createTopic("t", 2)
		r.writeValues("t", 0, "read", "unread")
		commit(1)
		r.remove("t")
		r.createTopic("t", 2)
		r.writeValues("t", 0, "x", "y", "z")
		r.writeValues("t", 1, "other")
		commit(3)
		r.swap(merging)
		got := valuesOfRecords(r.drain(r.all.client(t, kgo.ConsumeTopics("t"), kgo.ConsumerGroup("readers"),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))))
		slices.Sort(got)
		same(t, "consumed", strings.Join(got, " "), "other unread x y z")
	})
}

func TestTakingATopicsPlaceNeedsReadAndDeleteOnIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := mergeRig{trashRig{prepareDisklessRig(t, 1, "authorizer.class.name", config.StandardAuthorizer,
			"super.users", "User:ANONYMOUS", "sasl.enabled.mechanisms", "PLAIN",
			"listener.name.sasl_plaintext.plain.sasl.jaas.config", sasl.PlainModule+" required user_ann=pw user_bob=pw;")}}
		configure, secured := r.configure, r.host(0)+":9094"
		r.configure = func(c *ottla.Config) {
			configure(c)
			c.Properties["listeners"] = fmt.Sprintf("PLAINTEXT://%s,SASL_PLAINTEXT://%s", c.Listen, secured)
			c.Listen = ""
		}
		r.startVoters()
		surveyRig{&mirrorRig{t: t, source: r.mirrorSide}}.addACLs(
			"allow * read topic t", "allow * create topic t", "allow bob delete topic t")
		r.send("a")
		r.remove("t")
		r.send("b")
		entry := r.entries()[0]
		restoreAs := func(user string, how topicrestore.Displacement) error {
			cl := r.all.client(t, kgo.SeedBrokers(secured), kgo.SASL(plain.Auth{User: user, Pass: "pw"}.AsMechanism()))
			_, err := trashadmin.Restore(t.Context(), cl, entry, trash.Request{As: "t", Displacement: how})
			return err
		}
		for _, how := range []topicrestore.Displacement{ifAutoCreated, merging, replacing} {
			same(t, "refused", errors.Is(restoreAs("ann", how), kerr.TopicAuthorizationFailed), true)
		}
		r.check(restoreAs("bob", ifAutoCreated))
		r.finish(entry.ID)
		r.expectValues("a", "b")
	})
}

// A producer that sends a batch again may not be recognized, so the swap must not cut its response off.
func TestAMergeTakesNoRecordWhoseProducerWasToldOfAFailure(t *testing.T) {
	withMerge(t, 3, func(t *testing.T, r mergeRig) {
		r.send("a")
		r.remove("t")
		r.send("b")
		r.network.SetLatency(10 * time.Millisecond)
		stop := r.keepWriting(1) // it ends with its first failure
		r.swap(ifAutoCreated)
		time.Sleep(time.Minute)
		r.expectValues(append([]string{"a", "b"}, stop()...)...)
	})
}
