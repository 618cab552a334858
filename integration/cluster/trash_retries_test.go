package cluster

// This file tests batches that look like those from before a topic's deletion.

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/storageadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/meta/trash"
	"ottla/log/batch"
	"ottla/protocol"
)

type sentBatch struct {
	epoch    protocol.ProducerEpoch
	sequence protocol.Sequence
	ms       int // its timestamp, from the start of the test
	values   string
}

func (r sourcesRig) sendAll(start time.Time, batches []sentBatch) {
	r.t.Helper()
	for _, b := range batches {
		r.sendInEpoch(b.epoch, start.Add(time.Duration(b.ms)*time.Millisecond), b.sequence, strings.Fields(b.values)...)
	}
}

func (r sourcesRig) purge() {
	r.t.Helper()
	options := storageadmin.DeleteOptions{Purge: true}
	deleted, err := storageadmin.DeleteTopics(r.t.Context(), r.nodes[0].client(r.t), options, "t")
	r.check(err)
	r.check(deleted["t"].Err)
}

var lookalikes = map[string]struct {
	before, after []sentBatch
	want          string
	doubtful      bool
}{
	"a retry of the first batch": {
		before: []sentBatch{{0, 0, 0, "a b"}}, after: []sentBatch{{0, 0, 0, "a b"}, {0, 2, 1, "c"}}, want: "a b c",
	},
	"two retries": {
		before: []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}, {0, 2, 2, "c"}},
		after:  []sentBatch{{0, 1, 1, "b"}, {0, 2, 2, "c"}, {0, 3, 3, "d"}}, want: "a b c d",
	},
	"a retry that comes again behind a new batch": {
		before: []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}},
		after:  []sentBatch{{0, 1, 1, "b"}, {0, 2, 2, "c"}, {0, 1, 1, "b"}, {0, 2, 2, "c"}}, want: "a b c",
	},
	"equal records with new timestamps": {
		before: []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}}, after: []sentBatch{{0, 1, 5, "b"}, {0, 2, 6, "c"}},
		want: "a b b c", doubtful: true,
	},
	"a sequence that has gone on elsewhere": {
		before: []sentBatch{{0, 0, 0, "a"}}, after: []sentBatch{{0, 7, 1, "b"}, {0, 8, 2, "c"}}, want: "a b c",
	},
	"a new start whose first batch went elsewhere": {
		before: []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}}, after: []sentBatch{{0, 1, 1, "c"}, {0, 2, 2, "d"}},
		want: "a b c d",
	},
	"a new start": {
		before: []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}}, after: []sentBatch{{0, 0, 2, "c"}, {0, 1, 3, "d"}},
		want: "a b c d",
	},
	"a new start with the same timestamps": {
		before: []sentBatch{{0, 0, 0, "a"}, {0, 1, 0, "b"}}, after: []sentBatch{{0, 0, 0, "c"}, {0, 1, 0, "d"}},
		want: "a b c d",
	},
	"a new start with the same records": {
		before: []sentBatch{{0, 0, 0, "a"}}, after: []sentBatch{{0, 0, 1, "a"}}, want: "a a", doubtful: true,
	},
	"a new epoch with new records": {
		before: []sentBatch{{0, 0, 0, "a"}}, after: []sentBatch{{1, 0, 1, "b"}}, want: "a b",
	},
	"a new epoch with a later record of the same value": {
		before: []sentBatch{{0, 0, 0, "a"}}, after: []sentBatch{{1, 0, 1, "a"}}, want: "a a",
	},
	"a new epoch that may resend a record": {
		before: []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}}, after: []sentBatch{{1, 0, 1, "b c"}}, want: "a b b c",
		doubtful: true,
	},
}

