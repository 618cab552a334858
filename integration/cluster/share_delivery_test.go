package cluster

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/txnclient"
	"ottla/log/vfs"
	"ottla/protocol/sharestatus"
)

// withShareRig runs test on one node whose topic has one batch for each of records offsets, and whose
// group starts at offset 0.
func withShareRig(t *testing.T, records int, configs []string, test func(t *testing.T, g *shareRig)) {
	synctest.Test(t, func(t *testing.T) {
		n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
		n.topic(t, "t", 2)
		n.produce(t, "t", 0, records)
		g := rigShareGroup(t, n, configs...)
		g.resetTo(0, 0)
		test(t, g)
	})
}

func inEpoch(epoch int32) shareFetchOption {
	return func(r *kmsg.ShareFetchRequest) { r.ShareSessionEpoch = epoch }
}

func TestShareSessionsFollowKafkasEpochs(t *testing.T) {
	withShareRig(t, 6, nil, func(t *testing.T, g *shareRig) {
		a := g.member("a")
		a.expect("SHARE_SESSION_NOT_FOUND", inEpoch(1))
		a.expect("SHARE_SESSION_NOT_FOUND", inEpoch(-1))
		a.expect("INVALID_REQUEST", acknowledging(0, 0, kgo.AckAccept))
		a.expect("0-1#1", atMostRecords(2))
		a.expect("INVALID_SHARE_SESSION_EPOCH", inEpoch(5))
		a.expect("2-3#1", atMostRecords(2), acknowledging(0, 0, kgo.AckAccept))
		a.expect("ack:INVALID_REQUEST", atMostRecords(0), acknowledging(3, 2, kgo.AckAccept))

		a.epoch = 0 // a new session keeps the member's records
		a.expect("4-5#1")
		a.mustAcknowledge(1, 1, kgo.AckAccept)
		a.expect("", inEpoch(-1), acknowledging(2, 2, kgo.AckAccept))
		a.expect("SHARE_SESSION_NOT_FOUND")
		g.member("b").expect("3-3#2 4-5#2", waitingFor(time.Second))
	})
}

func TestClosingAConnectionReleasesItsRecordsToAWaitingFetch(t *testing.T) {
	withShareRig(t, 2, nil, func(t *testing.T, g *shareRig) {
		a, b := g.member("a"), g.member("b")
		a.expect("0-1#1")
		// The records are released although the session has forgotten their partition.
		a.expect("", func(r *kmsg.ShareFetchRequest) {
			r.Topics = nil
			r.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: g.topic, Partitions: []int32{0}}}
		})
		began, waiting := time.Now(), b.fetchLater(waitingFor(20*time.Second))
		time.Sleep(time.Second)
		a.client.Close()
		if got := <-waiting; got != "0-1#2" || time.Since(began) > 2*time.Second {
			t.Fatalf("after %v the waiting fetch got %q", time.Since(began), got)
		}
	})
}

func TestShareLocksExpireUnlessRenewed(t *testing.T) {
	withShareRig(t, 2, nil, func(t *testing.T, g *shareRig) {
		a, b := g.member("a"), g.member("b")
		began := time.Now()
		a.expect("0-1#1")
		time.Sleep(20 * time.Second)
		a.mustAcknowledge(1, 1, kgo.AckRenew)
		b.expect("0-0#2", waitingFor(time.Minute))
		if waited := time.Since(began); waited < 30*time.Second || waited > 31*time.Second {
			t.Fatalf("the lock expired after %v", waited)
		}
		a.expect("ack:INVALID_RECORD_STATE", acknowledging(0, 0, kgo.AckAccept))
		a.mustAcknowledge(1, 1, kgo.AckAccept)
	})
}