func TestARestoredTopicStoresEveryNewBatchAndReportsPossibleDoubles(t *testing.T) {
	restores := map[string]func(r sourcesRig){
		"from the trash": sourcesRig.deleteAndRestore,
		"from the trash, after a crash": func(r sourcesRig) {
			r.deleteAndRestore()
			r.crashAll()
			r.startVoters()
		},
		"from the backup": func(r sourcesRig) {
			at := r.moment()
			r.purge()
			r.check(r.await(r.begin("t", "t", at)))
		},
	}
	for how, restore := range restores {
		for name, c := range lookalikes {
			t.Run(name+", "+how, func(t *testing.T) {
				withSources(t, 1, func(r sourcesRig) {
					ahead := time.Now().Add(30 * time.Minute) // the client's clock
					r.sendAll(ahead, c.before)
					restore(r)
					time.Sleep(5 * time.Second)
					r.sendAll(ahead, c.after)
					r.expectCommittedValues("t", strings.Fields(c.want)...)
					r.expectPossibleDouble(c.doubtful)
				})
			})
		}
	}
}

func TestAMergeKeepsEveryNewBatchAndReportsPossibleDoubles(t *testing.T) {
	merges := map[string]func(r sourcesRig, sendAfter func()) protocol.TopicID{
		"from the trash": func(r sourcesRig, sendAfter func()) protocol.TopicID {
			id := r.history().Live.ID
			r.remove("t")
			r.createOn(0, "t", 1)
			sendAfter()
			r.beginMerge(id)
			return id
		},
		"from the backup": func(r sourcesRig, sendAfter func()) protocol.TopicID {
			at := r.moment()
			r.purge()
			r.createOn(0, "t", 1)
			sendAfter()
			merge := topicrestore.Displacement{Merge: true}
			resp, err := r.try(topicrestore.Request{Topic: "t", As: "t", At: at, Displacement: merge})
			r.check(err)
			return resp.ID
		},
	}
	for how, merge := range merges {
		for name, c := range lookalikes {
			t.Run(name+", "+how, func(t *testing.T) {
				withSources(t, 1, func(r sourcesRig) {
					start := time.Now()
					r.sendAll(start, c.before)
					id := merge(r, func() {
						time.Sleep(time.Second)
						r.sendAll(start, c.after)
					})
					r.awaitMerged(id, strings.Fields(c.want)...)
					r.expectPossibleDouble(c.doubtful)
				})
			})
		}
	}
}

func TestAMergeKnowsARetryBehindOtherProducersRecords(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id := r.history().Live.ID
		createdAt := time.Now()
		r.sendBatch(createdAt, 0, "a")
		r.sendBatch(createdAt, 1, "b")
		r.recreate()
		r.writeValues("t", 0, "x", "y")
		r.sendBatch(createdAt, 1, "b")
		r.beginMerge(id)
		r.expectMerged(id, "a", "b", "x", "y")
	})
}

func TestAMergeKeepsEqualRecordsAfterANewStart(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id := r.history().Live.ID
		r.sendBatch(time.Now(), 0, "a")
		r.sendBatch(time.Now(), 1, "ping")
		r.recreate()
		r.sendBatch(time.Now(), 0, "b")
		r.sendBatch(time.Now(), 1, "ping")
		r.beginMerge(id)
		r.expectMerged(id, "a", "ping", "b", "ping")
	})
}

func TestAMergeKeepsEqualRecordsAfterANewStartInAnEarlierSource(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id := r.history().Live.ID
		r.sendBatch(time.Now(), 0, "a")
		r.sendBatch(time.Now(), 1, "ping")
		r.recreate()
		r.sendBatch(time.Now(), 0, "b")
		r.recreate()
		r.sendBatch(time.Now(), 1, "ping")
		r.beginMerge(id)
		r.expectMerged(id, "a", "ping", "b", "ping")
	})
}

func TestAMergedTopicTellsANewStartWithTheSameTimestampFromARetry(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id, createdAt := r.history().Live.ID, time.Now()
		r.recreate()
		r.sendBatch(createdAt, 0, "a")
		r.beginMerge(id)
		r.expectMerged(id, "a")
		r.sendBatch(createdAt, 0, "b")
		r.expectCommittedValues("t", "a", "end", "b")
	})
}

func (r sourcesRig) deleteAndRestore() {
	id := r.history().Live.ID
	r.remove("t")
	r.beginMerge(id)
	time.Sleep(5 * time.Second)
}

func TestANewStartLosesNothingIfItsSecondBatchArrivesFirst(t *testing.T) {
	t.Run("with a stored sequence", func(t *testing.T) {
		withSources(t, 1, func(r sourcesRig) {
			r.sendAll(time.Now(), []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}})
			r.deleteAndRestore()
			r.sendBatch(time.Now(), 1, "d")
			r.nodes[0].expectProduce(r.t, kerr.OutOfOrderSequenceNumber, batchAt(0), []byte("c"))
			r.expectCommittedValues("t", "a", "b", "d")
		})
	})
	t.Run("with the next sequence", func(t *testing.T) {
		withSources(t, 1, func(r sourcesRig) {
			r.sendBatch(time.Now(), 0, "a")
			r.deleteAndRestore()
			r.sendAll(time.Now(), []sentBatch{{0, 1, 1, "d"}, {0, 1, 2, "d"}, {0, 0, 0, "c"}})
			r.expectCommittedValues("t", "a", "d", "c")
		})
	})
	t.Run("after the earlier records were deleted", func(t *testing.T) {
		withSources(t, 1, func(r sourcesRig) {
			r.sendBatch(time.Now(), 0, "a")
			r.deleteAndRestore()
			r.trim()
			r.sendBatch(time.Now(), 1, "d")
			closeNode(r.t, r.nodes[0].Node)
			r.startVoters()
			same(r.t, "the offset", r.nodes[0].expectProduce(r.t, nil, batchAt(0), []byte("c")).BaseOffset, int64(2))
		})
	})
}

func (r sourcesRig) trim() {
	_, err := r.nodes[0].admin(r.t).DeleteRecords(r.t.Context(), kadm.OffsetsList{{Topic: "t", At: -1}}.Offsets())
	r.check(err)
}

func TestAProducerThatBeginsAfterTheRestoreIsDeduplicatedAsEver(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		r.deleteAndRestore()
		r.sendBatch(time.Now(), 0, "a")
		r.trim()
		r.sendBatch(time.Now().Add(time.Second), 0, "a")
		for n := range protocol.Sequence(6) {
			r.sendBatch(time.Now(), n+1, "b")
		}
		r.trim()
		r.nodes[0].expectProduce(r.t, kerr.OutOfOrderSequenceNumber, batchAt(0), []byte("a"))
		end, err := r.nodes[0].admin(r.t).ListEndOffsets(r.t.Context(), "t")
		r.check(err)
		same(r.t, "the log end offset", end["t"][0].Offset, int64(7))
	})
}

func TestANewStartIsStoredAfterACrashAndTheDeletionOfTheEarlierRecords(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		r.sendBatch(time.Now().Add(30*time.Minute), 0, "a")
		r.deleteAndRestore()
		r.crashAll()
		r.startVoters()
		time.Sleep(5 * time.Second)
		r.trim()
		same(r.t, "the offset", r.nodes[0].expectProduce(r.t, nil, batchAt(0), []byte("b")).BaseOffset, int64(1))
	})
}

func TestARestoredTopicKeepsAndReportsABatchWhoseOriginalCompactionHasRemoved(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		r.set("t", "cleanup.policy", "compact")
		r.set("t", "segment.ms", "1000")
		createdMs := time.Now().UnixMilli()
		send := func(sequence protocol.Sequence, wantOffset int64) {
			b := batchAt(sequence)
			b.Add(createdMs, []byte("key"), []byte{byte(sequence)})
			same(r.t, "the offset", r.send(b), wantOffset)
		}
		for n := range protocol.Sequence(3) {
			send(n, int64(n))
		}
		r.deleteAndRestore()
		other := batch.NewBuilder()
		other.Add(time.Now().UnixMilli(), []byte("other"), nil)
		r.send(other)
		time.Sleep(10 * time.Minute)
		same(r.t, "the first offset after compaction", r.nodes[0].consumeAll(r.t, "t", 1)[0].Offset, int64(2))
		send(2, 2)
		r.expectPossibleDouble(false)
		send(1, 4)
		r.expectPossibleDouble(true)
	})
}