func TestEachNewRecordWakesOneWaitingShareFetch(t *testing.T) {
	withShareRig(t, 0, nil, func(t *testing.T, g *shareRig) {
		var waiting []<-chan string
		for _, id := range []string{"a", "b", "c"} {
			waiting = append(waiting, g.member(id).fetchLater(waitingFor(time.Minute), atMostRecords(1)))
			time.Sleep(time.Second)
		}
		began := time.Now()
		g.produceBatch(kgo.NoCompression(), 3, func(int) *kgo.Record { return &kgo.Record{} })
		var got []string
		for _, w := range waiting {
			got = append(got, <-w)
		}
		if slices.Sort(got); !slices.Equal(got, []string{"0-0#1", "1-1#1", "2-2#1"}) || time.Since(began) > time.Second {
			t.Fatalf("after %v the fetches got %q", time.Since(began), got)
		}
	})
}

// produceBatch appends one batch to the first partition.
func (g *shareRig) produceBatch(codec kgo.CompressionCodec, count int, record func(i int) *kgo.Record) {
	g.t.Helper()
	cl := g.n.client(g.t, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(codec), kgo.ManualFlushing())
	defer cl.Close()
	for i := range count {
		cl.Produce(g.t.Context(), record(i), func(_ *kgo.Record, err error) {
			if err != nil {
				g.t.Error(err)
			}
		})
	}
	time.Sleep(100 * time.Millisecond) // until the client knows the partition
	if err := cl.Flush(g.t.Context()); err != nil {
		g.t.Fatal(err)
	}
}

func TestShareFetchKeepsItsLimitsAndRotatesPartitions(t *testing.T) {
	withShareRig(t, 4, nil, func(t *testing.T, g *shareRig) {
		g.n.produce(t, "t", 1, 4)
		b := g.member("b")
		b.partitions = 2
		// At its deadline, a fetch takes less than MinBytes.
		b.expect("0-0#1", func(r *kmsg.ShareFetchRequest) { r.MinBytes, r.MaxWaitMillis, r.MaxRecords = 1<<20, 500, 1 })
		b.expect("1:0-0#1", atMostRecords(1))
		b.expect("1-1#1", func(r *kmsg.ShareFetchRequest) { r.MaxBytes = 1 })
		b.expect("2-2#1 1:1-3#1", atMostRecords(4))

		began := time.Now()
		waiting := b.fetchLater(waitingFor(time.Minute), func(r *kmsg.ShareFetchRequest) { r.MinBytes = 1000 })
		time.Sleep(5 * time.Second)
		g.produceBatch(kgo.NoCompression(), 1, func(int) *kgo.Record { return &kgo.Record{Value: make([]byte, 1000)} })
		if got := <-waiting; got != "3-4#1" || time.Since(began) > 6*time.Second {
			t.Fatalf("after %v a fetch with MinBytes got %q", time.Since(began), got)
		}
		// The wait outlasts the confirmation of the stored state.
		g.n.produce(t, "t", 0, 1)
		b.expect("5-5#1", waitingFor(3*time.Second), func(r *kmsg.ShareFetchRequest) { r.MinBytes = 1000 })
	})
}

func TestShareSessionsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		properties := maps.Clone(smallShareTopics)
		properties["group.share.max.share.sessions"], properties["group.share.max.size"] = "1", "1"
		n := startBubbleNode(t, vfs.NewMem(), properties)
		n.topic(t, "t", 1)
		g := rigShareGroup(t, n)
		g.resetTo(0)
		a, b := g.member("a"), g.member("b")
		a.expect("")
		began := time.Now()
		if b.expect("SHARE_SESSION_LIMIT_REACHED", waitingFor(time.Second)); time.Since(began) < time.Second {
			t.Fatal("the refusal did not wait, so a client would spin")
		}
		a.client.Close()
		synctest.Wait()
		b.expect("")
	})
}