func TestRetriesBeforeAndAfterTheSwapAreStoredOnce(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id, start, batches := r.history().Live.ID, time.Now(), []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}, {0, 2, 2, "c"}}
		r.sendAll(start, batches[:2])
		r.recreate()
		r.sendAll(start, batches[:1])
		r.beginMerge(id)
		r.expectMerged(id, "a", "b")
		r.sendAll(start, batches[1:])
		r.expectCommittedValues("t", "a", "b", "end", "c")
	})
}

func TestAMergeKnowsARetryAfterItsProducerWouldHaveExpired(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id, createdAt := r.history().Live.ID, time.Now()
		r.sendBatch(createdAt, 0, "a")
		r.recreate()
		r.sendBatch(createdAt, 0, "a")
		time.Sleep(40 * time.Minute)
		r.beginMerge(id)
		r.expectMerged(id, "a")
	}, "producer.id.expiration.ms", "600000")
}

func TestAMergeKeepsEqualRecordsAfterANewStartInAPurgedTopic(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id := r.history().Live.ID
		r.sendAll(time.Now(), []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "ping"}})
		r.recreate()
		time.Sleep(30 * time.Second) // librdkafka forgets the partition
		r.sendBatch(time.Now(), 0, "b")
		r.purge()
		r.createOn(0, "t", 1)
		time.Sleep(time.Second)
		r.sendBatch(time.Now(), 1, "ping")
		r.beginMerge(id)
		r.awaitMerged(id, "a", "ping", "ping")
		r.expectPossibleDouble(true)
	})
}

func TestAMergeKnowsARetryInATransactionThatHasEndedSince(t *testing.T) {
	retryInTransaction(t, func(sourcesRig) {}, func(r sourcesRig, id protocol.TopicID) { r.expectMerged(id, "a") })
}

func TestAMergeReportsARetryWhoseOriginalIsBeyondItsSearch(t *testing.T) {
	bury := func(r sourcesRig) {
		b := batch.NewBuilder()
		b.Add(time.Now().UnixMilli(), nil, make([]byte, 1_000_000))
		for range 30 {
			r.send(b)
		}
	}
	retryInTransaction(t, bury, func(r sourcesRig, id protocol.TopicID) {
		_, err := trashadmin.AwaitSwap(r.t.Context(), r.nodes[0].client(r.t), id, "t", func(string) {})
		r.check(err)
		r.expectPossibleDouble(true)
	})
}

func retryInTransaction(t *testing.T, beforeDeletion func(sourcesRig), check func(sourcesRig, protocol.TopicID)) {
	withSources(t, 1, func(r sourcesRig) {
		id, n := r.history().Live.ID, r.nodes[0]
		producer, epoch, err := n.client(r.t, kgo.TransactionalID("x")).ProducerID(r.t.Context())
		r.check(err)
		b := batch.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = protocol.ProducerID(producer), protocol.ProducerEpoch(epoch), 0
		b.Transactional = true
		b.Add(time.Now().UnixMilli(), nil, []byte("a"))
		send := func() {
			req := &kmsg.ProduceRequest{TransactionID: new("x"), Acks: -1, TimeoutMillis: 10_000}
			req.Topics = []kmsg.ProduceRequestTopic{
				{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build(nil)}}},
			}
			r.check(kerr.ErrorForCode(n.ask(r.t, req, 12).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode))
		}
		send()
		beforeDeletion(r)
		r.recreate()
		send()
		end := &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: producer, ProducerEpoch: epoch, Commit: true}
		r.check(kerr.ErrorForCode(n.ask(r.t, end, 5).(*kmsg.EndTxnResponse).ErrorCode))
		time.Sleep(time.Second)
		r.beginMerge(id)
		check(r, id)
	})
}

func TestRetriesAreStoredOnceAfterARestartInTheTrash(t *testing.T) {
	for _, merges := range []bool{false, true} {
		withSources(t, 1, func(r sourcesRig) {
			r.set("t", "segment.bytes", "100")
			time.Sleep(time.Second)
			id, start := r.history().Live.ID, time.Now()
			batches := []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}, {0, 2, 2, "c"}}
			r.sendAll(start, batches)
			r.writeValues("t", 0, "x")
			r.remove("t")
			closeNode(r.t, r.nodes[0].Node)
			r.startVoters()
			if merges {
				r.createOn(0, "t", 1)
				time.Sleep(time.Second)
				r.sendAll(start, batches)
			}
			r.beginMerge(id)
			time.Sleep(5 * time.Second)
			r.sendAll(start, batches)
			r.expectCommittedValues("t", "a", "b", "c", "x")
		})
	}
}

func TestAMergeKnowsARetryOfABatchFromTheBackupInTwoSources(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		start, batches := time.Now(), []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}}
		r.sendAll(start, batches[:1])
		at := r.moment()
		r.purge()
		r.createOn(0, "t", 1)
		r.sendAll(start, batches)
		r.recreate()
		r.sendAll(start, batches)
		merge := topicrestore.Displacement{Merge: true}
		resp, err := r.try(topicrestore.Request{Topic: "t", As: "t", At: at, Displacement: merge})
		r.check(err)
		r.awaitMerged(resp.ID, "a", "b")
	})
}

func TestABatchDoesNotOvertakeOneThatIsUnansweredInTheDeletedTopic(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id, start := r.history().Live.ID, time.Now()
		batches := []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}, {0, 2, 2, "c"}}
		r.sendAll(start, batches[:2]) // the second response is lost
		r.remove("t")
		req := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}
		r.nodes[0].ask(r.t, req, 12)
		time.Sleep(time.Second)
		r.nodes[0].expectProduce(r.t, kerr.NotLeaderForPartition, batchAt(2), []byte("c"))
		r.sendAll(start, batches[1:])
		r.beginMerge(id)
		r.expectMerged(id, "a", "b", "c")
	})
}

func TestABatchDoesNotOvertakeOneThatHasGoneToAReplacedTopic(t *testing.T) {
	withSources(t, 1, func(r sourcesRig) {
		id, start, batches := r.history().Live.ID, time.Now(), []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}}
		r.recreate()
		r.sendAll(start, batches[:1]) // its response is still under way
		req := trash.Request{As: "t", Displacement: topicrestore.Displacement{Replace: true}}
		_, err := trashadmin.Restore(r.t.Context(), r.nodes[0].client(r.t), trash.Entry{ID: id}, req)
		r.check(err)
		time.Sleep(200 * time.Millisecond)
		r.nodes[0].expectProduce(r.t, kerr.NotLeaderForPartition, batchAt(1), []byte("b"))
		time.Sleep(time.Second)
		r.sendAll(start, batches)
		r.expectCommittedValues("t", "a", "b")
	})
}

func TestNoBatchOvertakesAnUnansweredOneHoweverLateItComes(t *testing.T) {
	for name, c := range map[string]struct {
		change func(sourcesRig)
		want   string
	}{
		"restored":                 {sourcesRig.deleteAndRestore, "a b c d"},
		"created again":            {sourcesRig.recreate, "b c d"},
		"purged and created again": {func(r sourcesRig) { r.purge(); r.createOn(0, "t", 1) }, "b c d"},
		"restored from the backup": {func(r sourcesRig) {
			at := r.moment()
			r.purge()
			r.check(r.await(r.begin("t", "t", at)))
		}, "a b c d"},
		"merged": {func(r sourcesRig) {
			id := r.history().Live.ID
			r.recreate()
			r.beginMerge(id)
			r.expectMerged(id, "a")
		}, "a end b c d"},
	} {
		t.Run(name, func(t *testing.T) {
			withSources(t, 1, func(r sourcesRig) {
				start, batches := time.Now(), []sentBatch{{0, 0, 0, "a"}, {0, 1, 1, "b"}, {0, 2, 2, "c"}, {0, 3, 3, "d"}}
				r.sendAll(start, batches[:1])
				c.change(r) // b is refused meanwhile, and that response and the next two are lost
				for _, b := range batches[2:] {
					time.Sleep(5 * time.Second)
					r.nodes[0].expectProduce(r.t, kerr.NotLeaderForPartition, batchAt(b.sequence), []byte(b.values))
				}
				r.sendAll(start, batches[1:])
				r.expectCommittedValues("t", strings.Fields(c.want)...)
				r.expectPossibleDouble(false)
			})
		})
	}
}