func TestShareFetchOverItsQuotaAcquiresNothing(t *testing.T) {
	withShareRig(t, 0, nil, func(t *testing.T, g *shareRig) {
		for range 2 {
			g.produceBatch(kgo.NoCompression(), 1, func(int) *kgo.Record { return &kgo.Record{Value: make([]byte, 100_000)} })
		}
		g.n.quota(t, "client-id", "a", "consumer_byte_rate", 1000)
		a := g.member("a")
		if a.expect("0-0#1"); a.last.ThrottleMillis == 0 {
			t.Fatal("the fetch was not throttled")
		}
		again := g.member("a") // another connection of the same client
		again.id = "a2"
		again.expect("")
		g.member("b").expect("1-1#1")
	})
}

func TestShareGroupStartsWhereItsConfigSays(t *testing.T) {
	for strategy, want := range map[string]int64{
		"earliest": 0, "latest": 4, "by_duration:PT30M": 2, "by_duration:PT0.5S": 4,
	} {
		synctest.Test(t, func(t *testing.T) {
			n := startBubbleNode(t, vfs.NewMem(), smallShareTopics)
			n.topic(t, "t", 1)
			g := rigShareGroup(t, n, "share.auto.offset.reset="+strategy)
			for _, age := range []time.Duration{time.Hour, time.Minute} {
				g.produceBatch(kgo.NoCompression(), 2, func(int) *kgo.Record {
					return &kgo.Record{Timestamp: time.Now().Add(-age)}
				})
			}
			join := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "a", SubscribedTopicNames: []string{"t"}}
			if resp, err := join.RequestWith(t.Context(), findShareGroup(t, n)); err != nil || resp.ErrorCode != 0 {
				t.Fatal(resp, err)
			}
			if s := g.status(sharestatus.Query{}); s.StartOffset != -1 || s.EndOffset != 4 {
				t.Fatalf("before the first fetch the status is %+v", s)
			}
			a := g.member("a")
			a.fetch()
			a.client.Close()
			n.produce(t, "t", 0, 1)
			g.member("b").fetch()
			if s := g.status(sharestatus.Query{}); s.StartOffset != want || s.InFlight != 5-want {
				t.Fatalf("%s: the status is %+v, want the start offset %d", strategy, s, want)
			}
		})
	}
}

// findShareGroup waits until the group's coordinator is loaded, and returns the node's only broker.
func findShareGroup(t *testing.T, n *node) *kgo.Broker {
	n.ask(t, &kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"g"}}, 4)
	time.Sleep(time.Second)
	return n.client(t).SeedBrokers()[0]
}

func TestReadCommittedShareGroupGetsNoAbortedRecords(t *testing.T) {
	for _, order := range []string{"none", "key"} {
		configs := []string{"share.isolation.level=read_committed", "ottla.share.order=" + order}
		withShareRig(t, 0, configs, func(t *testing.T, g *shareRig) {
			cl := g.n.batchProducer(t, kgo.TransactionalID("tx"))
			a := g.member("a")
			var values []int64
			for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
				if err := cl.BeginTransaction(); err != nil {
					t.Fatal(err)
				}
				r, err := cl.ProduceSync(t.Context(), &kgo.Record{}).First()
				if err != nil {
					t.Fatal(err)
				}
				if r.Offset == 0 {
					a.expect("", waitingFor(time.Second))
				}
				if err := txnclient.End(t.Context(), cl, commit); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second)
			for a.fetch(waitingFor(time.Second)) != "" {
				for _, r := range a.last.Topics[0].Partitions[0].AcquiredRecords {
					for o := r.FirstOffset; o <= r.LastOffset; o++ {
						if o%2 == 0 { // the odd offsets are markers
							values = append(values, o)
						}
					}
				}
			}
			if !slices.Equal(values, []int64{2, 6}) {
				t.Fatalf("with order %s the member acquired offsets %v", order, values)
			}
		})
	}
}

func TestLoadedSharePartitionNoticesAReset(t *testing.T) {
	withShareRig(t, 3, nil, func(t *testing.T, g *shareRig) {
		a := g.member("a")
		a.expect("0-2#1")
		a.mustAcknowledge(0, 2, kgo.AckAccept)

		g.resetTo(1) // no time passes, and the session of a stays open
		b := g.member("b")
		b.expect("1-2#1")

		g.resetTo(0)
		if p := b.acknowledge(1, 2, kgo.AckAccept); p.ErrorCode == 0 {
			t.Fatal("an acknowledgement of the state before the reset was confirmed")
		}
		b.expect("0-0#1", atMostRecords(1))

		g.resetTo(2)
		time.Sleep(2 * time.Second)
		b.expect("2-2#1") // the session has continued, and nothing was written
	})
}

func TestWaitingShareFetchLearnsThatItsTopicIsDeleted(t *testing.T) {
	withShareRig(t, 0, nil, func(t *testing.T, g *shareRig) {
		began, waiting := time.Now(), g.member("a").fetchLater(waitingFor(time.Minute))
		time.Sleep(time.Second)
		if _, err := g.n.admin(t).DeleteTopic(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		got := <-waiting
		if got != "UNKNOWN_TOPIC_ID" && got != "NOT_LEADER_FOR_PARTITION" || time.Since(began) > 2*time.Second {
			t.Fatalf("after %v the fetch got %q", time.Since(began), got)
		}
	})
}

func TestConfirmedAcknowledgementsSurviveAPowerCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		n := startBubbleNode(t, disk, smallShareTopics)
		n.topic(t, "t", 1)
		n.produce(t, "t", 0, 4)
		g := rigShareGroup(t, n)
		g.resetTo(0)
		a := g.member("a")
		a.expect("0-3#1")
		a.mustAcknowledge(1, 1, kgo.AckAccept)
		a.expect("", atMostRecords(0), acknowledging(2, 2, kgo.AckRelease))

		g = &shareRig{t: t, n: startBubbleNode(t, disk.CrashClone(nil, 0), smallShareTopics), topic: g.topic}
		if s := g.status(sharestatus.Query{}); s.StartOffset != 0 || s.Ready+s.Unscanned != 3 {
			t.Fatalf("without consumers the status is %+v", s)
		}
		g.member("b").expect("0-0#1 2-2#2 3-3#1", waitingFor(time.Second))
	})
}

func TestShareConsumersFollowAChangeOfLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		configs := c.founders()
		for i, config := range configs {
			config.Properties = smallShareTopics
			configs[i] = config
		}
		c.startAll(0, configs)
		admin := c.nodes[0].admin(t)
		if _, err := admin.CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil {
			t.Fatal(err)
		}
		c.fill(c.nodes[0], "t", 0, 3)
		leader := func() *node {
			id := c.partition(c.nodes[0], "t").Leader
			return c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return int32(n.NodeID()) == id })]
		}
		// moveLeader makes the last replica the leader.
		moveLeader := func() {
			replicas := c.partition(c.nodes[0], "t").Replicas
			slices.Reverse(replicas)
			var move kadm.AlterPartitionAssignmentsReq
			move.Assign("t", 0, replicas)
			if _, err := admin.AlterPartitionAssignments(t.Context(), move); err != nil {
				t.Fatal(err)
			}
			if _, err := admin.ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		first := rigShareGroup(t, leader())
		first.resetTo(0)
		a := first.member("a")
		a.expect("0-2#1", waitingFor(time.Second))
		a.mustAcknowledge(0, 0, kgo.AckAccept)
		waiting := a.fetchLater(waitingFor(time.Minute))
		time.Sleep(time.Second)

		moveLeader()
		second := &shareRig{t: t, n: leader(), topic: first.topic}
		if got := <-waiting; got != "NOT_LEADER_FOR_PARTITION" {
			t.Fatalf("the waiting fetch got %q", got)
		}
		a.expect("NOT_LEADER_FOR_PARTITION")
		if hint, nodes := a.last.Topics[0].Partitions[0].CurrentLeader, a.last.NodeEndpoints; len(nodes) != 1 ||
			hint.LeaderID != int32(second.n.NodeID()) || nodes[0].NodeID != hint.LeaderID {
			t.Fatalf("the response names leader %+v at %+v", hint, nodes)
		}
		if p := a.acknowledge(1, 1, kgo.AckAccept); p.ErrorCode != kerr.NotLeaderForPartition.Code {
			t.Fatalf("the old leader answered an acknowledgement with %+v", p)
		}
		b := second.member("b")
		b.expect("1-2#1", waitingFor(time.Second))
		b.mustAcknowledge(1, 1, kgo.AckAccept)

		moveLeader() // the first leader must not use what it knew before
		a.expect("2-2#1", waitingFor(time.Second))
	})
}

func TestSparsePicksAreThinnedAndAnsweredEarly(t *testing.T) {
	for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.Lz4Compression()} {
		withShareRig(t, 0, []string{"ottla.share.order=key"}, func(t *testing.T, g *shareRig) {
			g.produceBatch(codec, 200, func(i int) *kgo.Record {
				return &kgo.Record{Key: []byte{byte(i / 100)}, Value: noise(uint64(i), 500)}
			})
			a := g.member("a")
			a.expect("0-0#1 100-100#1")
			if size := len(a.last.Topics[0].Partitions[0].Records); size > 2000 {
				t.Fatalf("two records of 500 bytes took %d", size)
			}
			began := time.Now()
			if a.expect("", waitingFor(time.Minute)); time.Since(began) > 10*time.Millisecond {
				t.Fatalf("a fetch waited %v behind its member's own locks", time.Since(began))
			}
			a.expect("101-101#1", waitingFor(time.Minute), acknowledging(100, 100, kgo.AckAccept))

			s := g.status(sharestatus.Query{Offset: new(int64(102))})
			if e := s.Explanation; s.InFlight != 2 || s.Blocked != 197 || e.BlockedBy == nil || *e.BlockedBy != 101 {
				t.Fatalf("the status is %+v with %+v", s, e)
			}
			g.configure("ottla.share.order=none")
			if got := a.fetch(waitingFor(time.Second)); got != "1-99#1 102-199#1" {
				t.Fatalf("without key order the member got %q", got)
			}
		})
	}
}

func TestRecordsExpireAndAreCountedWithoutConsumers(t *testing.T) {
	withShareRig(t, 0, []string{"ottla.share.ttl.ms=60000", "ottla.share.ttl.action=dead-letter"},
		func(t *testing.T, g *shareRig) {
			g.n.topic(t, "dlq.t", 1, "errors.deadletterqueue.group.enable", "true")
			g.configure("errors.deadletterqueue.topic.name=dlq.t")
			a := g.member("a")
			a.expect("")
			a.client.Close()
			time.Sleep(7 * time.Minute) // longer than an idle partition stays loaded
			g.n.produce(t, "t", 0, 2)
			time.Sleep(2 * time.Minute)
			g.n.consumeAll(t, "dlq.t", 2)
			if s := g.status(sharestatus.Query{}); s.StartOffset != 2 || s.DeadLettered != 2 {
				t.Fatalf("the status is %+v", s)
			}
		})
}

func TestRecordsThatRetentionRemovesAreCounted(t *testing.T) {
	withShareRig(t, 4, nil, func(t *testing.T, g *shareRig) {
		a := g.member("a")
		a.expect("0-0#1", atMostRecords(1))
		a.mustAcknowledge(0, 0, kgo.AckAccept)
		var before kadm.Offsets
		before.AddOffset("t", 0, 3, -1)
		if _, err := g.n.admin(t).DeleteRecords(t.Context(), before); err != nil {
			t.Fatal(err)
		}
		a.expect("3-3#1")
		if s := g.status(sharestatus.Query{}); s.LostToRetention != 2 {
			t.Fatalf("the status is %+v", s)
		}
	})
}
